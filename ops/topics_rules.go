package ops

import (
	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/store"
)

// CheckTopicName returns an INVALID_REQUEST error if name is not a legal topic name, and otherwise nil.
func CheckTopicName(name string) *Error {
	if topicname.IsLegal(name) {
		return nil
	}
	return Errorf(InvalidRequest, "the name must be 1 to %d letters, digits, '.', '_' and '-', and not . or ..", topicname.MaxLength)
}

// checkNewTopic returns the reason why a topic with this id cannot be created or restored under name, or nil if it can.
func checkNewTopic(tx *store.ReadTx, id store.TopicID, name string) (rejection *Error, err error) {
	switch {
	case id.IsZero():
		return Errorf(InvalidRequest, "the zero UUID is not a valid topic id"), nil
	case !topicname.IsLegal(name):
		return CheckTopicName(name), nil
	}
	other, taken, err := tx.TopicByName(name)
	if err != nil || !taken {
		return nil, err
	}
	return Errorf(TopicAlreadyExists, "the name is already used by topic %s", other), nil
}

// checkKnownTopic returns the reason why the existing topic t does not match a request to create or extend a topic with this
// name, origin and config, or nil if it matches.
func checkKnownTopic(t *store.Topic, name string, origin store.Origin, config map[string]string) *Error {
	switch {
	case t.Deleted:
		return Errorf(InvalidRequest, "the topic is being deleted")
	case t.Name != name:
		return Errorf(InvalidRequest, "the topic's name is %s", t.Name)
	case t.Origin != origin:
		return Errorf(InvalidRequest, "the topic's origin is %s", t.Origin)
	}
	for _, key := range topicConfigKeys {
		if v, given := config[key.Name]; given && key.Fixed && v != t.Config[key.Name] {
			return Errorf(InvalidRequest, "%s of an existing topic cannot be changed", key.Name)
		}
	}
	return nil
}

// newTopic returns the row of a new diskless topic.
func newTopic(name string, config map[string]string, nowMs int64) store.Topic {
	return store.Topic{Name: name, Origin: store.OriginDiskless, CreatedAt: nowMs, Config: config}
}
