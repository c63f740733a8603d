package layout

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/ops"
)

// noteKey is where a mirror leaves its Note.
const noteKey = ops.ArchivePrefix + "mirror"

// Note is what a mirror says of the copy that it writes.
type Note struct {
	Format int `json:"format"`
	// Source is the location of the store that it copies.
	Source string `json:"source"`
	// CaughtUpAt is the last time, in Unix ms, at which the source's archive had nothing that the copy lacks.
	CaughtUpAt int64 `json:"caught_up_at"`
	// LostObjects counts what the newest state needs, and neither store has.
	LostObjects int64 `json:"lost_objects"`
}

// IsMirrored reports whether a mirror has put a claim. One that is lost or damaged counts as a cluster's own.
func (b Bucket) IsMirrored(ctx context.Context, o Owner) (bool, error) {
	var claim Claim
	if err := b.GetJSON(ctx, o.Key(), &claim); !IsLost(err) {
		return err == nil && claim.Mirrored, err
	}
	return false, nil
}

// PutNote replaces the note, and returns when that was by the store's clock.
func (b Bucket) PutNote(ctx context.Context, n Note) (time.Time, error) {
	if err := b.PutJSON(ctx, noteKey, n); err != nil {
		return time.Time{}, err
	}
	o, err := b.Stat(ctx, noteKey)
	return o.ModifiedAt, err
}

// ReadNote returns the zero value unless a mirror has caught up here.
func (b Bucket) ReadNote(ctx context.Context) (n Note, _ error) {
	if err := b.GetJSON(ctx, noteKey, &n); !IsLost(err) {
		return n, err
	}
	return Note{}, nil
}
