package group

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

// seen is one group in an administrator's request.
type seen struct {
	code  int16
	epoch int64
	// sure says that the group exists. Asking for a group's coordinator makes a row for it. So
	// a row without members may be a mere name; then the group exists if it has offsets.
	sure      bool
	described kmsg.DescribeGroupsResponseGroup
}

// see calls look with each group, under the lock, and collects its answers. look may answer
// later.
func (c *Coordinator) see(ctx context.Context, ids []string, look func(g *group, tell func(seen))) []seen {
	answers := make([]chan seen, len(ids))
	for i, id := range ids {
		answers[i] = make(chan seen, 1)
		c.enter(id, func(g *group, code int16) {
			if code != 0 {
				answers[i] <- seen{code: code}
				return
			}
			look(g, func(s seen) {
				s.epoch, s.sure = g.epoch, g.kept
				answers[i] <- s
			})
		})
	}
	all := make([]seen, len(ids))
	for i := range ids {
		all[i] = await(ctx, answers[i], func(code int16) seen { return seen{code: code} })
	}
	c.deleted(ctx, ids, all)
	c.missing(ctx, ids, all)
	return all
}

// deleted answers GROUP_ID_NOT_FOUND for groups without a row. Nobody coordinates those, and a
// client that has just deleted a group asks its old coordinator again.
func (c *Coordinator) deleted(ctx context.Context, ids []string, all []seen) {
	var at []int
	request := &ops.DescribeGroupsRequest{}
	for i := range all {
		if all[i].code == kerr.NotCoordinator.Code && c.current() != nil {
			at, request.GroupIDs = append(at, i), append(request.GroupIDs, ids[i])
		}
	}
	if len(at) == 0 {
		return
	}
	answer, err := c.plane.DescribeGroups(ctx, request)
	if err != nil {
		return // the client looks for the coordinator, and asks again
	}
	for n, i := range at {
		if answer.Groups[n].Error == ops.GroupIDNotFound {
			all[i].code = kerr.GroupIDNotFound.Code
		}
	}
}

// missing answers GROUP_ID_NOT_FOUND for groups that are mere names.
func (c *Coordinator) missing(ctx context.Context, ids []string, all []seen) {
	var unsure []string
	for i := range all {
		if all[i].code == 0 && !all[i].sure {
			unsure = append(unsure, ids[i])
		}
	}
	have, err := c.withOffsets(ctx, unsure)
	for i := range all {
		switch {
		case all[i].code != 0 || all[i].sure:
		case err != nil:
			all[i].code = kerr.CoordinatorNotAvailable.Code
		case !have[ids[i]]:
			all[i].code = kerr.GroupIDNotFound.Code
		}
	}
}

// withOffsets are those of some groups that have committed anything.
func (c *Coordinator) withOffsets(ctx context.Context, ids []string) (map[string]bool, error) {
	have := map[string]bool{}
	for chunk := range slices.Chunk(ids, 10) { // their offsets must fit into an answer
		request := &ops.GetOffsetsRequest{}
		for _, id := range chunk {
			request.Groups = append(request.Groups, ops.GroupPartitions{GroupID: id})
		}
		answer, err := c.plane.GetOffsets(ctx, request)
		if err != nil {
			c.config.Logger.Warn("kafka: it is not known for now which consumer groups exist", "error", err)
			return nil, err
		}
		for _, g := range answer.Groups {
			have[g.GroupID] = len(g.Offsets) > 0
		}
	}
	return have, nil
}

// Describe answers a DescribeGroups.
func (c *Coordinator) Describe(ctx context.Context, r *kmsg.DescribeGroupsRequest) *kmsg.DescribeGroupsResponse {
	a := kmsg.NewPtrDescribeGroupsResponse()
	for i, s := range c.see(ctx, r.Groups, func(g *group, tell func(seen)) { tell(seen{described: g.describe()}) }) {
		d := s.described
		if s.code != 0 {
			d = kmsg.NewDescribeGroupsResponseGroup()
			d.ErrorCode = s.code
		}
		d.Group = r.Groups[i]
		if s.code == kerr.GroupIDNotFound.Code {
			d.State = "Dead"
			if r.Version < 6 {
				d.ErrorCode = 0
			} else {
				d.ErrorMessage = new("Group " + d.Group + " not found.")
			}
		}
		a.Groups = append(a.Groups, d)
	}
	return a
}

