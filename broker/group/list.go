package group

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// List responds to a ListGroups with the groups that this broker coordinates, and the groups whose coordinator is not alive. Every broker
// that calls List returns the latter groups. With ListWhere, brokers can divide those groups among themselves.
func (c *Coordinator) List(
	ctx context.Context, r *kmsg.ListGroupsRequest, alive func(brokerID int32, brokerEpoch int64) bool,
) *kmsg.ListGroupsResponse {
	t := c.current()
	return c.ListWhere(ctx, r, func(g *ops.GroupInfo) bool {
		return (t != nil && g.BrokerID == t.brokerID) || !alive(g.BrokerID, g.BrokerEpoch)
	})
}

// ListWhere responds to a ListGroups with the groups for which selects returns true. A group that is not in memory is listed as Stable or
// Empty, according to its stored row.
func (c *Coordinator) ListWhere(
	ctx context.Context, r *kmsg.ListGroupsRequest, selects func(*ops.GroupInfo) bool,
) *kmsg.ListGroupsResponse {
	a := kmsg.NewPtrListGroupsResponse()
	t := c.current()
	if t == nil {
		a.ErrorCode = kerr.CoordinatorNotAvailable.Code
		return a
	}
	states := slices.DeleteFunc([]phase{empty, preparing, completing, assigning, reconciling, notReady, stable}, func(p phase) bool {
		return !allows(r.StatesFilter, string(p))
	})
	types := slices.DeleteFunc([]string{classicType, ops.ConsumerGroupType, ops.ShareGroupType, ops.StreamsGroupType},
		func(name string) bool { return !allows(r.TypesFilter, name) })
	err := c.eachPage(ctx, func(page []ops.GroupInfo) (err error) {
		ours := slices.DeleteFunc(page, func(g ops.GroupInfo) bool { return !selects(&g) })
		a.Groups, err = t.list(ctx, a.Groups, ours, states, types)
		return err
	})
	if err != nil {
		c.config.Logger.Warn("kafka: cannot list consumer groups", "error", err)
		a.ErrorCode = kerr.CoordinatorNotAvailable.Code
		a.Groups = nil
	}
	return a
}

// classicType is Kafka's name for the type of groups whose members assign the partitions.
const classicType = "classic"

// allows reports whether a value passes a filter. Every value passes an empty filter.
func allows(filter []string, value string) bool {
	return len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(strings.TrimSpace(f), value) })
}

// list appends the groups of a page that exist and have one of the given states and types. For a group in memory, the current state and
// type take precedence over the row.
func (t *term) list(
	ctx context.Context, to []kmsg.ListGroupsResponseGroup, page []ops.GroupInfo, states []phase, types []string,
) ([]kmsg.ListGroupsResponseGroup, error) {
	phases := make([]phase, len(page))
	var unsure []string
	t.mu.Lock()
	for i := range page {
		row := &page[i]
		g := t.groups[row.GroupID]
		switch {
		case g != nil && g.consumer != nil:
			phases[i] = g.consumer.reportedState()
			row.Type = g.consumer.kind()
			row.ProtocolType = g.protocolType
		case g != nil && g.loaded:
			phases[i] = g.phase
			row.Type = ""
		case row.Members > 0:
			phases[i] = stable
		default:
			phases[i] = empty
		}
		// A group that has never had members exists only if it has committed offsets.
		if phases[i] == empty && row.ProtocolType == "" && (g == nil || !g.exists()) {
			unsure = append(unsure, row.GroupID)
		}
	}
	t.mu.Unlock()
	have, err := t.withOffsets(ctx, unsure)
	if err != nil {
		return nil, err
	}
	for i, row := range page {
		kind := cmp.Or(row.Type, classicType)
		if exists, asked := have[row.GroupID]; (asked && !exists) || !slices.Contains(states, phases[i]) || !slices.Contains(types, kind) {
			continue
		}
		to = append(to, kmsg.ListGroupsResponseGroup{
			Group: row.GroupID, ProtocolType: row.ProtocolType, GroupState: string(phases[i]), GroupType: kind,
		})
	}
	return to, nil
}
