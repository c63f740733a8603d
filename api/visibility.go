package api

import (
	"context"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
)

// visibility decides what the web UI and the command line show to one user. Its methods must not be called within a read transaction,
// because the guard may open one of its own.
type visibility struct {
	guard *access.Guard
	user  *access.Identity
	// cluster is true if the user may see what belongs to no topic or group, such as nodes, brokers and the whole bill.
	cluster bool
}

func (e *Embedded) visibilityOf(user *access.Identity) visibility {
	return visibility{guard: e.guard, user: user, cluster: e.hasClusterPermission(user, forObservers)}
}

// visibilityOfCaller is that of the user for whom run is executing a verb with ctx.
func (e *Embedded) visibilityOfCaller(ctx context.Context) visibility {
	return e.visibilityOf(callerOf(ctx))
}

func (v visibility) shows(resourceType, name string) bool {
	if resourceType == ops.ResourceCluster {
		return v.cluster
	}
	return v.guard.Sees(v.user, access.Right{Operation: access.Describe, ResourceType: resourceType, Name: name})
}

func (v visibility) hidesTopic(name string) bool { return !v.shows(ops.ResourceTopic, name) }

func (v visibility) hidesTable(t *ops.TableInfo) bool {
	return !v.guard.Sees(v.user, v.guard.OnTable(v.user, access.Describe, t))
}

// require returns a denial unless the user may see a resource that a request has named.
func (v visibility) require(right access.Right, request string) error {
	// The guard remembers which permissions an anonymous client has used.
	if v.user.Kind != access.Anonymous && v.shows(right.ResourceType, right.Name) {
		return nil
	}
	return v.guard.AuthorizeRequest(v.user, right, request)
}
