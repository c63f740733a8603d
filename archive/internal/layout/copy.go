package layout

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

const (
	// noteKey is the key of a mirror's Note.
	noteKey = ops.ArchivePrefix + "mirror"
	// DatedNotesPrefix holds the notes in a store that refuses to overwrite noteKey. Newer notes sort first.
	DatedNotesPrefix = ops.ArchivePrefix + "mirror-notes/"
)

// Note is the status that a mirror records in the copy.
type Note struct {
	Format int `json:"format"`
	// Source is the location of the store that the mirror copies from.
	Source string `json:"source"`
	// CaughtUpAt is the last time, in Unix ms, at which the copy contained the source's whole archive.
	CaughtUpAt int64 `json:"caught_up_at"`
	// LostObjects counts the objects that the newest state needs and neither store has.
	LostObjects int64 `json:"lost_objects"`
}

// IsMirrored reports whether a mirror wrote the claim o. A missing or corrupt claim counts as a cluster's own claim.
func (b Bucket) IsMirrored(ctx context.Context, o Owner) (bool, error) {
	var claim Claim
	if err := b.GetJSON(ctx, o.Key(), &claim); !IsLost(err) {
		return err == nil && claim.Mirrored, err
	}
	return false, nil
}

// IsCopiedBack reports whether the mirrored claim c is stored in the cluster's own bucket, because an operator copied the mirror's objects
// back there. location is the address of b. In the claim, Source is the address of the cluster's own bucket, and Place is the address of
// the mirror's copy. If the addresses are ambiguous, b counts as the mirror's copy, on which no cluster may run.
func (b Bucket) IsCopiedBack(ctx context.Context, c Claim, location string) (bool, error) {
	// Release 0.6.0 wrote no addresses into the claim, so use the source in the mirror's note.
	if c.Source == "" {
		note, err := b.ReadNote(ctx)
		return location != "" && note.Source == location, err
	}
	// The mirror may reach the source through a different endpoint than the nodes use. So the endpoint, which follows the "?" in an
	// address, is ignored unless nothing else distinguishes the source from the copy.
	withoutEndpoint := func(location string) string { return strings.SplitN(location, "?", 2)[0] }
	differsOnlyByEndpoint := withoutEndpoint(c.Source) == withoutEndpoint(c.Place)
	if differsOnlyByEndpoint {
		return c.Source == location && c.Place != location, nil
	}
	return withoutEndpoint(c.Source) == withoutEndpoint(location), nil
}

// PutNote replaces the mirror's note, and returns the upload time by the store's clock. A store with a retention policy rejects the
// overwrite, and so does Google Cloud Storage within a second of the previous write. PutNote then writes the note under a new key in
// DatedNotesPrefix.
func (b Bucket) PutNote(ctx context.Context, n Note) (time.Time, error) {
	key := noteKey
	err := b.PutJSON(ctx, key, n)
	if walk.IsRetained(err) || objectstore.CauseOf(err) == objectstore.CauseThrottled {
		// The number decreases over time, so a listing returns the newest note first.
		key = fmt.Sprintf("%s%019d", DatedNotesPrefix, math.MaxInt64-time.Now().UnixNano())
		err = b.PutJSON(ctx, key, n)
	}
	if err != nil {
		return time.Time{}, err
	}
	o, err := b.Stat(ctx, key)
	return o.ModifiedAt, err
}

// ReadNote returns the newest note, or the zero Note if no mirror has caught up in this bucket.
func (b Bucket) ReadNote(ctx context.Context) (newest Note, _ error) {
	keys := []string{noteKey}
	bounded, cancel := withTimeout(ctx, 0)
	defer cancel()
	// PutNote writes under DatedNotesPrefix if noteKey cannot be overwritten. The first key there is the newest.
	err := b.Objects.List(bounded, DatedNotesPrefix, "", func(o objectstore.Object) bool {
		keys = append(keys, o.Key)
		return false
	})
	if err != nil {
		return Note{}, fmt.Errorf("list %s: %w", DatedNotesPrefix, err)
	}
	for _, key := range keys {
		var n Note
		switch err := b.GetJSON(ctx, key, &n); {
		case IsLost(err):
		case err != nil:
			return Note{}, err
		case n.CaughtUpAt >= newest.CaughtUpAt:
			newest = n
		}
	}
	return newest, nil
}
