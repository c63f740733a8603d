package group

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/split"
	"github.com/cpnode/cpnode/ops"
)

// Delete responds to a DeleteGroups: groups without members are deleted with their offsets.
func (c *Coordinator) Delete(ctx context.Context, r *kmsg.DeleteGroupsRequest) *kmsg.DeleteGroupsResponse {
	all := c.visitExisting(ctx, r.Groups, (*group).whenStoredEmpty)
	var groups []ops.DeleteGroup
	var results []*adminResult
	for i := range all {
		if all[i].code == 0 {
			groups = append(groups, ops.DeleteGroup{GroupID: r.Groups[i], GroupEpoch: all[i].epoch})
			results = append(results, &all[i])
		}
	}
	done, err := split.Each(groups, c.limits.Items, func(first int, batch []ops.DeleteGroup) error {
		reply, err := c.plane.DeleteGroups(ctx, &ops.DeleteGroupsRequest{Groups: batch})
		for i := 0; err == nil && i < len(batch); i++ {
			results[first+i].code = groupErrors[reply.Errors[i]]
			// Drop the group from memory, unless the group turned out to have members.
			c.forget(batch[i].GroupID, *results[first+i])
		}
		return err
	})
	if err != nil {
		code := c.adminWriteFailed("delete consumer groups", err)
		for _, s := range results[done:] {
			s.code = code
		}
	}
	a := kmsg.NewPtrDeleteGroupsResponse()
	for i, s := range all {
		a.Groups = append(a.Groups, kmsg.DeleteGroupsResponseGroup{Group: r.Groups[i], ErrorCode: s.code})
	}
	return a
}

// whenStoredEmpty calls respond once the group is stored without members. If a write is in progress or the last write failed, the stored
// row may still count members, so the group is stored again first. A group with members gets NON_EMPTY_GROUP.
func (g *group) whenStoredEmpty(respond func(adminResult)) {
	switch {
	case g.phase != empty:
		respond(adminResult{code: kerr.NonEmptyGroup.Code})
	case g.writes.running || g.writes.failed:
		g.store(func(code int16) { respond(adminResult{code: code}) })
	default:
		respond(adminResult{})
	}
}

// groupErrors maps the control plane's group errors to Kafka error codes.
var groupErrors = map[ops.Code]int16{
	ops.None:            0,
	ops.NotCoordinator:  kerr.NotCoordinator.Code,
	ops.GroupIDNotFound: kerr.GroupIDNotFound.Code,
	ops.NonEmptyGroup:   kerr.NonEmptyGroup.Code,
}

// adminWriteFailed logs a failed write of an admin request, and returns the error code for the client.
func (c *Coordinator) adminWriteFailed(what string, err error) int16 {
	c.config.Logger.Warn("kafka: an admin request failed, or its outcome is unknown", "request", what, "error", err)
	return clientErrorCode(err)
}

// forget drops a group from memory after the group was deleted, or turned out to have another coordinator. Members that have joined
// meanwhile look up the coordinator again. s holds the error code of the control plane's response, and the coordinator epoch under which
// the request was made.
func (c *Coordinator) forget(id string, s adminResult) {
	t := c.current()
	if t == nil || s.code == kerr.NonEmptyGroup.Code {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if g := t.groups[id]; g != nil && g.loaded && g.epoch == s.epoch {
		g.drop(kerr.NotCoordinator.Code)
	}
}

// Offset identifies a group's committed offset for one partition.
type Offset struct {
	Topic string // the name by which members subscribe
	ops.LogRef
}

// DeleteOffsets deletes committed offsets of a group, except for topics that the members subscribe to. The result is either one error code
// for the whole request, or one code for each offset.
func (c *Coordinator) DeleteOffsets(ctx context.Context, id string, offsets []Offset) (code int16, each []int16) {
	each = make([]int16, len(offsets))
	if id == "" {
		return kerr.InvalidGroupID.Code, each
	}
	var patterns []*pattern
	s := c.visitExisting(ctx, []string{id}, func(g *group, respond func(adminResult)) {
		if g.isShare() {
			respond(adminResult{code: kerr.GroupIDNotFound.Code})
			return
		}
		// The members use another protocol type, such as Kafka Connect's, so the topics that they read are unknown.
		if g.phase != empty && g.protocolType != consumerProtocol && !g.isStreams() {
			respond(adminResult{code: kerr.NonEmptyGroup.Code})
			return
		}
		// Subscriptions by name are checked here, under the lock. Regular expressions are matched afterwards, in unmatched.
		named := g.named()
		for i, o := range offsets {
			if named(o.Topic) {
				each[i] = kerr.GroupSubscribedToTopic.Code
			}
		}
		if g.consumer != nil {
			patterns = slices.Collect(maps.Values(g.consumer.patterns))
		}
		respond(adminResult{})
	})[0]
	if s.code != 0 {
		return s.code, make([]int16, len(offsets)) // a new slice: after ctx has ended, the callback may still write to each
	}
	logs, err := unmatched(ctx, offsets, each, patterns)
	if err != nil {
		return kerr.CoordinatorNotAvailable.Code, each
	}
	_, err = split.Each(logs, c.limits.Items, func(_ int, batch []ops.LogRef) error {
		reply, err := c.plane.DeleteOffsets(ctx, &ops.DeleteOffsetsRequest{GroupID: id, GroupEpoch: s.epoch, Partitions: batch})
		if err == nil {
			s.code = cmp.Or(s.code, groupErrors[reply.Error])
		}
		return err
	})
	if err != nil {
		return c.adminWriteFailed("delete offsets of a consumer group", err), each
	}
	if s.code != 0 {
		// The group is gone, or has another coordinator, so drop the group from memory.
		c.forget(id, s)
	}
	return s.code, each
}

// unmatched sets GROUP_SUBSCRIBED_TO_TOPIC in codes for the topics that match one of the patterns, and returns the partitions that may be
// deleted. A regular expression can be slow, so unmatched runs outside the lock that all groups share.
func unmatched(ctx context.Context, offsets []Offset, codes []int16, patterns []*pattern) (logs []ops.LogRef, err error) {
	matched := map[string]bool{}
	for i, o := range offsets {
		if codes[i] != 0 {
			continue
		}
		if _, known := matched[o.Topic]; !known {
			if matched[o.Topic], err = matchesAny(ctx, patterns, o.Topic); err != nil {
				return nil, err
			}
		}
		if matched[o.Topic] {
			codes[i] = kerr.GroupSubscribedToTopic.Code
		} else {
			logs = append(logs, o.LogRef)
		}
	}
	return logs, nil
}

// consumerProtocol is the protocol type of consumers, whose metadata lists the topics that they subscribe to.
const consumerProtocol = "consumer"

// named returns a function that reports whether a member subscribes to a topic by name. A member whose metadata cannot be decoded is
// assumed to subscribe to every topic.
func (g *group) named() func(topic string) bool {
	if g.isStreams() {
		return g.consumer.streams.reads
	}
	topics := map[string]bool{}
	for _, m := range g.members {
		var metadata kmsg.ConsumerMemberMetadata
		if err := metadata.ReadFrom(m.metadata(g.protocol)); err != nil {
			return func(string) bool { return true }
		}
		for _, topic := range metadata.Topics {
			topics[topic] = true
		}
	}
	return func(topic string) bool { return topics[topic] || (g.consumer != nil && g.consumer.topics[topic] > 0) }
}
