package mix

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
	"github.com/cpnode/cpnode/jepsen/groups"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// No Go library has Kafka Streams, so the members of a streams group send its requests themselves, and process nothing.

// streamsTasks is the number of tasks of the application's only subtopology.
const streamsTasks = 6

// application is a streams group as its members see it together.
type application struct {
	group, source, changelog string

	mu sync.Mutex
	// owners has the member that last had each active task, with the last epoch in which it did.
	owners [streamsTasks]taskOwner
}

type taskOwner struct {
	member string
	epoch  int32
	holds  bool // it has not given the task up
}

// streamThread is one life of a member. The next one has another id.
type streamThread struct {
	*actor
	app             *application
	id, process     string
	epoch           int32
	active, standby []int32
}

// runStreamsGroup has members come and go. After the faults, all tasks must be assigned.
func (a *actor) runStreamsGroup(ctx context.Context) {
	name := "streams" + a.suffix
	app := &application{group: name, source: name + "-source", changelog: name + "-changelog"}
	insist(ctx, "the topic and the config of a streams group", func(ctx context.Context) {
		config := map[string]string{groupconfig.StreamsStandbyReplicas.Name: "1"}
		must.Get(a.control.PutGroupConfig(ctx, &ops.PutGroupConfigRequest{GroupID: name, Config: config}))
		if _, err := a.admin.CreateTopic(ctx, streamsTasks, -1, nil, app.source); !errors.Is(err, kerr.TopicAlreadyExists) {
			must.Do(err)
		}
	})
	living, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	members := a.plan.GroupSize + 1
	for i := range members {
		a.fork(fmt.Sprint(a.name, "-", i)).run(&running, func(m *actor, _ context.Context) {
			for life := 0; living.Err() == nil; life++ {
				// The first and the last member are threads of one process.
				thread := &streamThread{actor: m, app: app, id: fmt.Sprint(m.name, "-", life), process: fmt.Sprint(i % (members - 1))}
				thread.live(living)
			}
		})
	}
	<-a.settled.Done()
	insist(ctx, "a streams group to become stable", func(ctx context.Context) { a.checkStreamsGroup(ctx, app, members) })
}

func (a *actor) checkStreamsGroup(ctx context.Context, app *application, members int) {
	request := &kmsg.StreamsGroupDescribeRequest{Groups: []string{app.group}}
	d := must.Get(request.RequestWith(ctx, a.coordinatorOf(ctx, app.group))).Groups[0]
	must.Do(kerr.ErrorForCode(d.ErrorCode))
	must.Hold(d.State == "Stable" && len(d.Members) == members, "it is %s with %d members", d.State, len(d.Members))
	var active, standby []int32
	for i := range d.Members {
		active = append(active, taskNumbers(d.Members[i].Assignment.ActiveTasks)...)
		standby = append(standby, taskNumbers(d.Members[i].Assignment.StandbyTasks)...)
	}
	must.Hold(len(active) == streamsTasks && len(standby) == streamsTasks, "its tasks are %v, and its standby tasks %v", active, standby)
}

func (a *actor) coordinatorOf(ctx context.Context, group string) kmsg.Requestor {
	found := a.admin.FindGroupCoordinators(ctx, group)[group]
	must.Do(found.Err)
	return a.direct.Broker(int(found.NodeID))
}

// taskIDs lists tasks of the only subtopology. It never returns nil, which would mean that the tasks have not changed.
func taskIDs(numbers []int32) []kmsg.TaskIDs {
	if len(numbers) == 0 {
		return []kmsg.TaskIDs{}
	}
	return []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: numbers}}
}

func taskNumbers(ids []kmsg.TaskIDs) (numbers []int32) {
	for _, each := range ids {
		numbers = append(numbers, each.Partitions...)
	}
	return numbers
}

// live sends heartbeats until the member is fenced or, while the faults come, for some seconds. Most members then leave.
func (m *streamThread) live(ctx context.Context) {
	end := time.Now().Add(time.Second + m.upTo(2*memberLife))
	for m.busy.Err() != nil || time.Now().Before(end) {
		began := time.Now()
		err := attempt(ctx, m.heartbeat)
		// A request that has timed out may arrive after later ones. It would report tasks as given up that the member has got since.
		isOver := errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.FencedMemberEpoch) || time.Since(began) >= requestTimeout
		if sleep.For(ctx, groups.Timing.HeartbeatInterval) != nil || isOver {
			break
		}
	}
	m.setActive(nil)
	if m.chance(70) {
		m.epoch = -1
		_ = attempt(ctx, func(ctx context.Context) { m.send(ctx) }) // or else its session ends
	}
}

