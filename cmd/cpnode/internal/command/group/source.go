package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/api/console"
	"github.com/cpnode/cpnode/api/survey"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/connection"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/internal/base/safetext"
	"github.com/cpnode/cpnode/ops"
)

// requestsAtOnce bounds the groups that the nodes are asked about at a time.
const requestsAtOnce = 8

// source describes the groups that the web UI shows to the same user. It asks the brokers where they agree with the UI, and otherwise a
// node. Kafka's requests describe no group for a permission on the cluster. A topic that the user may not describe appears in the
// assignments of a classic group, and denies the whole of a group of another type.
type source struct {
	s    *connection.KafkaSession
	view *connection.View
	// hasNode is true if a node of the brokers' cluster can be asked, with the login that they know.
	hasNode bool
}

func newSource(ctx context.Context, s *connection.KafkaSession) *source {
	view := connection.ViewOf(ctx, s.HTTP)
	return &source{s: s, view: view, hasNode: s.SharesView(ctx, view)}
}

func (f *source) needsNode() bool { return f.hasNode && f.view.DiffersFromKafka }

func (f *source) mayHideGroups() bool { return f.mayHide(f.view.SeesAllGroups) }

func (f *source) mayHideTopics() bool { return f.mayHide(f.view.SeesAllTopics) }

// mayHide has to assume the worst without a node, since brokers do not say that they have filtered a response.
func (f *source) mayHide(seesAll bool) bool {
	if f.hasNode {
		return !seesAll
	}
	return f.s.MayBeLoggedIn()
}

func (f *source) noteHiddenTopics() {
	if f.mayHideTopics() {
		connection.NotePartial(f.s.Cmd, "the lag in topics")
	}
}

func (f *source) one(ctx context.Context, id string) (*kafkaclient.Group, error) {
	if !f.needsNode() {
		g, err := f.s.Group(ctx, id)
		if err == nil {
			f.addTimeLag(ctx, g)
		}
		if !f.fallsBackToNode(err) {
			return g, err
		}
	}
	g, err := f.groupAtNode(ctx, id)
	if ops.HasCode(err, ops.Unauthorized) { // scripts know the error that the brokers give
		return nil, kafkaclient.GroupDenial("describe", id)
	}
	return g, err
}

// fallsBackToNode reports whether err is an unresponsive broker for which a node can stand in, and warns if so.
func (f *source) fallsBackToNode(err error) bool {
	broker, ok := errors.AsType[*kafkaclient.UnresponsiveBroker](err)
	if !ok || !f.hasNode {
		return false
	}
	output.Warn(f.s.Cmd, broker.Error()+"; reading the stored state of groups from a node")
	return true
}

func (f *source) groupAtNode(ctx context.Context, id string) (*kafkaclient.Group, error) {
	shown, err := f.s.HTTP.VisibleGroup(ctx, id)
	if err != nil {
		return nil, err
	}
	if shown.State == "" {
		return nil, fmt.Errorf("group %s %w", safetext.Name(id), kafkaclient.ErrNoGroup)
	}
	lags, err := f.lagsAtNode(ctx, id, api.Visible())
	if err != nil {
		return nil, err
	}
	return storedGroup(id, shown, lags), nil
}

