package api

import (
	"context"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
)

// hideableTypes are the resources that a deny ACL can hide from a user who may describe the cluster.
var hideableTypes = []string{ops.ResourceTopic, ops.ResourceGroup, ops.ResourceTransactionalID}

// revealedTypes has the observers' operations that show fewer than all hideableTypes. An operation that is missing here counts as showing
// all of them.
var revealedTypes = map[string][]string{
	"list-users":               nil,
	"list-quotas":              nil,
	"describe-acls":            nil,
	"list-groups":              {ops.ResourceGroup},
	"list-group-configs":       {ops.ResourceGroup},
	"find-topics":              {ops.ResourceTopic},
	"describe-partitions":      {ops.ResourceTopic},
	"get-producer-state":       {ops.ResourceTopic},
	"get-cross-tier-log-start": {ops.ResourceTopic},
}

// isRestrictedObserver reports whether a caller may describe the cluster, but not every resource of the types. A caller with
// cluster_action is a broker, which needs all of them.
func isRestrictedObserver(guard *access.Guard, caller *access.Identity, resourceTypes ...string) bool {
	hidesSome := func(resourceType string) bool { return !guard.SeesAll(caller, resourceType) }
	return !guard.Allows(caller, access.ClusterAction.Cluster()) && guard.Allows(caller, access.Describe.Cluster()) &&
		slices.ContainsFunc(resourceTypes, hidesSome)
}

// handlerFor returns the handler of an authorized request. For a restricted observer, it checks the topics that the request names, or
// returns a handler that omits what is hidden. It rejects a request for which it can do neither.
func (e *Embedded) handlerFor(ctx context.Context, caller *access.Identity, op *operation, req ops.Request) (filteredRead, error) {
	revealed, isListed := revealedTypes[op.name]
	if !isListed {
		revealed = hideableTypes
	}
	if op.filters || !slices.Equal(op.need, forObservers) || !isRestrictedObserver(e.guard, caller, revealed...) {
		return op.verb.run, nil
	}
	if operation, table := tablePermission(req); table != nil {
		return op.verb.run, e.authorizeTable(ctx, caller, op, operation, table)
	}
	if topics := topicPermissions(req); len(topics) > 0 {
		return op.verb.run, e.authorizeTopics(ctx, caller, op, topics)
	}
	if op.name == "cluster-status" {
		return runVisibleStatus, nil
	}
	if run := filteredReads[op.name]; run != nil {
		return run, nil
	}
	return nil, errRestricted(caller, op.name)
}

func errRestricted(caller *access.Identity, request string) error {
	return ops.Errorf(ops.Unauthorized, "%s could show names that a deny ACL hides from %s: use the Kafka protocol or the command line",
		request, caller.Principal())
}

// visibleMetrics omits the series of the topics and groups that are hidden from an observer. The series of a table or of a lost object
// has no label with just the topic, so it is shown only to a caller who sees all topics.
func visibleMetrics(all prometheus.Gatherer, guard *access.Guard, caller *access.Identity) prometheus.Gatherer {
	if !isRestrictedObserver(guard, caller, ops.ResourceTopic, ops.ResourceGroup) {
		return all
	}
	seesAllTopics := guard.SeesAll(caller, ops.ResourceTopic)
	isHidden := func(label *dto.LabelPair) bool {
		switch label.GetName() {
		case "topic":
			return !guard.Sees(caller, access.Describe.Topic(label.GetValue()))
		case "group":
			return !guard.Sees(caller, access.Describe.Group(label.GetValue()))
		case "table", "affected":
			return !seesAllTopics
		}
		return false
	}
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := all.Gather()
		for _, family := range families {
			family.Metric = slices.DeleteFunc(family.Metric, func(m *dto.Metric) bool { return slices.ContainsFunc(m.GetLabel(), isHidden) })
		}
		return slices.DeleteFunc(families, func(family *dto.MetricFamily) bool { return len(family.Metric) == 0 }), err
	})
}
