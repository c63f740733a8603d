package convert

import (
	"context"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/internal/kafka/topicname"
	"github.com/cpnode/cpnode/ops"
)

// checkTrash returns an error while the topic of the cluster's built-in registry is in the trash, because the topic's schemas may still be
// restored. A record is converted only once, so an unknown schema id must not cause the record to be stored undecoded meanwhile.
func (r *Registry) checkTrash(ctx context.Context) error {
	if r.own == nil {
		return nil
	}
	canReturn := func(t ops.TopicInfo) bool { return t.TopicName == topicname.Schemas && t.PurgeAt != 0 }
	request := &ops.ListTopicsRequest{Limit: 1000}
	for {
		page, err := r.own.ListTopics(ctx, request)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(page.Topics, canReturn); i >= 0 { // print the id, because a live topic may have the same name
			return fmt.Errorf("it may be in the topic %s, which is in the trash: run cpnode topic undelete %[2]s, "+
				"or cpnode topic delete %[2]s --now to continue without its schemas", topicname.Schemas, page.Topics[i].TopicID)
		}
		if page.Next == "" {
			return nil
		}
		request.After = page.Next
	}
}
