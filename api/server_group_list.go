package api

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// GroupListing asks for the next groups that the caller sees, in the order of their ids.
type GroupListing struct {
	After string `json:"after"`
	// SumByTopic replaces the lags of a topic's partitions with one row, which has the sum of their records and their highest time lag.
	SumByTopic bool `json:"sum_by_topic"`
}

// ListedGroups is a page of the groups that a user sees, in the order of their ids. Like the types of package console, it may change
// with any release.
type ListedGroups struct {
	Groups []ListedGroup `json:"groups"`
	More   bool          `json:"more"`
}

// ListedGroup is a group with its lag in the topics that the user sees.
type ListedGroup struct {
	ID string `json:"id"`
	*console.Group
	Lags []survey.PartitionLag `json:"lags"`
	// LagsOmitted is true if the group has too many partitions for a list. get-group-lag returns them in pages.
	LagsOmitted bool `json:"lags_omitted,omitzero"`
}

const (
	// groupIDRows is the size of a page of group ids, which every node's limits allow.
	groupIDRows = 100
	// listedGroupRows ends a page of ListedGroups. Each group, member and partition is one row.
	listedGroupRows = 5000
)

// eachVisibleGroup calls do with the id of each group after a given one that the user may see, until do returns false or an error.
func (s *Server) eachVisibleGroup(ctx context.Context, v visibility, after string, do func(id string) (bool, error)) error {
	for {
		page, err := s.embedded.ListGroups(ctx, &ops.ListGroupsRequest{After: after, BrokerID: -1, Limit: groupIDRows}, Stale())
		if err != nil {
			return err
		}
		for _, g := range page.Groups {
			after = g.GroupID
			if !v.shows(ops.ResourceGroup, g.GroupID) {
				continue
			}
			if more, err := do(g.GroupID); err != nil || !more {
				return err
			}
		}
		if !page.More {
			return nil
		}
	}
}

// groupIDs lists the groups that the user may see. It reads on until it has one beyond the page, so that not even More reveals a
// hidden group.
func (s *Server) groupIDs(ctx context.Context, identity *access.Identity, r *console.GroupIDsRequest) (any, error) {
	page := &console.GroupIDs{IDs: []string{}}
	return page, s.eachVisibleGroup(ctx, s.embedded.visibilityOf(identity), r.After, func(id string) (bool, error) {
		page.More = len(page.IDs) == groupIDRows
		if !page.More {
			page.IDs = append(page.IDs, id)
		}
		return !page.More, nil
	})
}

// listGroups is groupIDs with the members and the lag of each group.
func (s *Server) listGroups(ctx context.Context, identity *access.Identity, r *GroupListing) (any, error) {
	v := s.embedded.visibilityOf(identity)
	page := &ListedGroups{Groups: []ListedGroup{}}
	rows := 0
	return page, s.eachVisibleGroup(ctx, v, r.After, func(id string) (bool, error) {
		if rows >= listedGroupRows {
			page.More = true
			return false, nil
		}
		g, err := s.visibleGroup(v, &console.GroupRequest{GroupID: id, AllMembers: true})
		if err != nil || g.State == "" { // the group was just deleted
			return true, err
		}
		listed := ListedGroup{ID: id, Group: g}
		err = s.addVisibleLags(ctx, v, &listed)
		rows += 1 + len(g.Members) + len(listed.Lags)
		if r.SumByTopic {
			listed.Lags = sumByTopic(listed.Lags)
		}
		page.Groups = append(page.Groups, listed)
		return true, err
	})
}

// addVisibleLags reads the lag of a group. Only visible partitions count towards LagsOmitted, which would otherwise reveal hidden ones.
func (s *Server) addVisibleLags(ctx context.Context, v visibility, listed *ListedGroup) error {
	add := func(p survey.PartitionLag) {
		if !p.IsTrashed() {
			listed.Lags = append(listed.Lags, p)
		}
	}
	for next := new(store.LogKey); next != nil; {
		from := *next
		next = nil
		_, err := s.embedded.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale}, func(tx *store.ReadTx) error {
			g, exists, err := tx.Group(listed.ID)
			if exists {
				next, err = s.embedded.surveyor.Lags(tx, listed.ID, &g, from, new(survey.MaxRows), time.Now().UnixMilli(), add)
			}
			return err
		})
		if err != nil {
			return err
		}
		listed.Lags = slices.DeleteFunc(listed.Lags, func(p survey.PartitionLag) bool { return v.hidesTopic(p.TopicName) })
		if len(listed.Lags) > survey.MaxRows {
			listed.Lags = nil
			listed.LagsOmitted = true
			return nil
		}
	}
	return nil
}

// sumByTopic needs the partitions of a topic to be adjacent.
func sumByTopic(partitions []survey.PartitionLag) (topics []survey.PartitionLag) {
	for _, p := range partitions {
		if len(topics) == 0 || topics[len(topics)-1].TopicName != p.TopicName {
			topics = append(topics, survey.PartitionLag{TopicName: p.TopicName})
		}
		sum := &topics[len(topics)-1]
		sum.LagRecords += p.LagRecords
		sum.LagMs = max(sum.LagMs, p.LagMs)
	}
	return topics
}
