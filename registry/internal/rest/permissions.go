package rest

import (
	"slices"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/registry/internal/index"
	"github.com/cpnode/cpnode/registry/internal/records"
)

// rightOn returns the permission on a subject, or on the cluster for records.Global.
func rightOn(subject string, operation access.Operation) access.Right {
	if subject == records.Global {
		return operation.Cluster()
	}
	return operation.Subject(subject)
}

// authorize checks an operation on the subject of the path.
func (q *request) authorize(operation access.Operation) error {
	return q.guard.AuthorizeRequest(q.caller, rightOn(q.subject, operation), q.http.Method+" "+q.http.Pattern)
}

// noteAnonymous has `cpnode access status` show a reader that will need a user once access control is on.
func (q *request) noteAnonymous(subject string) {
	if q.caller.Kind == access.Anonymous {
		_ = q.guard.Authorize(q.caller, rightOn(subject, access.Describe)) // mayRead has decided
	}
}

// sees filters lists.
func (q *request) sees(subject string) bool {
	return q.guard.Allows(q.caller, rightOn(subject, access.Describe))
}

// mayRead reports whether the caller may describe the subject of one of versions, or of a version that references one,
// directly or not. A schema is of no use without its references.
func (q *request) mayRead(x *index.Index, versions ...*index.Version) bool {
	visited := map[*index.Version]bool{}
	for len(versions) > 0 {
		if slices.ContainsFunc(versions, func(v *index.Version) bool { return q.sees(v.Subject) }) {
			return true
		}
		var referrers []*index.Version
		for _, v := range versions {
			if !visited[v] {
				visited[v], referrers = true, append(referrers, x.Referrers(v)...)
			}
		}
		versions = referrers
	}
	return false
}

// readVersion returns what find finds in the subject of the path. Without permission on that subject, it is returned only if it
// is a reference of something that the caller may read, and all else is denied alike.
func (q *request) readVersion(find func(*index.Index) (*index.Version, error)) (*index.Index, *index.Version, error) {
	view, err := q.sync()
	if err != nil {
		return nil, nil, err
	}
	isReferenced := !q.sees(q.subject) && q.mayRead(view.Index, view.Versions(q.subject)...)
	if isReferenced {
		if v, err := find(view.Index); err == nil && q.mayRead(view.Index, v) {
			return view.Index, v, nil
		}
	}
	if err := q.authorize(access.Describe); err != nil {
		return nil, nil, err
	}
	v, err := find(view.Index)
	return view.Index, v, err
}