func (m *streamThread) send(ctx context.Context) *kmsg.StreamsGroupHeartbeatResponse {
	r := &kmsg.StreamsGroupHeartbeatRequest{
		Group: m.app.group, MemberID: m.id, MemberEpoch: m.epoch, RebalanceTimeoutMillis: -1,
		ActiveTasks: taskIDs(m.active), StandbyTasks: taskIDs(m.standby), WarmupTasks: taskIDs(nil),
	}
	if m.epoch == 0 {
		r.ProcessID = &m.process
		r.RebalanceTimeoutMillis = int32(groups.Timing.SessionTimeout.Milliseconds())
		r.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
			SubtopologyID: "0", SourceTopics: []string{m.app.source}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: m.app.changelog}},
		}}}
	}
	response := must.Get(r.RequestWith(ctx, m.coordinatorOf(ctx, m.app.group)))
	must.Do(kerr.ErrorForCode(response.ErrorCode))
	return response
}

func (m *streamThread) heartbeat(ctx context.Context) {
	response := m.send(ctx)
	m.epoch = response.MemberEpoch
	if response.ActiveTasks == nil {
		return
	}
	m.standby = taskNumbers(response.StandbyTasks)
	for task, before := range m.setActive(taskNumbers(response.ActiveTasks)) {
		if before.member != "" {
			m.checkTakeover(ctx, int32(task), before)
		}
	}
}

// setActive notes the member's active tasks, and returns the earlier owner of each that it has taken over.
func (m *streamThread) setActive(tasks []int32) (before [streamsTasks]taskOwner) {
	m.app.mu.Lock()
	defer m.app.mu.Unlock()
	for task := range m.app.owners {
		switch owner := &m.app.owners[task]; {
		case slices.Contains(tasks, int32(task)):
			if owner.member != m.id && !slices.Contains(m.active, int32(task)) {
				before[task] = *owner
			}
			*owner = taskOwner{m.id, m.epoch, true}
		case owner.member == m.id:
			owner.holds = false
		}
	}
	m.active = tasks
	return before
}

// checkTakeover commits in the name of a task's earlier owner. Either member may have been removed without knowing it, which
// explains anything. So a finding counts only if a commit shows afterwards that they still belong to the group. It goes through
// the log, whereas a coordinator that was replaced could answer a heartbeat from its memory.
func (m *streamThread) checkTakeover(ctx context.Context, task int32, before taskOwner) {
	isMember := func(member string, epoch int32) bool {
		return m.commitAs(ctx, member, epoch, m.app.changelog, 0) == nil
	}
	if before.holds && isMember(before.member, before.epoch) && isMember(m.id, m.epoch) {
		m.observer.Fail("a task has two active owners: %s got task %d in epoch %d, while %s had it", m.id, task, m.epoch, before.member)
	}
	switch err := m.commitAs(ctx, before.member, before.epoch, m.app.source, task); {
	case errors.Is(err, kerr.StaleMemberEpoch):
		m.observer.Reach(fencedThread)
	case err == nil && isMember(m.id, m.epoch):
		m.observer.Fail("an offset from a fenced member was accepted: %s committed for task %d in epoch %d, and %s got it in epoch %d",
			before.member, task, before.epoch, m.id, m.epoch)
	}
}

func (m *streamThread) commitAs(ctx context.Context, member string, epoch int32, topic string, partition int32) error {
	return must.Try(func() {
		id := must.Get(m.admin.ListTopics(ctx, topic))[topic].ID
		r := &kmsg.OffsetCommitRequest{Group: m.app.group, MemberID: member, Generation: epoch, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: topic, TopicID: id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition, LeaderEpoch: -1}},
		}}}
		response := must.Get(r.RequestWith(ctx, m.coordinatorOf(ctx, m.app.group)))
		must.Do(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
	})
}
