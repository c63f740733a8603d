package journal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/internal/index"
	"github.com/cpnode/cpnode/store"
)

// trashCheckInterval keeps a client that is refused in a loop from listing all topics each time.
const trashCheckInterval = time.Second

var errTopicChanged = errors.New("the topic " + Topic + " has just been created or restored")

// trashCheck is what the trash held when a view had that index. Another topic gets another index.
type trashCheck struct {
	index   *index.Index
	at      time.Time
	trashed store.TopicID // zero for none
}

// isValidFor needs no expiry for an empty trash beside a live topic, because only the deletion of that topic can fill it.
func (c trashCheck) isValidFor(view *View) bool {
	isStable := c.trashed == store.TopicID{} && view.topic != store.TopicID{}
	if c.index != view.Index {
		return false
	}
	return isStable || time.Since(c.at) < trashCheckInterval
}

// CheckTrash returns an error while the registry may get back schemas that a view lacks.
func (j *Journal) CheckTrash(ctx context.Context, view *View) error {
	if err := j.checkingTrash.Acquire(ctx, 1); err != nil {
		return err
	}
	defer j.checkingTrash.Release(1)
	if !j.trash.isValidFor(view) {
		trashed, err := j.findTrashed(ctx, view)
		if err != nil {
			return err
		}
		j.trash = trashCheck{view.Index, time.Now(), trashed}
	}
	if j.trash.trashed == (store.TopicID{}) {
		return nil
	}
	return fmt.Errorf("the schema may be in the topic %s, which is in the trash: run cpnode topic undelete %[2]s, or cpnode topic "+
		"delete %[2]s --now to continue without its schemas", Topic, j.trash.trashed)
}

// findTrashed fails if the topic was restored after the view was read, since the trash is then empty and the view still lacks its schemas.
func (j *Journal) findTrashed(ctx context.Context, view *View) (store.TopicID, error) {
	all, err := j.listIncarnations(ctx)
	if err != nil {
		return store.TopicID{}, fmt.Errorf("cannot tell whether the topic %s is in the trash: %w", Topic, err)
	}
	if i := slices.IndexFunc(all, func(t ops.TopicInfo) bool { return t.PurgeAt > 0 }); i >= 0 {
		return all[i].TopicID, nil
	}
	if slices.ContainsFunc(all, func(t ops.TopicInfo) bool { return t.DeletedAt < 0 && t.TopicID != view.topic }) {
		return store.TopicID{}, errTopicChanged
	}
	return store.TopicID{}, nil
}

// listIncarnations returns the live and the deleted topics that have the name.
func (j *Journal) listIncarnations(ctx context.Context) (all []ops.TopicInfo, _ error) {
	request := &ops.ListTopicsRequest{Limit: 1000}
	for {
		page, err := j.config.Plane.ListTopics(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, t := range page.Topics {
			if t.TopicName == Topic {
				all = append(all, t)
			}
		}
		if page.Next == "" {
			return all, nil
		}
		request.After = page.Next
	}
}
