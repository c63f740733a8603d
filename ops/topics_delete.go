package ops

import "github.com/cpnode/cpnode/store"

// Deleting a topic takes two steps, because a topic may have millions of batches, and removing them in one log entry would block
// all commits in the meantime. The soft delete in this file only marks the topic and its logs as deleted, which hides them from
// clients at once. The purge (logs_purge.go) then removes the batches in small entries.
//
// A topic passes through these states:
//
//	live     -> deleted   delete-topics, or a trash-topics that is permanent
//	live     -> in trash  trash-topics (topics_trash.go), or delete-topics while a table needs the records (tables_trash.go)
//	in trash -> live      undelete-topic (topics_undelete.go)
//	in trash -> deleted   release-topics at its purge time (topics_release.go), or trash-topics with "now"
//	deleted  -> gone      purge-deleted-logs, when it removes the topic's last log
//
// The purge sees only the logs of topics in the state "deleted", and no transition leads back from there.
// Topic.Deleted is true both in the trash and in that state; Topic.InTrash tells them apart.

// DeleteTopicsRequest soft-deletes topics, at a cost that does not depend on how much data they have. Their logs are hidden from
// clients, and their names can be reused. purge-deleted-logs removes the data. Unknown ids are ignored. `logs_deleted`
// counts the logs that were live. A topic without registered partitions stays in the trash while its active table is missing records.
type DeleteTopicsRequest struct {
	TopicIDs []store.TopicID `json:"topic_ids" doc:"Unknown IDs are ignored."`
}

// DeleteTopicsResponse has the number of live logs that the request has deleted.
type DeleteTopicsResponse struct {
	LogsDeleted int64 `json:"logs_deleted"`
}

// Validate checks the size of the request against the limits.
func (r *DeleteTopicsRequest) Validate(lim Limits) error {
	return atMost("topic_ids", len(r.TopicIDs), lim.Items)
}

// Begin returns steps that log one entry for each live topic. The request is rejected if a migration protects one of the topics.
func (r *DeleteTopicsRequest) Begin(Settings) Steps {
	return &perItemSteps[store.TopicID, int64]{
		items: r.TopicIDs,
		guard: rejectMigrating,
		begin: func(id *store.TopicID) Steps { return &singleEntrySteps[int64]{command: &deleteTopic{id: *id}} },
		respond: func(deleted []int64) any {
			response := &DeleteTopicsResponse{}
			for _, n := range deleted {
				response.LogsDeleted += n
			}
			return response
		},
	}
}

// deleteTopic is the log command of delete-topics. It soft-deletes one topic.
type deleteTopic struct{ id store.TopicID }

func (*deleteTopic) Op() string { return "delete-topics" }

func (c *deleteTopic) fields() []any { return []any{&c.id} }

// Apply marks the topic and its logs as deleted, frees its name, and queues the logs for the purge. It touches no batch, so its
// cost depends only on the number of partitions, which create-topics limits. The result is the number of logs, as an int64.
func (c *deleteTopic) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return decideAndApply(c, tx, nowMs)
}

// decide returns the number of logs to delete. It ignores a topic that is unknown or already deleted, which makes retries harmless.
func (c *deleteTopic) decide(tx *store.ReadTx, nowMs int64) (decision[int64], error) {
	d, err := (&trashTopic{id: c.id}).decide(tx, nowMs)
	return decision[int64]{d.result.LogsDeleted, d.write}, err
}
