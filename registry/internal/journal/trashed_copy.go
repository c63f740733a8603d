package journal

import (
	"context"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/registry/internal/refusal"
	"github.com/cpnode/cpnode/store"
)

// A revert moves the migrated topic to the trash, and the old registry takes over again. If a forgotten client made this one start
// a new topic, both would give out ids, and consumers would read that client's records with the other registry's schemas.

// topicLister is the part of a control plane that shows the trash.
type topicLister interface {
	ListTopics(context.Context, *ops.ListTopicsRequest, ...api.Option) (*ops.ListTopicsResponse, error)
}

var _, _ topicLister = (*api.Embedded)(nil), (*api.Remote)(nil)

// trashCheckInterval keeps a client that is refused in a loop from listing all topics each time.
const trashCheckInterval = time.Second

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
	plane, canList := j.config.Plane.(topicLister)
	if !canList {
		return false, nil
	}
	request := &ops.ListTopicsRequest{Limit: 1000}
	for {
		page, err := plane.ListTopics(ctx, request)
		if err != nil {
			return false, err
		}
		for _, t := range page.Topics {
			if t.TopicName == Topic && t.Origin == store.OriginCopy.String() && t.PurgeAt > 0 {
				return true, nil
			}
		}
		if page.Next == "" {
			return false, nil
		}
		request.After = page.Next
	}
}