// describe is the group as administrators see it. It tells what members said only while the
// protocol is settled, and their assignments only once they are stored.
func (g *group) describe() kmsg.DescribeGroupsResponseGroup {
	d := kmsg.NewDescribeGroupsResponseGroup()
	d.State, d.ProtocolType = string(g.phase), g.protocolType
	if g.phase == stable {
		d.Protocol = g.protocol
	}
	for _, m := range g.sorted() {
		each := kmsg.DescribeGroupsResponseGroupMember{MemberID: m.id, InstanceID: m.instance, ClientID: m.client.ID, ClientHost: m.client.Host}
		if g.phase == stable {
			each.ProtocolMetadata = m.metadata(g.protocol)
		}
		if g.phase != completing || !g.assigned {
			each.MemberAssignment = m.assignment
		}
		d.Members = append(d.Members, each)
	}
	return d
}

// List answers a ListGroups: the groups that this broker coordinates, and those whose
// coordinator is not alive. Clients ask all brokers and count each group once. A group that
// nobody uses gets no new coordinator, so without this none would list it.
func (c *Coordinator) List(ctx context.Context, r *kmsg.ListGroupsRequest, alive func(brokerID int32, brokerEpoch int64) bool) *kmsg.ListGroupsResponse {
	a, t := kmsg.NewPtrListGroupsResponse(), c.current()
	if t == nil {
		a.ErrorCode = kerr.CoordinatorNotAvailable.Code
		return a
	}
	if !allows(r.TypesFilter, "classic") {
		return a
	}
	err := c.eachPage(ctx, func(page []ops.GroupInfo) (err error) {
		ours := slices.DeleteFunc(page, func(g ops.GroupInfo) bool { return g.BrokerID != t.brokerID && alive(g.BrokerID, g.BrokerEpoch) })
		a.Groups, err = t.list(ctx, a.Groups, ours, r.StatesFilter)
		return err
	})
	if err != nil {
		c.config.Logger.Warn("kafka: consumer groups cannot be listed for now", "error", err)
		a.ErrorCode, a.Groups = kerr.CoordinatorNotAvailable.Code, nil
	}
	return a
}

// allows says whether a filter lets a value pass. An empty one lets all pass.
func allows(filter []string, value string) bool {
	return len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(strings.TrimSpace(f), value) })
}

// list appends the groups of a page that exist and are in one of the states.
func (t *term) list(ctx context.Context, to []kmsg.ListGroupsResponseGroup, page []ops.GroupInfo, states []string) ([]kmsg.ListGroupsResponseGroup, error) {
	phases, unsure := make([]phase, len(page)), []string(nil)
	t.mu.Lock()
	for i := range page {
		row := &page[i]
		g := t.groups[row.GroupID]
		switch {
		case g != nil && g.loaded:
			phases[i] = g.phase
		case row.Members > 0:
			phases[i] = stable
		default:
			phases[i] = empty
		}
		if phases[i] == empty && row.ProtocolType == "" && (g == nil || !g.kept) {
			unsure = append(unsure, row.GroupID)
		}
	}
	t.mu.Unlock()
	have, err := t.withOffsets(ctx, unsure)
	if err != nil {
		return nil, err
	}
	for i, row := range page {
		if exists, asked := have[row.GroupID]; asked && !exists || !allows(states, string(phases[i])) {
			continue
		}
		to = append(to, kmsg.ListGroupsResponseGroup{Group: row.GroupID, ProtocolType: row.ProtocolType, GroupState: string(phases[i]), GroupType: "classic"})
	}
	return to, nil
}

