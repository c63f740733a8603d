package kafkaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/safetext"
)

// Unknown is an offset or a lag that cannot be told.
const Unknown = -1

// ErrNoGroup is a group that does not exist.
var ErrNoGroup = errors.New("does not exist")

// Group is a consumer group of either protocol, a share group or a streams group.
type Group struct {
	ID           string           `json:"group_id"`
	Type         string           `json:"type"` // classic, consumer, share or streams
	State        string           `json:"state"`
	ProtocolType string           `json:"protocol_type"`
	Assignor     string           `json:"assignor"`
	Coordinator  int32            `json:"coordinator"`
	LagRecords   int64            `json:"lag_records"` // the sum over its partitions
	LagMs        int64            `json:"lag_ms"`      // the maximum
	Members      []Member         `json:"members"`
	Partitions   []GroupPartition `json:"partitions"` // all of each topic in which it has an assignment or a commit

	operations []kadm.ACLOperation // what the user may do with the group; empty if the broker does not report it
}

// Member is a consumer in a group.
type Member struct {
	ID         string             `json:"member_id"`
	InstanceID string             `json:"instance_id"`
	ClientID   string             `json:"client_id"`
	Host       string             `json:"host"`
	Assignment map[string][]int32 `json:"assignment"`

	// These are for a member of a streams group. The threads of one instance have the same ProcessID.
	ProcessID    string `json:"process_id,omitzero"`
	ActiveTasks  Tasks  `json:"active_tasks,omitzero"`
	StandbyTasks Tasks  `json:"standby_tasks,omitzero"`
}

// GroupPartition is how far a group is in a partition. Without a commit, all its records count as lag.
type GroupPartition struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	Offset     int64  `json:"offset"`
	EndOffset  int64  `json:"end_offset"`
	LagRecords int64  `json:"lag_records"`
	LagMs      int64  `json:"lag_ms"`    // the Kafka protocol tells it only where there is no lag: see SetTimeLag
	MemberID   string `json:"member_id"` // of a share group, one of those that have it

	metadata string // of the commit
}

// Group describes one group.
func (c *Client) Group(ctx context.Context, id string) (*Group, error) {
	return c.groupFor(ctx, "describe", id)
}

// groupFor describes a group before something that needs a permission on it. A denial names that one, since it implies describe.
func (c *Client) groupFor(ctx context.Context, permission, id string) (*Group, error) {
	found, err := c.groups(ctx, id)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil, denialf("%s: requires the permission describe on the topics of group %s",
			kerr.TopicAuthorizationFailed.Message, safetext.Name(id))
	}
	return onlyGroup(permission, id, found, err)
}

// onlyGroup returns the result of describing one group, with an error for users if it is missing or denied.
func onlyGroup(permission, id string, found []*Group, err error) (*Group, error) {
	if err != nil || len(found) == 0 {
		return nil, cmp.Or(denied(err, permission, "", id), fmt.Errorf("group %s %w", safetext.Name(id), ErrNoGroup))
	}
	return found[0], nil
}

// groupsAtOnce bounds a request.
const groupsAtOnce = 200

// Groups describes those of the groups that exist. It leaves out a group of the consumer protocol with a topic that the
// user may not describe, for which the brokers refuse all of it.
func (c *Client) Groups(ctx context.Context, ids ...string) ([]*Group, error) {
	all, err := c.groups(ctx, ids...)
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return all, err
	}
	if len(ids) == 1 {
		return []*Group{}, nil
	}
	if all, err = c.Groups(ctx, ids[:len(ids)/2]...); err != nil {
		return nil, err
	}
	rest, err := c.Groups(ctx, ids[len(ids)/2:]...)
	return append(all, rest...), err
}

func (c *Client) groups(ctx context.Context, ids ...string) ([]*Group, error) {
	all, err := c.describeInBatches(ctx, ids, c.addOffsets)
	if err != nil {
		return nil, err
	}
	return all, c.addLag(ctx, all)
}

