package ops

import "github.com/cpnode/cpnode/store"

// ListSharePartitionsRequest lists the rows of a share group with their lag, by topic id and partition. Those of deleted
// topics are left out.
type ListSharePartitionsRequest struct {
	GroupID string `json:"group_id" maxlen:"1024"`
	After   string `json:"after" default:"" doc:"The next value of the previous response; empty = from the start."`
	Limit   int64  `json:"limit" default:"1000" min:"0"`
}

// ListSharePartitionsResponse is one page.
type ListSharePartitionsResponse struct {
	Error      Code          `json:"error" doc:"NONE, or GROUP_ID_NOT_FOUND if there is no such share group."`
	Partitions []ShareOffset `json:"partitions"`
	Next       string        `json:"next" doc:"Empty after the last page."`
}

// ShareOffset is how far a share group has got with one partition.
type ShareOffset struct {
	TopicID     store.TopicID `json:"topic_id"`
	TopicName   string        `json:"topic_name"`
	Partition   int32         `json:"partition"`
	StartOffset int64         `json:"start_offset" doc:"Every record below it is finished or deleted; -1 until the first claim."`
	Lag         int64         `json:"lag" doc:"Unfinished offsets below the high watermark; -1 until the first claim."`
}

// Validate reads the position.
func (r *ListSharePartitionsRequest) Validate(lim Limits) error {
	if _, err := parseOffsetPlace(r.After); err != nil {
		return err
	}
	return checkListLimit(r.Limit, lim)
}

// Query is one forward scan.
func (r *ListSharePartitionsRequest) Query(tx *store.ReadTx, lim Limits) (any, error) {
	answer := &ListSharePartitionsResponse{Error: GroupIDNotFound, Partitions: []ShareOffset{}}
	g, _, err := tx.Group(r.GroupID)
	if err != nil || !g.Share {
		return answer, err
	}
	answer.Error = None
	from, _ := parseOffsetPlace(r.After) // Validate refused any other
	rows := listRows(r.Limit, lim)
	return answer, tx.SharePartitions(g.ID, from.log, func(k store.LogKey, p *store.SharePartition) (bool, error) {
		if len(answer.Partitions) == rows {
			answer.Next = offsetPlace{log: k}.String()
			return false, nil
		}
		offset, live, err := shareOffset(tx, k, p)
		if live {
			answer.Partitions = append(answer.Partitions, offset)
		}
		return true, err
	})
}

func shareOffset(tx *store.ReadTx, k store.LogKey, p *store.SharePartition) (offset ShareOffset, live bool, err error) {
	l, live, err := tx.LiveLog(k)
	if err != nil || !live {
		return offset, false, err
	}
	t, _, err := tx.Topic(k.Topic)
	offset = ShareOffset{k.Topic, t.Name, k.Partition, p.StartOffset, p.Lag(&l)}
	if p.StartOffset >= 0 {
		offset.StartOffset = max(p.StartOffset, l.LogStartOffset)
	}
	return offset, true, err
}
