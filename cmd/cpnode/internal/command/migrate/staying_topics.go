package migrate

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// An application that returns to the source gets no new records of the topics that stay here, and no error either.

// checkGroupCanLeave rejects a group that reads a topic whose migration is finished. A topic that was created here may have been
// only a trial, so that is a warning.
func checkGroupCanLeave(ctx context.Context, s *connection.Session, group string) error {
	finished, native, err := stayingTopics(ctx, s, group)
	if err != nil {
		return err
	}
	if len(finished) > 0 {
		return fmt.Errorf("group %s cannot move back, because it also reads %s, whose migration is finished; if the group no "+
			"longer reads them, delete those offsets with Kafka's tools", safetext.Name(group), output.FirstNames(finished))
	}
	warnOfStayingTopics(s, group, native)
	return nil
}

// warnOfGroupsThatCannotLeave precedes the revert of topics. It returns the groups that also read a topic whose migration is finished.
func warnOfGroupsThatCannotLeave(ctx context.Context, s *connection.Session, topics []string) (stranded []string) {
	err := eachMovedGroup(ctx, s, topics, func(group string) error {
		finished, native, err := stayingTopics(ctx, s, group)
		warnOfStayingTopics(s, group, slices.Concat(finished, native))
		if len(finished) > 0 {
			stranded = append(stranded, safetext.Name(group))
		}
		return err
	})
	if err != nil {
		output.Warn(s.Cmd, "cannot determine whether groups also read topics that stay here: "+output.Printable(err.Error()))
	}
	return stranded
}

// eachMovedGroup visits the groups that have read one of the topics here. The migration's status cannot tell: it lists only the
// groups that the source has.
func eachMovedGroup(ctx context.Context, s *connection.Session, topics []string, visit func(group string) error) error {
	found, err := s.FindTopics(ctx, &ops.FindTopicsRequest{TopicNames: topics})
	if err != nil || len(found.Topics) == 0 {
		return err
	}
	var ids []store.TopicID
	for _, t := range found.Topics {
		ids = append(ids, t.TopicID)
	}
	hasMoved := func(o ops.MigratedOffset) bool { return !o.Follows }
	list := &ops.ListGroupsRequest{BrokerID: -1, Limit: 1000}
	for {
		page, err := s.ListGroups(ctx, list)
		if err != nil {
			return err
		}
		for _, g := range page.Groups {
			list.After = g.GroupID
			request := &ops.GetOffsetsRequest{Groups: []ops.GroupPartitions{{GroupID: g.GroupID, TopicIDs: ids}}, Migrated: true}
			offsets, err := s.GetOffsets(ctx, request)
			if err == nil && slices.ContainsFunc(offsets.Groups[0].Migrated.Offsets, hasMoved) {
				err = visit(g.GroupID)
			}
			if err != nil {
				return err
			}
		}
		if !page.More {
			return nil
		}
	}
}

func warnOfStayingTopics(s *connection.Session, group string, topics []string) {
	if len(topics) > 0 {
		output.Warn(s.Cmd, fmt.Sprintf("group %s also reads %s, whose new records it will not get at the source",
			safetext.Name(group), output.FirstNames(topics)))
	}
}

// stayingTopics returns the group's topics that have no way back: those whose migration is finished, and those created here.
func stayingTopics(ctx context.Context, s *connection.Session, group string) (finished, native []string, _ error) {
	ids, err := topicsOfGroup(ctx, s, group)
	if err != nil {
		return nil, nil, err
	}
	found, err := s.FindTopics(ctx, &ops.FindTopicsRequest{TopicIDs: ids})
	if err != nil {
		return nil, nil, err
	}
	for _, t := range found.Topics {
		switch {
		case t.Migration.Active():
		case t.Origin == store.OriginCopy.String():
			finished = append(finished, t.TopicName)
		default:
			native = append(native, t.TopicName)
		}
	}
	slices.Sort(finished)
	slices.Sort(native)
	return finished, native, nil
}

// topicsOfGroup returns those in which a consumer group has committed, or a share group has a start offset.
func topicsOfGroup(ctx context.Context, s *connection.Session, group string) ([]store.TopicID, error) {
	committed, err := s.GetOffsets(ctx, &ops.GetOffsetsRequest{Groups: []ops.GroupPartitions{{GroupID: group}}})
	if err != nil {
		return nil, err
	}
	ids := map[store.TopicID]bool{}
	for _, o := range committed.Groups[0].Offsets {
		ids[o.TopicID] = true
	}
	request := &ops.ListSharePartitionsRequest{GroupID: group, Limit: 1000}
	for {
		page, err := s.ListSharePartitions(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, p := range page.Partitions {
			ids[p.TopicID] = true
		}
		if page.Next == "" {
			return slices.Collect(maps.Keys(ids)), nil
		}
		request.After = page.Next
	}
}
