package ops

import (
	"cmp"

	"github.com/cpnode/cpnode/store"
)

// UndeleteTopicRequest restores a topic from the trash, under its old name or `topic_name`. The topic keeps its id, and
// watchers see it appear. If the topic is already live under that name, the result is `NONE` with no logs. The errors are
// `TOPIC_ALREADY_EXISTS` if the name is in use, `UNKNOWN_TOPIC_ID` if the topic was purged, and `INVALID_REQUEST` for an
// illegal name or a permanent deletion.
type UndeleteTopicRequest struct {
	TopicID   store.TopicID `json:"topic_id"`
	TopicName string        `json:"topic_name" default:"" doc:"Name to restore the topic under; empty = its previous name."`
}

// UndeleteTopicResponse has the number of restored logs, or the reason why the topic was not restored.
type UndeleteTopicResponse struct {
	Error        Code   `json:"error"`
	LogsRestored int64  `json:"logs_restored"`
	Message      string `json:"message,omitzero" doc:"Human-readable error message."`
}

// WithoutMessage returns a copy of the response without its human-readable text, which traces do not record.
func (r *UndeleteTopicResponse) WithoutMessage() any {
	return &UndeleteTopicResponse{Error: r.Error, LogsRestored: r.LogsRestored}
}

// Validate accepts any request. An illegal name is reported in the response, as create-topics does.
func (*UndeleteTopicRequest) Validate(Limits) error { return nil }

// Begin returns steps that log one entry, or none if nothing would change.
func (r *UndeleteTopicRequest) Begin(Settings) Steps {
	return &singleEntrySteps[*UndeleteTopicResponse]{command: &undeleteTopic{id: r.TopicID, name: r.TopicName}}
}

// undeleteTopic is the log command of undelete-topic.
type undeleteTopic struct {
	id   store.TopicID
	name string // empty means the name that the topic had
}

func (*undeleteTopic) Op() string { return "undelete-topic" }

func (c *undeleteTopic) fields() []any { return []any{&c.id, &c.name} }

// Apply marks the topic and its logs as live again. It touches no batch, so its cost depends only on the number of partitions,
// which create-topics limits.
func (c *undeleteTopic) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return decideAndApply(c, tx, nowMs)
}

// decide ignores the clock. A topic that is still in the trash has all of its data, even after its purge time, because only
// releaseTopics hands it to the purge.
func (c *undeleteTopic) decide(tx *store.ReadTx, _ int64) (decision[*UndeleteTopicResponse], error) {
	type undeleted = decision[*UndeleteTopicResponse]
	t, known, err := tx.Topic(c.id)
	if err != nil {
		return undeleted{}, err
	}
	name := cmp.Or(c.name, t.Name)
	switch rejection, err := c.check(tx, &t, known, name); {
	case err != nil:
		return undeleted{}, err
	case rejection != nil:
		return undeleted{result: &UndeleteTopicResponse{Error: rejection.Code, Message: rejection.Message}}, nil
	case !t.Deleted:
		// The topic is already live under this name, as after a retry.
		return undeleted{result: &UndeleteTopicResponse{Error: None}}, nil
	}
	return undeleted{&UndeleteTopicResponse{Error: None, LogsRestored: t.Logs}, func(tx *store.WriteTx) error {
		if err := tx.UndeleteTopic(c.id, t, name); err != nil {
			return err
		}
		return reattachTables(tx, c.id, t.Name, name)
	}}, nil
}

// check returns the reason why the topic cannot be restored under name. It returns nil if it can, or is already live under that name.
func (c *undeleteTopic) check(tx *store.ReadTx, t *store.Topic, known bool, name string) (*Error, error) {
	switch {
	case !known:
		return Errorf(UnknownTopicID, "there is no such topic, or it was purged"), nil
	case t.InTrash():
		if rejection := checkRenaming(tx, t, name); rejection != nil {
			return rejection, nil
		}
		return checkNewTopic(tx, c.id, name)
	case t.Deleted:
		return Errorf(InvalidRequest, "the topic is permanently deleted"), nil
	case t.Name != name:
		return Errorf(InvalidRequest, "the topic is not deleted, and its name is %s", t.Name), nil
	}
	return nil, nil
}
