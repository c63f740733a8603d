// Package schemaview serves a schema registry's data to the web UI: decoded records, subjects and their versions.
package schemaview

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/serde"
)

const (
	// listTimeout is shorter than the web UI's timeout for a response.
	listTimeout = 5 * time.Second
	// maxSubjects bounds the subjects in a list. Each subject takes one request to the registry.
	maxSubjects = 100
	// maxConcurrentDecodes is how many pages of records are decoded concurrently.
	maxConcurrentDecodes = 2
)

// View gives the web UI access to one schema registry. It is safe for concurrent use.
type View struct {
	clientFor func(*access.Identity) *serde.Client
	guard     *access.Guard // nil if the registry checks permissions itself
	decoding  *semaphore.Weighted
}

var _ api.ConsoleSchemas = (*View)(nil)

// OfOwn returns a view of this process's registry, which checks each user's permissions. Each request gets a separate client, because a
// shared cache would show one user the schemas that only another user may read.
func OfOwn(handler func(*access.Identity) http.Handler) *View {
	return &View{
		clientFor: func(by *access.Identity) *serde.Client { return serde.ForHandler(handler(by)) },
		decoding:  semaphore.NewWeighted(maxConcurrentDecodes),
	}
}

// OfOther returns a view of an external registry, which does not know cpnode's users. The guard decides which user sees which subject.
func OfOther(client *serde.Client, guard *access.Guard) *View {
	return &View{
		clientFor: func(*access.Identity) *serde.Client { return client },
		guard:     guard,
		decoding:  semaphore.NewWeighted(maxConcurrentDecodes),
	}
}

// IsOwn reports whether the registry runs in this process, and therefore checks the permissions of cpnode's users.
func (v *View) IsOwn() bool { return v.guard == nil }

// ClientFor returns a registry client for a user, and an error if the user may not see the subject. The caller does not close the client.
func (v *View) ClientFor(by *access.Identity, subject string) (*serde.Client, error) {
	if v.hides(by, subject) {
		// AuthorizeRequest supplies the error for the missing permission.
		return v.clientFor(by), v.guard.AuthorizeRequest(by, access.Describe.Subject(subject), "ui-schemas")
	}
	return v.clientFor(by), nil
}

// Has reports whether the registry has a subject that the user may see. It lists subjects, so the audit log records no denial.
func (v *View) Has(ctx context.Context, by *access.Identity, subject string) (bool, error) {
	if v.hides(by, subject) {
		return false, nil
	}
	names, err := v.clientFor(by).Subjects(sr.WithParams(ctx, sr.SubjectPrefix(subject)))
	return slices.Contains(names, subject), err
}

// hides reports whether a user may not see a subject of an external registry. This process's own registry checks permissions itself.
func (v *View) hides(by *access.Identity, subject string) bool {
	return v.guard != nil && !v.guard.Sees(by, access.Describe.Subject(subject))
}

// Subjects implements api.ConsoleSchemas. The response has the latest version of up to maxSubjects matching subjects.
func (v *View) Subjects(ctx context.Context, by *access.Identity, r *console.SchemaSubjectsRequest) (*console.SchemaSubjects, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	client := v.clientFor(by)
	names, err := client.Subjects(ctx)
	if err != nil {
		return nil, toAPIError(err)
	}
	slices.Sort(names)
	matches := console.Matcher(r.Match)
	page, total := console.Page(names, r.Offset, maxSubjects, func(name *string) bool { return matches(*name) && !v.hides(by, *name) })
	latest, err := client.LatestVersions(ctx, page)
	if err != nil {
		return nil, toAPIError(err)
	}
	list := &console.SchemaSubjects{Enabled: true, Subjects: []console.SchemaVersion{}, Total: int(total)}
	for _, version := range latest {
		list.Subjects = append(list.Subjects, describe(version))
	}
	return list, nil
}

// Subject implements api.ConsoleSchemas. The response has one version of a subject, and another version to compare with.
func (v *View) Subject(ctx context.Context, by *access.Identity, r *console.SchemaSubjectRequest) (*console.SchemaSubject, error) {
	client, err := v.ClientFor(by, r.Subject)
	if err != nil {
		return nil, err
	}
	if r.Subject == "" || r.Version < 0 || r.Against < 0 {
		return nil, ops.Errorf(ops.InvalidRequest, "subject: is required, and versions must not be negative")
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	subject, err := readSubject(ctx, client, r)
	if err != nil {
		return nil, toAPIError(err)
	}
	return subject, nil
}

// readSubject reads a subject's versions and compatibility level, the requested version (0 means the latest), and the version to compare
// with (r.Against; 0 means the preceding version).
func readSubject(ctx context.Context, client *serde.Client, r *console.SchemaSubjectRequest) (*console.SchemaSubject, error) {
	versions, err := client.SubjectVersions(ctx, r.Subject)
	if err != nil {
		return nil, err
	}
	slices.Sort(versions)
	withDeleted := sr.WithParams(ctx, sr.ShowDeleted) // a record or a reference may link to a deleted version
	if r.Version == 0 {
		withDeleted = ctx
	}
	shown, err := client.SchemaByVersion(withDeleted, r.Subject, cmp.Or(r.Version, serde.Latest))
	if err != nil {
		return nil, err
	}
	subject := &console.SchemaSubject{Versions: versions, Shown: describe(shown)}
	if level := client.Compatibility(sr.WithParams(ctx, sr.DefaultToGlobal), r.Subject)[0]; level.Err == nil {
		subject.Compatibility = level.Level.String()
	}
	against := r.Against
	if at, _ := slices.BinarySearch(versions, shown.Version); against == 0 && at > 0 {
		against = versions[at-1]
	}
	if against == 0 {
		return subject, nil
	}
	other, err := client.SchemaByVersion(ctx, r.Subject, against)
	subject.Against = new(describe(other))
	return subject, err
}

// describe converts a schema version from the registry to the web UI's form.
func describe(v sr.SubjectSchema) console.SchemaVersion {
	described := console.SchemaVersion{Subject: v.Subject, Version: v.Version, ID: v.ID, Type: v.Type.String(), Text: v.Schema.Schema}
	for _, r := range v.References {
		described.References = append(described.References, console.SchemaReference{Name: r.Name, Subject: r.Subject, Version: r.Version})
	}
	return described
}

// toAPIError converts a registry error into an API error. A 401 is never passed on, because that status concerns the node's credentials for
// the registry and would end the user's session.
func toAPIError(err error) error {
	err = serde.Explain(err)
	if response, ok := errors.AsType[*sr.ResponseError](err); ok && response.StatusCode == http.StatusForbidden {
		return ops.Errorf(ops.Unauthorized, "%.500s", err)
	}
	return ops.Errorf(ops.InvalidRequest, "schema registry: %.500s", err)
}
