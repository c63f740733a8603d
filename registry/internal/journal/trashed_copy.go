package journal

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/internal/refusal"
	"github.com/cpnode/cpnode/store"
)

// A revert moves the migrated topic to the trash, and the old registry takes over again. If a forgotten client made this one start
// a new topic, both would give out ids, and consumers would read that client's records with the other registry's schemas.

// checkNoTrashedCopy precedes the creation of the topic. The caller holds j.writing.
func (j *Journal) checkNoTrashedCopy(ctx context.Context) error {
	if time.Since(j.sawTrashedCopy) > trashCheckInterval {
		found, err := j.hasTrashedCopy(ctx)
		if err != nil || !found {
			return err
		}
		j.sawTrashedCopy = time.Now()
	}
	return refusal.NotPermitted.Errorf("The registry is read-only: its migrated topic %s is in the trash. After cpnode migrate revert, "+
		"use the old registry. Otherwise run cpnode topic undelete, or cpnode topic delete --now to begin without its schemas", Topic)
}

func (j *Journal) hasTrashedCopy(ctx context.Context) (bool, error) {
	all, err := j.listIncarnations(ctx)
	isTrashedCopy := func(t ops.TopicInfo) bool { return t.Origin == store.OriginCopy.String() && t.PurgeAt > 0 }
	return slices.ContainsFunc(all, isTrashedCopy), err
}
