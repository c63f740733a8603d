package ops

import "github.com/cpnode/cpnode/store"

// TrashTopicsRequest deletes topics like delete-topics, but keeps them in the trash until `purge_at`, which is
// `topic.undelete.window.ms` from now. A response without `purge_at` means that the deletion is permanent: the topic had
// registered partitions, the window is 0, or the request had `"now": true`. Unlike delete-topics, that option also
// permanently deletes a topic that is already in the trash. `"dry_run": true` returns the result without changing anything.
//
// Unless the deletion is permanent, an active Iceberg table still gets the topic's last records. The topic stays in the trash until
// then, even if the window is 0.
type TrashTopicsRequest struct {
	TopicIDs []store.TopicID `json:"topic_ids" doc:"Unknown IDs are ignored."`
	Now      bool            `json:"now" default:"false" doc:"Delete permanently, including topics that are in the trash."`
	DryRun   bool            `json:"dry_run" default:"false" doc:"Dry run: change nothing."`
	Pruned   bool            `json:"pruned,omitzero" default:"false" doc:"Record that the topics were pruned because a declaration omitted them."`
}

// TrashTopicsResponse has one result for each topic, in request order.
type TrashTopicsResponse struct {
	Topics []TrashedTopic `json:"topics"`
}

// TrashedTopic is the result for one topic.
type TrashedTopic struct {
	TopicID     store.TopicID `json:"topic_id"`
	LogsDeleted int64         `json:"logs_deleted" doc:"Logs that were live."`
	PurgeAt     int64         `json:"purge_at,omitzero" doc:"Unix ms until which the topic can be restored; absent = permanently deleted."`
}

// Validate checks the size of the request against the limits.
func (r *TrashTopicsRequest) Validate(lim Limits) error {
	return atMost("topic_ids", len(r.TopicIDs), lim.Items)
}

// Begin returns steps that log one entry for each topic that changes. The request is rejected if a migration protects one of the
// topics.
func (r *TrashTopicsRequest) Begin(s Settings) Steps {
	return &perItemSteps[store.TopicID, TrashedTopic]{
		items: r.TopicIDs,
		guard: rejectMigrating,
		begin: func(id *store.TopicID) Steps {
			cmd := &trashTopic{id: *id, windowMs: s.UndeleteWindowMs, now: r.Now, pruned: r.Pruned}
			if r.DryRun {
				return &singleEntrySteps[TrashedTopic]{command: dryRunTrash{cmd}}
			}
			return &singleEntrySteps[TrashedTopic]{command: cmd}
		},
		respond: func(results []TrashedTopic) any { return &TrashTopicsResponse{Topics: results} },
	}
}

// trashTopic is the log command of trash-topics. It soft-deletes one topic, restorably if possible. topics_delete.go lists the
// states of a topic.
type trashTopic struct {
	id       store.TopicID
	windowMs int64 // how long the topic stays restorable
	now      bool  // delete permanently, even if the topic is already in the trash
	pruned   bool
}

func (*trashTopic) Op() string { return "trash-topics" }

func (c *trashTopic) fields() []any { return []any{&c.id, &c.windowMs, &c.now, later{&c.pruned}} }

// Apply marks the topic and its logs as deleted. It touches no batch, so its cost depends only on the number of partitions, which
// create-topics limits.
func (c *trashTopic) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return decideAndApply(c, tx, nowMs)
}

// decide chooses between moving the topic to the trash, deleting it permanently, and leaving it as it is.
func (c *trashTopic) decide(tx *store.ReadTx, nowMs int64) (decision[TrashedTopic], error) {
	t, ok, err := tx.Topic(c.id)
	purgeAt := nowMs + c.windowMs
	switch {
	case err != nil || !ok || !t.AcceptsWrites():
		// The topic is unknown, or a migration protects it: a revert may have begun since the leader checked for one.
		return decision[TrashedTopic]{result: TrashedTopic{TopicID: c.id}}, err
	case t.InTrash() && c.now:
		return decision[TrashedTopic]{result: TrashedTopic{TopicID: c.id}, write: func(tx *store.WriteTx) error {
			return tx.ReleaseTopic(c.id, t, nowMs)
		}}, nil
	case t.Deleted:
		// A repeated request does not extend the time in the trash.
		return decision[TrashedTopic]{result: TrashedTopic{TopicID: c.id, PurgeAt: t.PurgeAt}}, nil
	}
	// The trash preserves only logs, and not registrations.
	fitsTrash := !c.now && t.Registrations == 0 && t.Logs > 0
	if fitsTrash && purgeAt <= nowMs {
		// Without a window, the topic stays in the trash only until its table has all records.
		purgeAt = max(nowMs, 1)
		if fitsTrash, err = tableNeedsRecords(tx, c.id, &t); err != nil {
			return decision[TrashedTopic]{}, err
		}
	}
	if !fitsTrash {
		return decision[TrashedTopic]{result: TrashedTopic{TopicID: c.id, LogsDeleted: t.Logs}, write: func(tx *store.WriteTx) error {
			_, err := tx.SoftDeleteTopic(c.id, nowMs)
			return err
		}}, nil
	}
	result := TrashedTopic{TopicID: c.id, LogsDeleted: t.Logs, PurgeAt: purgeAt}
	return decision[TrashedTopic]{result: result, write: func(tx *store.WriteTx) error {
		t.Pruned = c.pruned
		return tx.TrashTopic(c.id, t, nowMs, purgeAt)
	}}, nil
}

// dryRunTrash computes the result of a trashTopic but has nothing to write, so it is never logged.
type dryRunTrash struct{ *trashTopic }

// decide returns the result of the real command, without its write.
func (c dryRunTrash) decide(tx *store.ReadTx, nowMs int64) (decision[TrashedTopic], error) {
	d, err := c.trashTopic.decide(tx, nowMs)
	return decision[TrashedTopic]{result: d.result}, err
}
