package api

import (
	"slices"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/internal/policy"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// need lists operations on the cluster, of which a caller must be allowed at least one. A denial names the first.
type need []access.Operation

// The ACL operations behind each policy.Permission, whose constants say what each role is for. docs/access.md shows the same.
var (
	forBrokers        = need{access.ClusterAction}
	forObservers      = need{access.Describe, access.ClusterAction}
	forOperators      = need{access.Alter, access.ClusterAction}
	forAdministrators = need{access.Alter}

	needOf = map[policy.Permission]need{
		policy.Brokers:        forBrokers,
		policy.Observers:      forObservers,
		policy.Operators:      forOperators,
		policy.Administrators: forAdministrators,
	}
)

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
