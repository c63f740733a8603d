package api

import (
	"context"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
)

// ViewerOf says what a user sees, and which actions they may take. It leaves no trace in the audit log.
func (e *Embedded) ViewerOf(user *access.Identity, r *console.ViewerRequest) *console.Viewer {
	seesCluster := e.visibilityOf(user).cluster
	describesAllTopics := e.guard.DescribesAll(user, ops.ResourceTopic) // the denial of a topic covers its subjects
	seesGroupsByCluster := seesCluster && !e.guard.DescribesAll(user, ops.ResourceGroup)
	return &console.Viewer{
		User:             user.Principal(),
		SeesCluster:      seesCluster,
		SeesAllTopics:    e.guard.SeesAll(user, ops.ResourceTopic),
		SeesAllGroups:    e.guard.SeesAll(user, ops.ResourceGroup),
		SeesAllSubjects:  describesAllTopics && e.guard.DescribesAll(user, ops.ResourceSubject),
		DiffersFromKafka: seesGroupsByCluster || !describesAllTopics,
		Actions:          e.permittedActions(user, r),
		ClusterID:        e.clusterID(),
	}
}

// permittedActions decides only what is offered. The requests that an action makes are authorized like any others.
func (e *Embedded) permittedActions(user *access.Identity, r *console.ViewerRequest) []string {
	may := func(right access.Right) bool { return e.guard.Allows(user, right) }
	mayOnSome := func(o access.Operation, resourceType string) bool { return e.guard.AllowsSome(user, o, resourceType) }
	isBroker := e.hasClusterPermission(user, forBrokers)
	permitted := map[string]bool{
		"create-topic":    isBroker || may(access.Create.Cluster()) || mayOnSome(access.Create, ops.ResourceTopic),
		"undelete-topic":  e.hasClusterPermission(user, forOperators),
		"change-acls":     may(access.Alter.Cluster()),
		"alter-group":     mayOnSome(access.AlterConfigs, ops.ResourceGroup),
		"register-schema": mayOnSome(access.Write, ops.ResourceSubject) || mayOnSome(access.Write, ops.ResourceTopic),
	}
	if r.Topic != "" {
		mayAlter := may(access.Alter.Topic(r.Topic)) && may(access.AlterConfigs.Topic(r.Topic))
		permitted["read-records"] = may(access.Read.Topic(r.Topic))
		permitted["produce"] = may(access.Write.Topic(r.Topic))
		permitted["resend"] = permitted["read-records"] && mayOnSome(access.Write, ops.ResourceTopic)
		permitted["alter-topic"] = isBroker || mayAlter
		permitted["delete-topic"] = isBroker || may(access.Delete.Topic(r.Topic))
	}
	if r.GroupID != nil {
		permitted["reset-group"] = may(access.Read.Group(*r.GroupID))
		permitted["alter-group"] = may(access.AlterConfigs.Group(*r.GroupID))
		permitted["delete-group"] = may(access.Delete.Group(*r.GroupID))
	}
	if r.Subject != "" {
		permitted["register-schema"] = may(access.Write.Subject(r.Subject))
	}
	maps.DeleteFunc(permitted, func(_ string, isPermitted bool) bool { return !isPermitted })
	return append([]string{}, slices.Sorted(maps.Keys(permitted))...) // never null in JSON
}

func (s *Server) viewer(_ context.Context, identity *access.Identity, r *console.ViewerRequest) (any, error) {
	return s.embedded.ViewerOf(identity, r), nil
}
