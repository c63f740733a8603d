package share

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/group"
	"github.com/cpnode/cpnode/internal/base/longlock"
	"github.com/cpnode/cpnode/ops"
)

const (
	// rosterTimeout bounds one refresh. The next one goes on with the groups that are missing.
	rosterTimeout = time.Second
	// A roster is used for rosterIdleFactor times as long as it took to read, which bounds its cost, but within these ages.
	minRosterAge, maxRosterAge = 100 * time.Millisecond, 3 * time.Second
	rosterIdleFactor           = 10
	// maxMembersAge is when the members of a group are read again although its row is the same: an address may have changed.
	maxMembersAge = time.Minute
)

// roster caches the members of all share groups of the cluster. It reads only when somebody asks, and then only the groups
// that have changed.
type roster struct {
	known atomic.Pointer[members]
	// mu is held during a refresh, so that concurrent callers share one. Reading known needs no lock.
	mu longlock.Mutex
}

// members is one state of a roster. It is never changed.
type members struct {
	expires    time.Time
	groups     map[string]*groupMembers
	byClientID map[string][]enrolment
}

// groupMembers are the members of one group, with the row that it had before they were read.
type groupMembers struct {
	row    ops.GroupInfo
	readAt time.Time
	byID   map[string]*group.ShareMember
}

// enrolment is a member with its group.
type enrolment struct {
	groupID string
	*group.ShareMember
}

func (s *members) has(groupID, memberID string) bool {
	g := s.groups[groupID]
	return g != nil && g.byID[memberID] != nil
}

// members returns the members of all share groups. While the control plane does not respond, it returns what it read last.
func (h *Holder) members(ctx context.Context) *members {
	if known := h.roster.known.Load(); time.Now().Before(known.expires) {
		return known
	}
	h.roster.mu.Lock()
	defer h.roster.mu.Unlock()
	known := h.roster.known.Load()
	began := time.Now()
	if began.Before(known.expires) {
		return known
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rosterTimeout) // others wait for it too
	defer cancel()
	known = indexMembers(h.readGroups(ctx, known.groups))
	known.expires = time.Now().Add(min(max(minRosterAge, rosterIdleFactor*time.Since(began)), maxRosterAge))
	h.roster.known.Store(known)
	return known
}

// readGroups keeps the members of a group that has not changed, or that cannot be read.
func (h *Holder) readGroups(ctx context.Context, before map[string]*groupMembers) map[string]*groupMembers {
	rows, err := h.occupiedGroups(ctx)
	if err != nil {
		return before
	}
	groups := make(map[string]*groupMembers, len(rows))
	for _, row := range rows {
		known := before[row.GroupID]
		if known != nil {
			groups[row.GroupID] = known
		}
		if ctx.Err() != nil || (known != nil && known.row == row && time.Since(known.readAt) < maxMembersAge) {
			continue
		}
		listed, err := h.config.Members(ctx, row.GroupID)
		if err != nil {
			continue
		}
		g := &groupMembers{row, time.Now(), make(map[string]*group.ShareMember, len(listed))}
		for i := range listed {
			g.byID[listed[i].ID] = &listed[i]
		}
		groups[row.GroupID] = g
	}
	return groups
}

// occupiedGroups lists the share groups that have members.
func (h *Holder) occupiedGroups(ctx context.Context) ([]ops.GroupInfo, error) {
	const pageSize = 1000
	request := &ops.ListGroupsRequest{BrokerID: -1, Type: ops.ShareGroupType, Limit: int64(min(pageSize, h.config.Limits.Items))}
	var rows []ops.GroupInfo
	for {
		page, err := h.plane.ListGroups(ctx, request, api.Stale())
		if err != nil {
			return nil, err
		}
		for _, row := range page.Groups {
			if row.Members > 0 {
				rows = append(rows, row)
			}
			request.After = row.GroupID
		}
		if !page.More {
			return rows, nil
		}
	}
}

// indexMembers orders each client id's members by group, so that all brokers choose alike among them.
func indexMembers(groups map[string]*groupMembers) *members {
	s := &members{groups: groups, byClientID: map[string][]enrolment{}}
	for _, id := range slices.Sorted(maps.Keys(groups)) {
		for _, m := range groups[id].byID {
			s.byClientID[m.Client.ID] = append(s.byClientID[m.Client.ID], enrolment{id, m})
		}
	}
	return s
}
