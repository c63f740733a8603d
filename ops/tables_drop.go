package ops

import (
	"cmp"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/store"
)

// DropTableRequest removes an Iceberg table from the catalog, and unsets `table.enable` on its topic. The table stays in the trash
// for `topic.undelete.window.ms`, and its files are deleted after that.
type DropTableRequest struct {
	TableID store.TableID `json:"table_id"`
}

// Validate accepts any request.
func (*DropTableRequest) Validate(Limits) error { return nil }

// Begin returns steps that log one entry, or none if the table is dropped already.
func (r *DropTableRequest) Begin(s Settings) Steps {
	return &singleEntrySteps[*TableResult]{command: &dropTable{r.TableID, s.UndeleteWindowMs}}
}

// dropTable is the log command of drop-table.
type dropTable struct {
	id       store.TableID
	windowMs int64
}

func (*dropTable) Op() string { return "drop-table" }

func (c *dropTable) fields() []any { return []any{&c.id, &c.windowMs} }

// Apply writes the rows of the table and of its topic.
func (c *dropTable) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return decideAndApply(c, tx, nowMs)
}

func (c *dropTable) decide(tx *store.ReadTx, nowMs int64) (tableDecision, error) {
	t, exists, err := tx.Table(c.id)
	if err != nil || !exists {
		return rejectTableChange(ResourceNotFound, noSuchTable), err
	}
	if t.PurgeAt != 0 {
		return acceptTableChange(nil), nil
	}
	t.PurgeAt = max(deadline(nowMs, c.windowMs), 1)
	t.EnabledAt = 0
	topic, hasTopic, err := tx.Topic(t.TopicID)
	return acceptTableChange(func(tx *store.WriteTx) error {
		if err := tx.PutTable(c.id, t); err != nil || !hasTopic {
			return err
		}
		topic.Config, _ = mergedConfig(topic.Config, nil, topicconfig.TableEnable.Name)
		return tx.PutTopic(t.TopicID, topic)
	}), err
}

// UndeleteTableRequest restores an Iceberg table from the trash. The table is paused afterwards. Unless a user has
// renamed the table and that name is free, the table is named like a new table of its topic. The request is rejected if the
// topic has a new table.
type UndeleteTableRequest struct {
	TableID store.TableID `json:"table_id"`
}

// Validate accepts any request.
func (*UndeleteTableRequest) Validate(Limits) error { return nil }

// Begin returns steps that log one entry, or none if nothing would change.
func (r *UndeleteTableRequest) Begin(Settings) Steps { return stepsForRequest(r) }

func (r *UndeleteTableRequest) decide(tx *store.ReadTx, _ int64) (tableDecision, error) {
	t, exists, err := tx.Table(r.TableID)
	if err != nil || !exists || t.Purging() {
		return rejectTableChange(ResourceNotFound, "there is no such table in the trash"), err
	}
	if t.PurgeAt == 0 {
		return acceptTableChange(nil), nil
	}
	if _, hasAnother, err := tx.TableOfTopic(t.TopicID); hasAnother || err != nil {
		return rejectTableChange(DuplicateResource, "the topic has a new table; drop the new table first"), err
	}
	topic, _, err := tx.Topic(t.TopicID)
	if err != nil {
		return tableDecision{}, err
	}
	if topic.Name != "" && checkTableMode(t.Config, topic.Config, true) != nil {
		return rejectTableChange(InvalidConfig, "the topic's table.* configs have changed, and no longer fit the table; set them back"), nil
	}
	t.PurgeAt = 0
	isDerived := rulesOf(tx).supersedesTables() && hasAutomaticName(&t)
	t.TopicName = cmp.Or(topic.Name, t.TopicName) // it may have been restored under another name meanwhile
	if topic.Name != "" && !topic.Deleted {
		t.Superseded = false
	}
	_, taken, err := tx.TableByName(t.Name)
	if taken || (isDerived && !t.Superseded) {
		return acceptTableChange(func(tx *store.WriteTx) error { return putTableUnderOwnName(tx, r.TableID, t) }), err
	}
	return putTable(r.TableID, t), err
}
