package ops

import "github.com/cpnode/cpnode/store"

// TrashTopicsRequest deletes topics like delete-topics, but keeps them in the trash until `purge_at`, which is
// `topic.undelete.window.ms` from now. A response without `purge_at` means that the deletion is permanent: the topic had
// registered partitions, the window is 0, or the request had `"now": true`. Unlike delete-topics, that option also
// permanently deletes a topic that is already in the trash. `"dry_run": true` returns the result without changing anything.
type TrashTopicsRequest struct {
	TopicIDs []store.TopicID `json:"topic_ids" doc:"Unknown IDs are ignored."`
	Now      bool            `json:"now" default:"false" doc:"Delete permanently, including topics that are in the trash."`
	DryRun   bool            `json:"dry_run" default:"false" doc:"Dry run: change nothing."`
}

// TrashTopicsResponse answers each topic in the order of the request.
type TrashTopicsResponse struct {
	Topics []TrashedTopic `json:"topics"`
}

// TrashedTopic is the answer to one topic.
type TrashedTopic struct {
	TopicID     store.TopicID `json:"topic_id"`
	LogsDeleted int64         `json:"logs_deleted" doc:"Logs that were live."`
	PurgeAt     int64         `json:"purge_at,omitzero" doc:"Unix ms until which it can be restored; absent = permanently deleted."`
}

// Validate bounds the request.
func (r *TrashTopicsRequest) Validate(lim Limits) error {
	return atMost("topic_ids", len(r.TopicIDs), lim.Items)
}

// Begin logs one entry for each topic that changes.
func (r *TrashTopicsRequest) Begin(s Settings) Steps {
	return &inTurn[store.TopicID, TrashedTopic]{
		items: r.TopicIDs,
		guard: refuseMigrating,
		begin: func(id *store.TopicID) Steps {
			cmd := &trashTopic{id: *id, windowMs: s.UndeleteWindowMs, now: r.Now}
			if r.DryRun {
				return &once[TrashedTopic]{command: dryTrash{cmd}}
			}
			return &once[TrashedTopic]{command: cmd}
		},
		respond: func(answers []TrashedTopic) any { return &TrashTopicsResponse{Topics: answers} },
	}
}

// trashTopic is the logged command.
type trashTopic struct {
	id       store.TopicID
	windowMs int64
	now      bool
}

func (*trashTopic) Op() string { return "trash-topics" }

func (c *trashTopic) fields() []any { return []any{&c.id, &c.windowMs, &c.now} }

// Apply stamps the topic's logs, which create-topics bounds. It touches no batch.
func (c *trashTopic) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return applyDecided(c, tx, nowMs)
}

func (c *trashTopic) decide(tx *store.ReadTx, nowMs int64) (change[TrashedTopic], error) {
	t, ok, err := tx.Topic(c.id)
	purgeAt := nowMs + c.windowMs
	switch {
	case err != nil || !ok || !t.AcceptsWrites():
		return change[TrashedTopic]{answer: TrashedTopic{TopicID: c.id}}, err
	case t.InTrash() && c.now:
		return change[TrashedTopic]{TrashedTopic{TopicID: c.id}, func(tx *store.WriteTx) error {
			return tx.ReleaseTopic(c.id, t, nowMs)
		}}, nil
	case t.Deleted:
		return change[TrashedTopic]{answer: TrashedTopic{TopicID: c.id, PurgeAt: t.PurgeAt}}, nil
	case c.now || purgeAt <= nowMs || t.Registrations > 0 || t.Logs == 0:
		final, err := (&deleteTopic{c.id}).decide(tx, nowMs)
		return change[TrashedTopic]{TrashedTopic{TopicID: c.id, LogsDeleted: final.answer}, final.write}, err
	}
	return change[TrashedTopic]{TrashedTopic{c.id, t.Logs, purgeAt}, func(tx *store.WriteTx) error {
		return tx.TrashTopic(c.id, t, nowMs, purgeAt)
	}}, nil
}

// dryTrash has the answer of its command and nothing to write, so it is never logged.
type dryTrash struct{ *trashTopic }

func (c dryTrash) decide(tx *store.ReadTx, nowMs int64) (change[TrashedTopic], error) {
	if level := tx.Meta().FeatureLevel; level < UndeleteLevel { // as the proposer would refuse the entry
		return change[TrashedTopic]{}, Errorf(UnsupportedFeatureLevel, "%s requires feature level %d, the cluster is at %d", c.Op(), UndeleteLevel, level)
	}
	decided, err := c.trashTopic.decide(tx, nowMs)
	return change[TrashedTopic]{answer: decided.answer}, err
}
