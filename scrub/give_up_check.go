package scrub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
)

// RecoverableError means that the records of an object may still exist. [GiveUp.Force] overrides this error.
type RecoverableError struct {
	ObjectKey string `json:"object_key"`
	// Reason completes a sentence beginning with the key, and includes the remedy.
	Reason string `json:"reason"`
}

func (e *RecoverableError) Error() string { return e.ObjectKey + " " + e.Reason }

// checkIsLost returns an error unless the records of a finding may be discarded. An inaccessible object is never discarded, and a missing
// object must be confirmed as missing. Unless Force is set, checkIsLost also returns a RecoverableError if the records may still exist
// elsewhere.
func (g *GiveUp) checkIsLost(ctx context.Context, f *Finding) error {
	if f.IsInaccessible() {
		return fmt.Errorf("%s %s; it may be intact, so make it readable first", f.ObjectKey, f.Problem)
	}
	if f.Kind == string(walk.Missing) {
		if err := g.confirmMissing(ctx, f.ObjectKey); err != nil {
			return err
		}
	}
	if g.Force {
		return nil
	}
	reason, err := g.findRecoverable(ctx, f)
	if reason != "" {
		return &RecoverableError{f.ObjectKey, reason}
	}
	return err
}

// findRecoverable returns the reason why the records of a finding may still be recoverable, or "" if there is none. The records may be in
// the mirror copy, in an earlier version of the object in a versioned bucket, in a replica of the bucket, or in the store's own redundant
// data.
func (g *GiveUp) findRecoverable(ctx context.Context, f *Finding) (reason string, _ error) {
	checks := []func(context.Context, *Finding) (string, error){g.findInCopy, g.findEarlierVersion, g.findInReplica, findInStore}
	for _, check := range checks {
		if reason, err := check(ctx, f); reason != "" || err != nil {
			return reason, err
		}
	}
	return "", nil
}

// confirmMissing returns an error unless both a listing and the nodes confirm that an object is missing. This guards against a false
// 404, and against a command that is configured with a different store than the nodes.
func (g *GiveUp) confirmMissing(ctx context.Context, key string) error {
	isListed := false
	err := g.Place.Objects.List(ctx, key, "", func(o objectstore.Object) bool {
		isListed = o.Key == key
		return false
	})
	if err != nil || isListed {
		return cmp.Or(err, fmt.Errorf("the store lists %s, but reports it as missing when it is read: fix the store first", key))
	}
	nodes, err := g.Mover.LookUpObject(ctx, &api.LookUpObjectRequest{ObjectKey: key})
	if err == nil && !nodes.Missing {
		err = fmt.Errorf("the nodes do not confirm that %s is missing: use their object.store.* settings, and check cluster status", key)
	}
	return err
}

// findInCopy returns a reason not to discard the records if the mirror copy has, or may have, the object, and otherwise "". The leader is
// queried, because the command usually has no credentials for the copy.
func (g *GiveUp) findInCopy(ctx context.Context, f *Finding) (reason string, _ error) {
	copied, err := g.Mover.LookUpCopy(ctx, &api.LookUpCopyRequest{ObjectKey: f.ObjectKey})
	if err != nil {
		return "", fmt.Errorf("ask the leader for the copy of %s: %w", f.ObjectKey, err)
	}
	switch {
	case !copied.HasCopy && g.ExpectsCopy:
		return "may be in the copy of repair.copy.url, which the leader does not have; run cpnode archive repair with that copy", nil
	case !copied.HasCopy || copied.Missing:
		return "", nil
	case !copied.Found:
		return "may be in the copy of repair.copy.url, which the leader cannot use: " + copied.Problem, nil
	case copied.Problem != "":
		return "is in the copy of repair.copy.url, where it " + copied.Problem + "; make it readable there", nil
	}
	return "is intact in the copy of repair.copy.url; run cpnode archive repair with that copy", nil
}

// findInReplica returns a reason not to discard the records if the cluster status (g.Stranded) lists the object as stored in another store,
// such as a replica of the bucket.
func (g *GiveUp) findInReplica(_ context.Context, f *Finding) (reason string, _ error) {
	at := slices.IndexFunc(g.Stranded, func(s api.StrandedObjects) bool { return slices.Contains(s.Keys, f.ObjectKey) })
	if at < 0 {
		return "", nil
	}
	return "was uploaded by " + g.Stranded[at].Name + ", and the status lists it as stored in another store, such as a replica; " +
		"copy it from there, unless there is no such store and the object was deleted soon after its upload", nil
}

// findEarlierVersion returns a reason not to discard the records if a missing object is only hidden by a delete marker in a versioned
// bucket.
func (g *GiveUp) findEarlierVersion(ctx context.Context, f *Finding) (reason string, _ error) {
	if f.Kind != string(walk.Missing) {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, err := g.Place.Objects.Stat(ctx, f.ObjectKey)
	if failure, isOfStore := errors.AsType[*objectstore.Error](err); isOfStore && failure.HasDeleteMarker {
		return "has a delete marker in a versioned bucket; remove the marker to restore the object", nil
	}
	if errors.Is(err, objectstore.ErrNotFound) {
		return "", nil
	}
	return "", cmp.Or(err, fmt.Errorf("%s is no longer missing: run the command again", f.ObjectKey))
}

// findInStore returns a reason not to discard the records for every unreadable object, because the store may still heal the object from
// redundant data.
func findInStore(_ context.Context, f *Finding) (reason string, _ error) {
	if f.Kind != string(walk.Unreadable) {
		return "", nil
	}
	return f.Problem + "; the store may still be able to heal it", nil
}