// storedGroup converts a node's description of a group.
func storedGroup(id string, shown *console.Group, lags []survey.PartitionLag) *kafkaclient.Group {
	g := &kafkaclient.Group{
		ID: id, Type: shown.Type, State: shown.State, ProtocolType: shown.ProtocolType, Assignor: shown.Assignor,
		Coordinator: shown.BrokerID, Members: []kafkaclient.Member{},
	}
	for _, m := range shown.Members {
		g.Members = append(g.Members, memberOf(m))
	}
	partitions := make([]kafkaclient.GroupPartition, 0, len(lags))
	for _, lag := range lags {
		partitions = append(partitions, kafkaclient.GroupPartition{
			Topic: lag.TopicName, Partition: lag.Partition, Offset: lag.Offset, EndOffset: lag.HighWatermark,
			LagRecords: lag.LagRecords, LagMs: lag.LagMs,
		})
	}
	slices.SortFunc(partitions, func(a, b kafkaclient.GroupPartition) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	setPartitions(g, partitions)
	return g
}

// setPartitions gives a group its partitions, with their owners among the group's members, and sums their lag.
func setPartitions(g *kafkaclient.Group, partitions []kafkaclient.GroupPartition) {
	owners := map[partition]string{}
	for _, m := range g.Members {
		for topic, indexes := range m.Assignment {
			for _, index := range indexes {
				owners[partition{topic, index}] = m.ID
			}
		}
	}
	g.Partitions = partitions
	if partitions == nil {
		g.Partitions = []kafkaclient.GroupPartition{} // never null in JSON
	}
	for i := range partitions {
		p := &partitions[i]
		p.MemberID = owners[partition{p.Topic, p.Partition}]
		g.LagRecords += p.LagRecords
		g.LagMs = max(g.LagMs, p.LagMs)
	}
}

func memberOf(m console.Member) kafkaclient.Member {
	member := kafkaclient.Member{
		ID: m.ID, InstanceID: m.InstanceID, ClientID: m.ClientID, Host: strings.TrimPrefix(m.ClientHost, "/"),
		Assignment: map[string][]int32{},
	}
	for _, a := range m.Assigned {
		member.Assignment[a.Topic] = slices.Sorted(slices.Values(a.Partitions))
	}
	if m.Tasks != nil {
		member.ProcessID = m.Tasks.ProcessID
		member.ActiveTasks = tasksOf(m.Tasks.Active)
		member.StandbyTasks = tasksOf(m.Tasks.Standby)
	}
	return member
}

func tasksOf(shown []console.Tasks) kafkaclient.Tasks {
	tasks := kafkaclient.Tasks{}
	for _, t := range shown {
		tasks[t.Subtopology] = t.Partitions
	}
	return tasks
}

type partition struct {
	topic string
	index int32
}

func (f *source) lagsAtNode(ctx context.Context, id string, options ...api.Option) (lags []survey.PartitionLag, err error) {
	err = f.eachLagPage(ctx, id, options, func(page *api.GetGroupLagResponse) { lags = append(lags, page.Partitions...) })
	return lags, err
}

func (f *source) eachLagPage(ctx context.Context, id string, options []api.Option, visit func(*api.GetGroupLagResponse)) error {
	for next := []ops.LogRef{{}}; len(next) > 0; {
		request := &api.GetGroupLagRequest{
			GroupID: id, FromTopicID: next[0].TopicID, FromPartition: next[0].Partition, Limit: survey.MaxRows,
		}
		page, err := f.s.HTTP.GetGroupLag(ctx, request, options...)
		if err != nil {
			return err
		}
		visit(page)
		next = page.Next
	}
	return nil
}

// addTimeLag asks the nodes about the groups that are behind. The rest is worth showing without it.
func (f *source) addTimeLag(ctx context.Context, groups ...*kafkaclient.Group) {
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(requestsAtOnce)
	for _, g := range groups {
		if g.LagRecords > 0 || f.hasNode && g.HasUnstartedShares() {
			calls.Go(func() error { return f.setTimeLag(ctx, g) })
		}
	}
	if err := calls.Wait(); err != nil && f.s.Cmd.Context().Err() == nil {
		output.Warn(f.s.Cmd, "no time lag: "+connection.ExplainNoAnswer(err).Error())
	}
}

func (f *source) setTimeLag(ctx context.Context, g *kafkaclient.Group) error {
	if f.s.HTTP == nil {
		return errors.New("it requires --endpoints in addition to the Kafka address")
	}
	listed, err := f.lagsAtNode(ctx, g.ID, f.view.ReadOptions()...)
	if err != nil {
		return err
	}
	lags := map[partition]survey.PartitionLag{}
	for _, p := range listed {
		lags[partition{p.TopicName, p.Partition}] = p
	}
	g.ExcludeGaps(func(topic string, index int32) int64 { return lags[partition{topic, index}].GapOffsets })
	g.SetUnstartedShareLag(func(topic string, index int32) int64 { return lags[partition{topic, index}].LagRecords })
	g.SetTimeLag(func(topic string, index int32) int64 {
		if lag, ok := lags[partition{topic, index}]; ok {
			return lag.LagMs
		}
		return kafkaclient.Unknown
	})
	return nil
}
