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

// FindTopicsResponse has the topics in request order, first those found by name and then those found by id.
type FindTopicsResponse struct {
	Topics []TopicInfo `json:"topics"`
}

// Validate checks the size of the request against the limits.
func (r *FindTopicsRequest) Validate(lim Limits) error {
	return cmp.Or(atMost("topic_names", len(r.TopicNames), lim.Items), atMost("topic_ids", len(r.TopicIDs), lim.Items))
}

// Query reads one row for each topic, and one more if it is looked up by name.
func (r *FindTopicsRequest) Query(tx *store.ReadTx, _ Limits) (any, error) {
	response := &FindTopicsResponse{Topics: []TopicInfo{}}
	byID := func(id store.TopicID) error {
		t, found, err := tx.Topic(id)
		if found && !t.Deleted {
			response.Topics = append(response.Topics, topicInfo(id, &t))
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
	return response, each(r.TopicIDs, byID)
}
