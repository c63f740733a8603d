package pruner

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// groupTimeout bounds the time for one group, so that a slow subscription pattern cannot block the cycle.
const groupTimeout = 10 * time.Second

// unsubscribedExpiry is one cycle of expiring the offsets of topics to which no member of their group subscribes any
// more. The state machine cannot decide that itself, because it stores subscriptions as opaque bytes.
type unsubscribedExpiry struct {
	plane           ExpireOffsetsControlPlane
	committedBefore int64                    // only offsets committed before this time, in Unix ms, expire
	after           string                   // the last group that was examined
	names           map[store.TopicID]string // nil until they are needed
}

// expirePage is an expireStep that handles the next page of groups. It skips empty groups, which ExpireOffsets covers,
// and groups that are too large or too slow to read.
func (u *unsubscribedExpiry) expirePage(ctx context.Context) (removed int64, more bool, err error) {
	if u.committedBefore <= 0 {
		return 0, false, nil
	}
	page, err := u.plane.ListGroups(ctx, &ops.ListGroupsRequest{After: u.after, BrokerID: -1, Limit: 1000}, api.Stale())
	if err != nil {
		return 0, false, err
	}
	for _, g := range page.Groups {
		u.after = g.GroupID
		if g.Members == 0 {
			continue
		}
		n, err := u.expireGroup(ctx, g.GroupID)
		removed += n
		if err != nil && !ops.HasCode(err, ops.RequestTooLarge) && !errors.Is(err, context.DeadlineExceeded) {
			return removed, false, err
		}
	}
	return removed, page.More, nil
}

// expireGroup deletes one group's old offsets of topics to which it does not subscribe, and returns how many it
// deleted.
func (u *unsubscribedExpiry) expireGroup(ctx context.Context, id string) (removed int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, groupTimeout)
	defer cancel()
	old, err := u.oldOffsets(ctx, id)
	if err != nil || len(old) == 0 {
		return 0, err
	}
	s, err := group.ReadSubscription(ctx, u.plane, id)
	if err != nil || s == nil {
		return 0, err
	}
	var expired []ops.LogRef
	for _, topic := range slices.Sorted(maps.Keys(old)) {
		subscribed, err := s.Has(ctx, topic)
		if err != nil {
			return 0, err
		}
		if !subscribed {
			expired = append(expired, old[topic]...)
		}
	}
	// A member may subscribe to one of these topics at any moment. Each request therefore carries the epoch, generation
	// and sequence at which the subscription was read, and is rejected if the group has been written since.
	for some := range slices.Chunk(expired, u.plane.Settings().Limits.Items) {
		response, err := u.plane.DeleteOffsets(ctx, &ops.DeleteOffsetsRequest{GroupID: id, GroupEpoch: s.GroupEpoch, Partitions: some,
			CommittedBefore: u.committedBefore, Generation: s.Generation, Sequence: s.Sequence})
		if err != nil || response.Error != ops.None { // the group has changed: the next cycle looks again
			return removed, err
		}
		removed += int64(len(some))
	}
	return removed, nil
}

// oldOffsets returns the partitions that the group has not committed within the retention, by the name of their topic.
func (u *unsubscribedExpiry) oldOffsets(ctx context.Context, id string) (map[string][]ops.LogRef, error) {
	committed, err := u.plane.GetOffsets(ctx, &ops.GetOffsetsRequest{Groups: []ops.GroupPartitions{{GroupID: id}}}, api.Stale())
	if err != nil {
		return nil, err
	}
	offsets := slices.DeleteFunc(committed.Groups[0].Offsets, func(o ops.GroupOffset) bool { return o.CommittedAt >= u.committedBefore })
	if len(offsets) > 0 && u.names == nil {
		if u.names, err = u.topicNames(ctx); err != nil {
			return nil, err
		}
	}
	old := map[string][]ops.LogRef{}
	for _, o := range offsets {
		if name, ok := u.names[o.TopicID]; ok {
			old[name] = append(old[name], ops.LogRef{TopicID: o.TopicID, Partition: o.Partition})
		}
	}
	return old, nil
}

// topicNames returns the names of the live topics by id. It omits topics in the trash, which may be restored under
// another name.
func (u *unsubscribedExpiry) topicNames(ctx context.Context) (map[store.TopicID]string, error) {
	names := map[store.TopicID]string{}
	for request := new(ops.ListTopicsRequest); ; {
		page, err := u.plane.ListTopics(ctx, request)
		if err != nil {
			return nil, err
		}
		for i := range page.Topics {
			if t := &page.Topics[i]; t.DeletedAt < 0 {
				names[t.TopicID] = t.TopicName
			}
		}
		request.After = page.Next
		if page.Next == "" {
			return names, nil
		}
	}
}
