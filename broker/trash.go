package broker

import (
	"context"
	"errors"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// Trash is the optional part of a ControlPlane with which deleted topics can be undeleted.
type Trash interface {
	TrashTopics(context.Context, *ops.TrashTopicsRequest, ...api.Option) (*ops.TrashTopicsResponse, error)
}

// discard moves a topic to the trash, or deletes it permanently if the cluster has no trash yet.
func (b *Broker) discard(ctx context.Context, id store.TopicID, done *api.Info) error {
	ids := []store.TopicID{id}
	_, err := b.plane.TrashTopics(ctx, &ops.TrashTopicsRequest{TopicIDs: ids}, api.Observe(done))
	if errors.Is(err, &ops.Error{Code: ops.UnsupportedFeatureLevel}) {
		_, err = b.plane.DeleteTopics(ctx, &ops.DeleteTopicsRequest{TopicIDs: ids}, api.Observe(done))
	}
	return err
}
