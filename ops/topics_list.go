package ops

import (
	"cmp"

	"github.com/cpnode/cpnode/store"
)

// ListTopicsRequest lists up to `limit` topics (default 1,000, maximum 10,000), ordered by id. Pass `next` as `after` to
// get the next page; it is "" on the last page. `deleted_at` is -1 for a live topic. A deleted topic that can be restored
// also has `purge_at`. With `authorized_only`, a user without a permission on the cluster gets the topics that they may
// describe.
type ListTopicsRequest struct {
	After string `json:"after" default:"" doc:"The next value of the previous response; empty = from the start."`
	Limit int64  `json:"limit" default:"1000" min:"0" doc:"At most 10,000; 0 = only the response size limit applies."`

	AuthorizedOnly bool `json:"authorized_only,omitzero" default:"false" doc:"List what the caller may describe, instead of refusing."`
}

// ListTopicsResponse is one page; Next is empty on the last one.
type ListTopicsResponse struct {
	Topics []TopicInfo `json:"topics"`
	Next   string      `json:"next"`
}

// TopicInfo is one topic; Partitions and DeletedAt are -1 when there is none.
type TopicInfo struct {
	TopicID    store.TopicID     `json:"topic_id"`
	TopicName  string            `json:"topic_name"`
	Origin     string            `json:"origin" doc:"classic, diskless or copy: how the topic was created."`
	Partitions int64             `json:"partitions" doc:"Partitions with a log or, for a classic topic, registered partitions."`
	DeletedAt  int64             `json:"deleted_at" doc:"Unix ms of the soft delete, -1 = live."`
	Config     map[string]string `json:"config"`
	PurgeAt    int64             `json:"purge_at,omitzero" doc:"Only for a deleted topic that can be restored: Unix ms until which it is retained."`

	CompactedSince int64 `json:"compacted_since,omitzero" doc:"Only for a topic that is marked for compaction: Unix ms of the mark. Without it, cleanup.policy=compact keeps every record."`

	Defaults  map[string]string `json:"defaults,omitzero" default:"{}" doc:"The default retention that the topic was created with."`
	Inherited []string          `json:"inherited,omitzero" default:"[]" doc:"The keys of config whose values are from defaults."`

	ReplicationFactor int16 `json:"replication_factor,omitzero" doc:"Only if the topic was created with one."`

	Migration Migration `json:"migration,omitzero" doc:"Only for a copy, until its migration is finished."`
}

// Validate bounds the page and reads the position.
func (r *ListTopicsRequest) Validate(lim Limits) error {
	_, err := r.after()
	return cmp.Or(err, checkListLimit(r.Limit, lim))
}

func (r *ListTopicsRequest) after() (store.TopicID, error) {
	if r.After == "" {
		return store.TopicID{}, nil
	}
	id, err := store.ParseTopicID(r.After)
	if err != nil {
		return id, invalid("after", "is not a position returned by a previous response")
	}
	return id, nil
}

// defaultListRows is the limit of a list that names none. It is always taken: where
// ListedMaximum is smaller, pages are.
const defaultListRows = 1000

func checkListLimit(limit int64, lim Limits) error {
	if most := int64(max(lim.ListedMaximum, defaultListRows)); limit > most {
		return invalid("limit", "must be <= %d", most)
	}
	return nil
}

// listRows is how many rows a page of a list takes.
func listRows(limit int64, lim Limits) int {
	if limit == 0 {
		return pageRows(limit, lim)
	}
	return min(pageRows(limit, lim), lim.ListedMaximum)
}

// pageRows is how many rows a page takes.
func pageRows(limit int64, lim Limits) int {
	if limit == 0 {
		return lim.AnswerRows
	}
	return int(min(limit, int64(lim.AnswerRows)))
}

// Query is one forward scan of the page.
func (r *ListTopicsRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	after, err := r.after()
	if err != nil {
		return nil, err
	}
	answer := &ListTopicsResponse{Topics: []TopicInfo{}}
	rows := listRows(r.Limit, lim)
	err = tx.Topics(after, func(id store.TopicID, t *store.Topic) (bool, error) {
		if len(answer.Topics) == rows {
			answer.Next = answer.Topics[rows-1].TopicID.String()
			return false, nil
		}
		answer.Topics = append(answer.Topics, topicInfo(id, t))
		return true, nil
	})
	return answer, err
}

func topicInfo(id store.TopicID, t *store.Topic) TopicInfo {
	info := TopicInfo{TopicID: id, TopicName: t.Name, Origin: t.Origin.String(), Partitions: max(t.Logs, t.Registrations), DeletedAt: -1, Config: t.Config,
		CompactedSince: t.CompactedSince, Defaults: t.Defaults, Inherited: t.Inherited, ReplicationFactor: t.ReplicationFactor}
	info.Migration = migrationOf(t)
	if t.Deleted {
		info.DeletedAt = t.DeletedAt
		info.PurgeAt = t.PurgeAt
	}
	return info
}