// Delete answers a DeleteGroups: groups without members are forgotten with their offsets.
func (c *Coordinator) Delete(ctx context.Context, r *kmsg.DeleteGroupsRequest) *kmsg.DeleteGroupsResponse {
	all := c.see(ctx, r.Groups, func(g *group, tell func(seen)) {
		switch {
		case g.phase != empty:
			tell(seen{code: kerr.NonEmptyGroup.Code})
		case g.storing.running || g.storing.failed: // the control plane must know that it is empty
			g.store(func(code int16) { tell(seen{code: code}) })
		default:
			tell(seen{})
		}
	})
	request, which := &ops.DeleteGroupsRequest{}, []int(nil)
	for i, s := range all {
		if s.code == 0 {
			request.Groups, which = append(request.Groups, ops.DeleteGroup{GroupID: r.Groups[i], GroupEpoch: s.epoch}), append(which, i)
		}
	}
	if len(which) > 0 {
		answer, err := c.plane.DeleteGroups(ctx, request)
		for n, i := range which {
			if err != nil {
				all[i].code = c.notDone("delete consumer groups", err)
				continue
			}
			all[i].code = groupErrors[answer.Errors[n]]
			c.forget(r.Groups[i], all[i])
		}
	}
	a := kmsg.NewPtrDeleteGroupsResponse()
	for i, s := range all {
		a.Groups = append(a.Groups, kmsg.DeleteGroupsResponseGroup{Group: r.Groups[i], ErrorCode: s.code})
	}
	return a
}

// groupErrors are what clients are told of a group.
var groupErrors = map[ops.Code]int16{
	ops.None: 0, ops.NotCoordinator: kerr.NotCoordinator.Code, ops.GroupIDNotFound: kerr.GroupIDNotFound.Code, ops.NonEmptyGroup: kerr.NonEmptyGroup.Code,
}

// notDone is what clients are told when an administrator's write got no answer.
func (c *Coordinator) notDone(what string, err error) int16 {
	c.config.Logger.Warn("kafka: an administrator's request was not carried out, or nobody knows", "request", what, "error", err)
	if k := kindOf(err); k != unknown {
		return told(k)
	}
	return kerr.RequestTimedOut.Code
}

// forget drops a group that is deleted, or that another broker coordinates. Members that have
// joined it meanwhile look for its coordinator again.
func (c *Coordinator) forget(id string, s seen) {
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

// Offset names what a group has committed for one partition.
type Offset struct {
	Topic string // by the name that members subscribe to
	ops.LogRef
}

// DeleteOffsets forgets offsets of a group, but not those of topics that its members read. It
// returns one code for the whole request, or else one for each offset.
func (c *Coordinator) DeleteOffsets(ctx context.Context, id string, offsets []Offset) (code int16, each []int16) {
	each = make([]int16, len(offsets))
	request := &ops.DeleteOffsetsRequest{GroupID: id}
	s := c.see(ctx, []string{id}, func(g *group, tell func(seen)) {
		if g.phase != empty && g.protocolType != consumerProtocol {
			tell(seen{code: kerr.NonEmptyGroup.Code})
			return
		}
		topics, known := g.topics()
		for i, o := range offsets {
			if !known || topics[o.Topic] {
				each[i] = kerr.GroupSubscribedToTopic.Code
			} else {
				request.Partitions = append(request.Partitions, o.LogRef)
			}
		}
		tell(seen{})
	})[0]
	if s.code != 0 {
		return s.code, make([]int16, len(offsets)) // when ctx has ended, the other may be written to
	}
	if len(request.Partitions) == 0 {
		return 0, each
	}
	request.GroupEpoch = s.epoch
	answer, err := c.plane.DeleteOffsets(ctx, request)
	if err != nil {
		return c.notDone("delete offsets of a consumer group", err), each
	}
	if s.code = groupErrors[answer.Error]; s.code != 0 {
		c.forget(id, s)
	}
	return s.code, each
}

// consumerProtocol is the type of groups whose members say which topics they read.
const consumerProtocol = "consumer"

// topics are those that members read; known is false when one of them cannot be understood.
func (g *group) topics() (topics map[string]bool, known bool) {
	topics = map[string]bool{}
	for _, m := range g.members {
		var says kmsg.ConsumerMemberMetadata
		if err := says.ReadFrom(m.metadata(g.protocol)); err != nil {
			return nil, false
		}
		for _, topic := range says.Topics {
			topics[topic] = true
		}
	}
	return topics, true
}
