package ops

import (
	"strings"

	"github.com/cpnode/cpnode/store"
)

const maxTopicName = 249

// legalName is Kafka's rule for topic names.
func legalName(name string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	return name != "" && name != "." && name != ".." && len(name) <= maxTopicName && strings.Trim(name, letters) == ""
}

// CheckTopicName says why no topic can have a name; nil if one can.
func CheckTopicName(name string) *Error {
	if legalName(name) {
		return nil
	}
	return Errorf(InvalidRequest, "the name must be 1 to %d letters, digits, '.', '_' and '-', and not . or ..", maxTopicName)
}

// checkNewTopic says why a topic id that has no row cannot appear under a name, nil
// when it can.
func checkNewTopic(tx *store.ReadTx, id store.TopicID, name string) (refused *Error, err error) {
	switch {
	case id.IsZero():
		return Errorf(InvalidRequest, "the zero UUID is not a topic"), nil
	case !legalName(name):
		return CheckTopicName(name), nil
	}
	other, taken, err := tx.TopicByName(name)
	if err != nil || !taken {
		return nil, err
	}
	return Errorf(TopicAlreadyExists, "the name is already used by topic %s", other), nil
}

// checkKnownTopic says why a topic that has a row cannot be made, or given partitions,
// as one of this name, origin and config; nil when it can.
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

// newTopic is the row of a topic that first appears.
func newTopic(name string, config map[string]string, nowMs int64) store.Topic {
	return store.Topic{Name: name, Origin: store.OriginDiskless, CreatedAt: nowMs, Config: config}
}