// describeInBatches returns the groups that exist, sorted by ID. complete adds more to each batch, and is retried with the batch.
func (c *Client) describeInBatches(ctx context.Context, ids []string, complete func(context.Context, []*Group) error) ([]*Group, error) {
	all := []*Group{}
	for some := range slices.Chunk(ids, groupsAtOnce) {
		var groups []*Group
		err := c.retry(ctx, some, func() (err error) {
			if groups, err = c.describe(ctx, some); err != nil {
				return err
			}
			return complete(ctx, groups)
		})
		if err != nil {
			return nil, err
		}
		all = append(all, groups...)
	}
	slices.SortFunc(all, func(a, b *Group) int { return strings.Compare(a.ID, b.ID) })
	return all, nil
}

// describe asks for classic groups first, and for the rest as groups of the newer types.
func (c *Client) describe(ctx context.Context, ids []string) (groups []*Group, err error) {
	classic, err := c.admin.DescribeGroups(ctx, ids...)
	if err != nil {
		return nil, err
	}
	var others []string
	for id, d := range classic {
		switch {
		case errors.Is(d.Err, kerr.GroupIDNotFound), d.Err == nil && d.State == "Dead":
			others = append(others, id)
		case d.Err != nil:
			return nil, fmt.Errorf("group %s: %w", safetext.Name(id), d.Err)
		default:
			groups = append(groups, classicGroup(d))
		}
	}
	if len(others) == 0 {
		return groups, nil
	}
	more, err := c.describeNewerTypes(ctx, others)
	return append(groups, more...), err
}

// firstCause unwraps the error of a request that went to several brokers.
func firstCause(err error) error {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		return shards.Errs[0].Err
	}
	return err
}

func classicGroup(d kadm.DescribedGroup) *Group {
	g := &Group{ID: d.Group, Type: "classic", State: d.State, ProtocolType: d.ProtocolType,
		Assignor: d.Protocol, Coordinator: d.Coordinator.NodeID, Members: []Member{}, operations: d.AuthorizedOperations}
	for _, m := range d.Members {
		var assigned kadm.TopicsSet
		if a, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range a.Topics {
				assigned.Add(t.Topic, t.Partitions...)
			}
		}
		g.Members = append(g.Members, member(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, assigned))
	}
	return g
}

// describeNewerTypes sends only the requests that the brokers have.
func (c *Client) describeNewerTypes(ctx context.Context, ids []string) (groups []*Group, err error) {
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, c.kafka)
	has := func(key kmsg.Key) bool {
		return slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key.Int16() })
	}
	for _, kind := range []struct {
		key      kmsg.Key
		describe func(context.Context, []string) ([]*Group, error)
	}{
		{kmsg.ConsumerGroupDescribe, c.describeConsumerGroups},
		{kmsg.ShareGroupDescribe, c.describeShareGroups},
		{kmsg.StreamsGroupDescribe, c.describeStreamsGroups},
	} {
		if err != nil || len(ids) == 0 || !has(kind.key) {
			continue
		}
		var found []*Group
		found, err = kind.describe(ctx, ids)
		groups = append(groups, found...)
		foundIDs := idsOf(found)
		ids = slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(foundIDs, id) })
	}
	return groups, err
}

func (c *Client) describeConsumerGroups(ctx context.Context, ids []string) (groups []*Group, err error) {
	described, err := c.admin.DescribeConsumerGroups(ctx, ids...)
	for id, d := range described {
		if errors.Is(d.Err, kerr.GroupIDNotFound) || errors.Is(d.Err, kerr.UnsupportedVersion) {
			continue
		}
		if d.Err != nil {
			return nil, fmt.Errorf("group %s: %w", safetext.Name(id), d.Err)
		}
		g := &Group{ID: id, Type: "consumer", State: d.State, ProtocolType: "consumer",
			Assignor: d.AssignorName, Coordinator: d.Coordinator.NodeID, Members: []Member{}, operations: d.AuthorizedOperations}
		for _, m := range d.Members {
			g.Members = append(g.Members, member(m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, m.Assignment))
		}
		groups = append(groups, g)
	}
	return groups, err
}

