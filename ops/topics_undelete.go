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
	TopicName string        `json:"topic_name" default:"" doc:"Name to restore it under; empty = its previous name."`
}

// UndeleteTopicResponse counts the logs that came back, or says why none did.
type UndeleteTopicResponse struct {
	Error        Code   `json:"error"`
	LogsRestored int64  `json:"logs_restored"`
	Message      string `json:"message,omitzero" doc:"Human-readable error message."`
}

// WithoutMessage is the answer as a trace has it.
func (r *UndeleteTopicResponse) WithoutMessage() any {
	return &UndeleteTopicResponse{Error: r.Error, LogsRestored: r.LogsRestored}
}

// Validate has nothing to add to the tags: an illegal name is answered as create-topics answers it.
func (*UndeleteTopicRequest) Validate(Limits) error { return nil }

// Begin logs one entry.
func (r *UndeleteTopicRequest) Begin(Settings) Steps {
	return &once[*UndeleteTopicResponse]{command: &undeleteTopic{id: r.TopicID, name: r.TopicName}}
}

// undeleteTopic is the logged command.
type undeleteTopic struct {
	id   store.TopicID
	name string
}

func (*undeleteTopic) Op() string { return "undelete-topic" }

func (c *undeleteTopic) fields() []any { return []any{&c.id, &c.name} }

// Apply rewrites the topic's logs, which create-topics bounds. It touches no batch.
func (c *undeleteTopic) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyDecided(c, tx, nowMs)
}

// decide reads no clock: a topic that is still in the trash is whole, also after its purge time.
func (c *undeleteTopic) decide(tx *store.ReadTx, _ int64) (change[*UndeleteTopicResponse], error) {
	type undeleted = change[*UndeleteTopicResponse]
	t, known, err := tx.Topic(c.id)
	if err != nil {
		return undeleted{}, err
	}
	name := cmp.Or(c.name, t.Name)
	switch refused, err := c.check(tx, &t, known, name); {
	case err != nil:
		return undeleted{}, err
	case refused != nil:
		return undeleted{answer: &UndeleteTopicResponse{Error: refused.Code, Message: refused.Message}}, nil
	case !t.Deleted:
		return undeleted{answer: &UndeleteTopicResponse{Error: None}}, nil
	}
	return undeleted{&UndeleteTopicResponse{Error: None, LogsRestored: t.Logs}, func(tx *store.WriteTx) error {
		return tx.UndeleteTopic(c.id, t, name)
	}}, nil
}

// check says why the topic cannot live under the name, nil when it can or does.
func (c *undeleteTopic) check(tx *store.ReadTx, t *store.Topic, known bool, name string) (*Error, error) {
	switch {
	case !known:
		return Errorf(UnknownTopicID, "there is no such topic, or it was purged"), nil
	case t.InTrash():
		return checkNewTopic(tx, c.id, name)
	case t.Deleted:
		return Errorf(InvalidRequest, "the topic is permanently deleted"), nil
	case t.Name != name:
		return Errorf(InvalidRequest, "the topic is not deleted, and its name is %s", t.Name), nil
	}
	return nil, nil
}
