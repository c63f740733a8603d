// Package glue publishes the cluster's Iceberg tables to the AWS Glue Data Catalog. The [Publisher] runs on the leader, compares each table
// with Glue, and stores the result in the state. See DESIGN.md. The package uses these terms:
//   - An entry is a table in Glue. Its pointer is the URL of the Iceberg metadata file.
//   - A stamp is the set of entry parameters that identifies the cluster, and the position (epoch and Raft log index) of the state
//     from which the entry was written. The epoch grows with each restore. A stamp's owner is the ID of the cluster that first published.
//   - A table's record is what the state stores about the table's entry (store.TableGlue). An exposed record means that Glue may point
//     to the table's files, which makes erasures wait for Glue. A record's problem is the reason why Glue is out of date.
//   - An erasure permanently removes data from a table, for example for GDPR.
//   - A registration is an entry that cpnode did not create, but that points to a table's files.
//   - A stray is an entry that this cluster or an ancestor created, but that no record tracks.
//   - A job reconciles one name in Glue with the state.
//   - A listing compares all entries of the database with the state. A suspect is a name for which the listing found a difference.
//   - A successor is a cluster that was restored from this cluster and has taken over. An ancestor is a cluster that this one replaced.
package glue

import (
	"context"
	"errors"
	"fmt"
)

// Catalog is one database in Glue. Its methods must be safe for concurrent use, and must not retry.
type Catalog interface {
	// Get returns nil if there is no entry with that name.
	Get(ctx context.Context, name string) (*Entry, error)
	// List returns a page of entries, and the token of the next page or "". Pass "" to get the first page.
	List(ctx context.Context, token string) (entries []Entry, next string, err error)
	// Create returns ErrChanged if the name is taken.
	Create(ctx context.Context, e *Entry) error
	// Update returns ErrChanged unless the entry still exists with e.VersionID.
	Update(ctx context.Context, e *Entry) error
	// Delete also succeeds if there is no such entry. Glue has no conditional deletion.
	Delete(ctx context.Context, name string) error
}

// The errors that a Catalog returns. Any other error affects only one entry.
var (
	// ErrChanged means that another writer has changed the entry.
	ErrChanged = errors.New("another writer keeps changing the Glue table")
	// ErrThrottled means that the request has exceeded a rate limit.
	ErrThrottled = errors.New("AWS Glue throttles requests")
	// ErrUnavailable means that other requests would fail too. The request may have taken effect.
	ErrUnavailable = errors.New("AWS Glue is unavailable")
	// ErrInvalid means that Glue rejects the content or the size of an entry.
	ErrInvalid = errors.New("AWS Glue rejects the table")
)

// rejection is an ErrUnavailable for a request that has certainly not taken effect.
type rejection struct{ message string }

func (e *rejection) Error() string { return e.message }

func (e *rejection) Unwrap() error { return ErrUnavailable }

// mayHaveTakenEffect reports whether a failed request may have changed Glue, or may still do so. A timeout is such a failure, whereas a
// refused connection or rejected credentials are not.
func mayHaveTakenEffect(err error) bool {
	_, isRejected := errors.AsType[*rejection](err)
	return errors.Is(err, ErrUnavailable) && !isRejected
}

// isOutage reports whether Glue is unavailable or throttles requests, so that the requests for other names would probably fail too.
func isOutage(err error) bool { return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrThrottled) }

// Target identifies a database in Glue. The zero value means that the node has no Glue settings.
type Target struct {
	// Catalog is the region, followed by "/" and the account if one is configured.
	Catalog, Database string
}

func (t Target) String() string { return fmt.Sprintf("%s in %s", t.Database, t.Catalog) }
