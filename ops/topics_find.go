package ops

import (
	"cmp"

	"github.com/cpnode/cpnode/store"
)

// FindTopicsRequest returns the live topics among `topic_names` and `topic_ids`, in that order and in the format of
// list-topics.
type FindTopicsRequest struct {
	TopicNames []string        `json:"topic_names" default:"[]" maxlen:"1024"`
	TopicIDs   []store.TopicID `json:"topic_ids" default:"[]"`
}

// FindTopicsResponse has the topics in the order of the request, those with names first.
type FindTopicsResponse struct {
	Topics []TopicInfo `json:"topics"`
}

// Validate bounds the request.
func (r *FindTopicsRequest) Validate(lim Limits) error {
	return cmp.Or(atMost("topic_names", len(r.TopicNames), lim.Items), atMost("topic_ids", len(r.TopicIDs), lim.Items))
}

// Query reads a row a topic, and one more for its name.
func (r *FindTopicsRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	answer := &FindTopicsResponse{Topics: []TopicInfo{}}
	byID := func(id store.TopicID) error {
		t, found, err := tx.Topic(id)
		if found && !t.Deleted {
			answer.Topics = append(answer.Topics, topicInfo(id, &t))
		}
		return err
	}
	byName := func(name string) error {
		id, found, err := tx.TopicByName(name)
		if err != nil || !found {
			return err
		}
		return byID(id)
	}
	if err := each(r.TopicNames, byName); err != nil {
		return nil, err
	}
	return answer, each(r.TopicIDs, byID)
}
