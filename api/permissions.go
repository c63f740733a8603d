package api

import (
	"slices"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// need is the operations on the cluster of which a caller must be allowed one. A refusal names the first.
type need []access.Operation

var (
	// forBrokers is for all that names objects or acts in a broker's place. No right on a topic will do: who may commit
	// an object to a topic of their own can read all of it, with the records of others.
	forBrokers = need{access.ClusterAction}
	// forObservers shows every name and number, but no record and no object.
	forObservers = need{access.Describe, access.ClusterAction}
	// forOperators is what brokers and their workers do by themselves, too.
	forOperators = need{access.Alter, access.ClusterAction}
	// forAdministrators may give themselves every other right.
	forAdministrators = need{access.Alter}
)

// needs has every verb; docs/access.md shows the same. Those of topicRights may do with rights on their topics instead.
var needs = []struct {
	need    need
	audited bool
	verbs   []string
}{
	{forBrokers, false, []string{
		"commit-file", "commit-files", "find-batches", "find-batches-to-merge", "merge-batches",
		"list-files", "get-files-to-delete", "delete-files", "is-safe-to-delete-file",
		"find-logs-to-compact", "begin-compaction", "compact-batches",
		"find-files-to-reclaim", "find-batches-in-file", "move-batches", "index-files",
		"prune-diskless-logs", "enforce-retention", "advance-cross-tier-log-start", "report-remote-offsets", "init-diskless-log",
		"expire-producers", "expire-fences", "expire-replays", "expire-gathered", "expire-offsets",
		"register-broker", "register-node-broker", "broker-heartbeat", "report-health", "register-partitions", "alter-partition",
		"commit-seal", "commit-prefix-in-remote-storage", "commit-copy", "copy-offsets", "update-migration",
		"claim-groups", "put-group", "commit-offsets",
		"alter-share-partitions", "claim-share-partitions", "put-share-partitions", "record-schema-id",
		"init-producer", "add-to-transaction", "end-transaction", "expire-transactions", "expire-aborts",
	}},
	{forBrokers, true, []string{
		"create-topics", "delete-topics", "trash-topics", "delete-records", "delete-offsets", "delete-groups", "put-group-config",
	}},
	{forObservers, false, []string{
		"cluster-status", "list-topics", "find-topics", "describe-topic", "describe-partitions", "list-offsets", "get-log-info",
		"get-producer-state", "get-cross-tier-log-start", "list-groups", "describe-groups", "get-offsets",
		"list-users", "list-quotas", "describe-acls", "access-status", "cluster-health", "get-overview", "get-cost", "get-group-lag",
		"describe-transactions", "list-transactions", "list-group-members", "list-group-configs", "migration-status",
		"get-share-partitions", "list-share-partitions", "list-share-clients",
	}},
	{forOperators, false, []string{"purge-deleted-logs"}},
	{forOperators, true, []string{"fence-broker", "unfence-broker", "elect-leader", "begin-switch",
		"override-switch", "repair-diskless-log", "undelete-topic", "abort-transaction", "alter-quota"}},
	{forAdministrators, true, []string{
		"cluster-join", "cluster-remove", "cluster-transfer", "cluster-upgrade", "run-worker", "archive-claim", "archive-abandon",
		"put-user", "delete-user", "create-token", "delete-token", "create-acls", "delete-acls", "set-access",
		"start-migration", "switch-migration", "revert-migration", "finish-migration", "hold-objects", "release-objects",
	}},
	{forAdministrators, false, []string{"plan-migration", "verify-migration"}},
}

// setNeeds completes the verbs. One that nobody has thought about is for administrators.
func setNeeds(all map[string]*verb) {
	for _, v := range all {
		v.need = forAdministrators
		v.audited = v.write
	}
	for _, line := range needs {
		for _, name := range line.verbs {
			all[name].need = line.need
			all[name].audited = line.audited
		}
	}
}

// topicRight is an operation on a topic that a request gives by id, by name, or by both where it may be new.
type topicRight struct {
	operation access.Operation
	id        store.TopicID
	name      string
}

// topicRights are those that will do in place of a right on the cluster, none for most requests. They are the ones
// that Kafka's port asks for.
func topicRights(req ops.Request) []topicRight {
	switch r := req.(type) {
	case *ops.CreateTopicsRequest:
		if slices.ContainsFunc(r.Topics, func(t ops.CreateTopic) bool { return t.SourceClusterID != "" }) {
			return nil // a copy reads the source with the cluster's credentials
		}
		return each(r.Topics, func(t ops.CreateTopic) topicRight { return topicRight{access.Create, t.TopicID, t.TopicName} })
	case *ops.DeleteTopicsRequest:
		return each(r.TopicIDs, func(id store.TopicID) topicRight { return topicRight{operation: access.Delete, id: id} })
	case *ops.TrashTopicsRequest:
		return topicRights(&ops.DeleteTopicsRequest{TopicIDs: r.TopicIDs})
	case *ops.DeleteRecordsRequest:
		if slices.ContainsFunc(r.Requests, func(d ops.DeleteRecords) bool { return d.FollowsSource }) {
			return nil
		}
		return each(r.Requests, func(d ops.DeleteRecords) topicRight { return topicRight{operation: access.Delete, id: d.TopicID} })
	case *ops.DescribeTopicRequest:
		return []topicRight{{access.Describe, r.TopicID, r.TopicName}}
	case *ops.ListOffsetsRequest:
		return each(r.Requests, func(l ops.ListOffset) topicRight { return topicRight{operation: access.Describe, id: l.TopicID} })
	case *ops.GetLogInfoRequest:
		return each(r.Requests, func(l ops.LogRef) topicRight { return topicRight{operation: access.Describe, id: l.TopicID} })
	}
	return nil
}

func each[T any](items []T, right func(T) topicRight) []topicRight {
	rights := make([]topicRight, len(items))
	for i, item := range items {
		rights[i] = right(item)
	}
	return slices.Compact(rights)
}
