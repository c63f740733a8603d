package convert

import (
	"context"
	"errors"
	"slices"

	"github.com/cpnode/cpnode/internal/topicname"
	"github.com/cpnode/cpnode/ops"
)

var errSchemasInTrash = errors.New("it may be in the topic " + topicname.Schemas + ", which is in the trash: " +
	"run cpnode topic undelete, or cpnode topic delete --now to go on without its schemas")

// checkTrash returns errSchemasInTrash while the cluster's registry may get schemas back. A row is never converted again, so an
// unknown id is then no reason to store it undecoded.
func (r *Registry) checkTrash(ctx context.Context) error {
	if r.own == nil {
		return nil
	}
	canReturn := func(t ops.TopicInfo) bool { return t.TopicName == topicname.Schemas && t.PurgeAt != 0 }
	request := &ops.ListTopicsRequest{Limit: 1000}
	for {
		page, err := r.own.ListTopics(ctx, request)
		switch {
		case err != nil:
			return err
		case slices.ContainsFunc(page.Topics, canReturn):
			return errSchemasInTrash
		case page.Next == "":
			return nil
		}
		request.After = page.Next
	}
}
