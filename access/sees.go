package access

import (
	"iter"

	"github.com/cpnode/cpnode/ops"
)

// Sees reports whether the web UI and the command line show a resource to a client, given the right to describe it. That right suffices,
// as in Kafka. So does describe or cluster_action on the cluster, unless an ACL denies the right. Like Allows, it leaves no trace.
func (g *Guard) Sees(id *Identity, right Right) bool {
	r := g.rules()
	switch {
	case g.lapsed(r, id) != "":
		return false
	case g.unlimited(r, id) || g.grant(r, id, right):
		return true
	}
	return r.observes(id) && !r.denies(id, right)
}

// SeesAll reports whether Sees is true for every topic or every group that could exist. It looks only at the ACLs, so it does not
// reveal whether there is a hidden one.
func (g *Guard) SeesAll(id *Identity, resourceType string) bool {
	return g.holdsForAll(id, resourceType, g.Sees)
}

// DescribesAll is SeesAll for Kafka's requests, which need the right to describe each resource.
func (g *Guard) DescribesAll(id *Identity, resourceType string) bool {
	return g.holdsForAll(id, resourceType, g.Allows)
}

func (g *Guard) holdsForAll(id *Identity, resourceType string, decide func(*Identity, Right) bool) bool {
	for name := range g.rules().sampleNames(id, resourceType) {
		if !decide(id, Right{Describe, resourceType, name}) {
			return false
		}
	}
	return true
}

// AllowsSome is Allows for any resource of a type.
func (g *Guard) AllowsSome(id *Identity, operation Operation, resourceType string) bool {
	for name := range g.rules().sampleNames(id, resourceType) {
		if g.Allows(id, Right{operation, resourceType, name}) {
			return true
		}
	}
	return false
}

// sampleNames yields a name for each way in which a client's ACLs can treat a resource: one that no ACL names, one within each prefix,
// and each that an ACL names.
func (r *rules) sampleNames(id *Identity, resourceType string) iter.Seq[string] {
	const unnamed = "\x00" // no ACL for a real resource ends in it
	return func(yield func(string) bool) {
		if !yield(unnamed) {
			return
		}
		for of := range r.of(id, resourceType) {
			for prefix := range of.prefixed {
				if !yield(prefix + unnamed) {
					return
				}
			}
			for name := range of.named {
				if !yield(name) {
					return
				}
			}
		}
	}
}

func (r *rules) observes(id *Identity) bool {
	return r.grant(id, Describe.Cluster()) || r.grant(id, ClusterAction.Cluster())
}

// denies reports whether an ACL denies a right. The denial of a topic covers its subjects.
func (r *rules) denies(id *Identity, right Right) bool {
	_, denied := r.match(id, right)
	if !denied && right.ResourceType == ops.ResourceSubject {
		_, denied = r.match(id, right.enclosing())
	}
	return denied
}