func member(id string, instance *string, client, host string, assigned kadm.TopicsSet) Member {
	m := Member{ID: id, ClientID: client, Host: strings.TrimPrefix(host, "/"), Assignment: map[string][]int32{}}
	if instance != nil {
		m.InstanceID = *instance
	}
	for topic, partitions := range assigned {
		m.Assignment[topic] = slices.Sorted(maps.Keys(partitions))
	}
	return m
}

// addOffsets lists the partitions of groups.
func (c *Client) addOffsets(ctx context.Context, all []*Group) error {
	var groups, shares []*Group
	for _, g := range all {
		if g.Type == ShareType {
			shares = append(shares, g)
		} else {
			groups = append(groups, g)
		}
	}
	if err := c.addShareOffsets(ctx, shares); err != nil || len(groups) == 0 {
		return err
	}
	fetched := c.admin.FetchManyOffsets(ctx, idsOf(groups)...)
	for _, g := range groups {
		if err := cmp.Or(fetched[g.ID].Err, fetched[g.ID].Fetched.Error()); err != nil {
			return fmt.Errorf("group %s: %w", safetext.Name(g.ID), err)
		}
		g.setPartitions(fetched[g.ID].Fetched)
	}
	return nil
}

func idsOf(groups []*Group) []string {
	ids := make([]string, len(groups))
	for i, g := range groups {
		ids[i] = g.ID
	}
	return ids
}

type topicPartition struct {
	topic     string
	partition int32
}

func (g *Group) setPartitions(commits kadm.OffsetResponses) {
	owners := map[topicPartition]string{}
	commits.Each(func(o kadm.OffsetResponse) { owners[topicPartition{o.Topic, o.Partition}] = "" })
	for _, m := range g.Members {
		for topic, partitions := range m.Assignment {
			for _, p := range partitions {
				owners[topicPartition{topic, p}] = m.ID
			}
		}
	}
	g.Partitions = make([]GroupPartition, 0, len(owners))
	for k, owner := range owners {
		p := GroupPartition{k.topic, k.partition, Unknown, Unknown, Unknown, Unknown, owner, ""}
		if commit, ok := commits.Lookup(k.topic, k.partition); ok {
			p.Offset = commit.At
			p.metadata = commit.Metadata
		}
		g.Partitions = append(g.Partitions, p)
	}
}

// Topics are those of the group's partitions, sorted.
func (g *Group) Topics() (names []string) {
	for _, p := range g.Partitions {
		names = append(names, p.Topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// addLag leaves it unknown in topics that are deleted, or that the user may not describe.
func (c *Client) addLag(ctx context.Context, groups []*Group) error {
	var names, visible []string
	for _, g := range groups {
		names = append(names, g.Topics()...)
	}
	slices.Sort(names)
	names = slices.Compact(names)
	topics, err := acrossFailover(ctx, func() ([]kmsg.MetadataResponseTopic, error) { return c.metadata(ctx, false, names...) })
	if err != nil {
		return err
	}
	for _, t := range topics {
		if t.ErrorCode == 0 {
			visible = append(visible, *t.Topic)
		}
	}
	spans, err := c.spans(ctx, false, visible...)
	for _, g := range groups {
		g.setLag(spans)
	}
	return err
}

// setLag adds the partitions that the group has not reached yet: they would hide most of its lag.
func (g *Group) setLag(spans map[string]map[int32]span) {
	listed := map[topicPartition]bool{}
	started := map[string]bool{}
	for _, p := range g.Partitions {
		listed[topicPartition{p.Topic, p.Partition}] = true
		started[p.Topic] = started[p.Topic] || p.Offset >= 0
	}
	for _, topic := range g.Topics() {
		for p := range spans[topic] {
			if !listed[topicPartition{topic, p}] {
				g.Partitions = append(g.Partitions, GroupPartition{Topic: topic, Partition: p, Offset: Unknown})
			}
		}
	}
	slices.SortFunc(g.Partitions, func(a, b GroupPartition) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	for i := range g.Partitions {
		p := &g.Partitions[i]
		if s, ok := spans[p.Topic][p.Partition]; ok {
			p.EndOffset, p.LagRecords = s.end, max(0, p.LagRecords) // a share group has none before its start offset is set
			// A share group starts at the first record of a partition that was added to one of its topics.
			wasAdded := started[p.Topic] && !listed[topicPartition{p.Topic, p.Partition}]
			if g.Type != ShareType || wasAdded {
				p.LagRecords = s.end - s.clamp(p.Offset)
			}
			g.LagRecords += p.LagRecords
		}
	}
	g.SetTimeLag(func(string, int32) int64 { return Unknown })
}

// ExcludeGaps subtracts from each partition's lag the offsets that restores have skipped, which the Kafka protocol does not report. The lag
// of a share group comes from its coordinator, and already excludes those offsets.
func (g *Group) ExcludeGaps(gapOffsets func(topic string, partition int32) int64) {
	for i := range g.Partitions {
		if p := &g.Partitions[i]; p.LagRecords > 0 && (g.Type != ShareType || p.Offset == Unknown) {
			skipped := min(p.LagRecords, gapOffsets(p.Topic, p.Partition))
			p.LagRecords -= skipped
			g.LagRecords -= skipped
		}
	}
}

// SetTimeLag takes the lag in milliseconds of each partition that is behind from lagMs, which may return Unknown.
// The group's is the highest, and unknown if any is.
func (g *Group) SetTimeLag(lagMs func(topic string, partition int32) int64) {
	g.LagMs = 0
	unknown := false
	for i := range g.Partitions {
		if p := &g.Partitions[i]; p.LagRecords == 0 {
			p.LagMs = 0
		} else {
			p.LagMs = lagMs(p.Topic, p.Partition)
			g.LagMs, unknown = max(g.LagMs, p.LagMs), unknown || p.LagRecords > 0 && p.LagMs == Unknown
		}
	}
	if unknown {
		g.LagMs = Unknown
	}
}

// Inactive fails for a group that has members.
func (g *Group) Inactive() error {
	if len(g.Members) == 0 {
		return nil
	}
	m := g.Members[0]
	return fmt.Errorf("%w (%d, such as %s at %s)", errActive(g.ID), len(g.Members), safetext.Name(m.ClientID), safetext.Name(m.Host))
}

func errActive(group string) error {
	return fmt.Errorf("group %s was not changed: stop its consumers first, it has members", safetext.Name(group))
}

// DeletableGroup returns an error if a group is missing or has members. It leaves that to the brokers, and returns only the group's id, if
// the user may not describe the group's topics, which an empty streams group still has.
func (c *Client) DeletableGroup(ctx context.Context, id string) (*Group, error) {
	found, err := c.groups(ctx, id)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return &Group{ID: id}, nil
	}
	g, err := onlyGroup("delete", id, found, err)
	if err != nil {
		return nil, err
	}
	return g, g.Inactive()
}

// DeleteGroup deletes a group without members, and its offsets.
func (c *Client) DeleteGroup(ctx context.Context, id string) error {
	attempts := 0
	err := c.retry(ctx, []string{id}, func() error {
		attempts++
		_, err := c.admin.DeleteGroup(ctx, id)
		return err
	})
	switch {
	case errors.Is(err, kerr.GroupIDNotFound) && attempts > 1: // the response to an earlier attempt was lost
		return nil
	case errors.Is(err, kerr.NonEmptyGroup):
		return errActive(id)
	case errors.Is(err, kerr.GroupIDNotFound):
		return fmt.Errorf("group %s %w", safetext.Name(id), ErrNoGroup)
	}
	return denied(err, "delete", "", id)
}
