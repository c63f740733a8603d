package main

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// A streams group takes a random walk. The brokers may give a task to different members, so after each step all members send
// heartbeats until the group rests. Its epochs and statuses are compared then, and how balanced and sticky its assignment is.

// streamsKeys are the requests that the walk covers.
var streamsKeys = []kmsg.Key{kmsg.StreamsGroupHeartbeat, kmsg.StreamsGroupDescribe}

type (
	streamsHeartbeat = kmsg.StreamsGroupHeartbeatRequest
	subtopology      = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	copartitionGroup = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
)

// The statuses that the walk waits for.
const missingSourceTopics, incorrectlyPartitionedTopics, missingInternalTopics int8 = 1, 2, 3

func compareStreamsGroups(r *report, cpnode, kafka *side, seed uint64) error {
	const steps = 60
	var got, want []exchange
	var both errgroup.Group
	both.Go(func() (err error) { got, err = cpnode.walkStreamsGroup(seed, steps); return err })
	both.Go(func() (err error) { want, err = kafka.walkStreamsGroup(seed, steps); return err })
	if err := both.Wait(); err != nil {
		return fmt.Errorf("streams group: %w", err)
	}
	for i := range min(len(got), len(want)) {
		if _, ok := want[i].facts[".Sticky"]; ok { // Kafka falls short of these now and then, and cpnode must not
			want[i].facts[".Balanced"] = "true"
			want[i].facts[".Sticky"] = "true"
		}
		r.compare(fmt.Sprintf("seed %d, streams group, step %d", seed, i), got[i].request, got[i].labelled(), want[i].labelled())
	}
	return nil
}

// application is a streams group with its topics and members. Its version is that of both requests.
type application struct {
	*queue
	threads []*streamThread
	joined  int
	// hasEndpoints is set only while the topics fit. Otherwise Kafka 4.4 fails a member with an endpoint with UNKNOWN_SERVER_ERROR.
	hasEndpoints bool
	// epoch and owners are those of the last rest. owners has the member of each active task.
	epoch  int32
	owners map[string]string
}

type streamThread struct {
	id, process     string
	instance        *string
	epoch           int32
	endpointEpoch   int32
	active, standby []kmsg.TaskIDs
	statuses        []int8
}

func (s *side) walkStreamsGroup(seed uint64, steps int) ([]exchange, error) {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 88)), side: s, version: int16(seed % 2)}
	a := &application{queue: &queue{generator: g, name: fmt.Sprint(s.prefix, "streams", seed)}}
	prepare[kmsg.Response](a.queue, &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{a.name}}, nil)
	prepare[kmsg.Response](a.queue, &kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: a.name}}}, nil)
	a.configure("streams.initial.rebalance.delay.ms", "0")
	a.configure("streams.assignment.interval.ms", "0")
	a.configure("streams.assignor.offload.enable", "false")
	a.configure("streams.num.standby.replicas", fmt.Sprint(g.IntN(3)))
	a.createSource("-clicks", 2+g.Int32N(8))
	a.join()
	a.rest("without a source topic", false)
	a.createSource("-users", 3)
	a.awaitStatus(missingSourceTopics, false)
	a.rest("with all topics", false)
	a.hasEndpoints = true
	for range steps {
		what := pick(g, "join", "join", "join", "leave", "leave", "rejoin", "report", "change", "restart")
		if len(a.threads) == 0 {
			what = "join"
		}
		a.takeStep(what)
		a.rest("after "+what, true)
	}
	a.leaveAll()
	a.hasEndpoints = false
	a.join()
	a.rest("before bad input", true)
	a.sendBadHeartbeats()
	a.finish()
	return a.exchanges, a.err
}

func (a *application) createSource(suffix string, partitions int32) {
	r := createTopicWith(a.name + suffix)
	r.Topics[0].NumPartitions = partitions
	a.change(r)
}

// topology repartitions clicks, and joins them with users into a store.
func (a *application) topology() *kmsg.StreamsGroupHeartbeatRequestTopology {
	compacted := []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}}
	return &kmsg.StreamsGroupHeartbeatRequestTopology{Epoch: 1, Subtopologies: []subtopology{
		{SubtopologyID: "0", SourceTopics: []string{a.name + "-clicks"}, RepartitionSinkTopics: []string{a.name + "-repartition"}},
		{
			SubtopologyID:           "1",
			SourceTopics:            []string{a.name + "-users"},
			RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: a.name + "-repartition", Configs: compacted}},
			StateChangelogTopics:    []kmsg.TopicInfo{{Topic: a.name + "-changelog", ReplicationFactor: 1, Configs: compacted}},
			CopartitionGroups:       []copartitionGroup{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}},
		},
	}}
}

// heartbeatOf lists the member's tasks, and has all other fields if it joins.
func (a *application) heartbeatOf(m *streamThread) *streamsHeartbeat {
	r := &streamsHeartbeat{
		Version: a.version, Group: a.name, MemberID: m.id, InstanceID: m.instance, MemberEpoch: m.epoch, RebalanceTimeoutMillis: -1,
		EndpointInformationEpoch: m.endpointEpoch, WarmupTasks: []kmsg.TaskIDs{},
		ActiveTasks: append([]kmsg.TaskIDs{}, m.active...), StandbyTasks: append([]kmsg.TaskIDs{}, m.standby...),
	}
	if m.epoch == 0 {
		r.RebalanceTimeoutMillis = 60_000
		r.ProcessID = &m.process
		r.Topology = a.topology()
		r.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{}
	}
	if m.epoch == 0 && a.hasEndpoints {
		r.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: m.process, Port: uint16(m.process[0])}
	}
	return r
}

// send has the member take the response. Only its error code is compared, and only if what is not empty.
func (a *application) send(what string, m *streamThread, r *streamsHeartbeat) {
	if a.err != nil {
		return
	}
	untyped, err := a.ask(r)
	a.err = err
	if err != nil {
		return
	}
	response := untyped.(*kmsg.StreamsGroupHeartbeatResponse)
	if what != "" {
		a.exchanges = append(a.exchanges, exchange{what, r, a.factsOf(&kmsg.HeartbeatResponse{ErrorCode: response.ErrorCode})})
	} else if response.ErrorCode != 0 {
		a.err = fmt.Errorf("%s at %s: %w", describe(r), a.addr, kerr.ErrorForCode(response.ErrorCode))
	}
	if response.ErrorCode != 0 {
		return
	}
	m.epoch = response.MemberEpoch
	m.endpointEpoch = response.EndpointInformationEpoch
	m.statuses = nil
	if response.ActiveTasks != nil {
		m.active = response.ActiveTasks
		m.standby = response.StandbyTasks
	}
	for _, s := range response.Status {
		m.statuses = append(m.statuses, s.StatusCode)
	}
	slices.Sort(m.statuses)
}

func (a *application) join() {
	a.joined++
	m := &streamThread{id: fmt.Sprint("m", a.joined), process: pick(a.generator, "a", "b", "c", "d")}
	m.instance = pick(a.generator, nil, nil, new("instance-"+m.id))
	r := a.heartbeatOf(m)
	if a.joined > 1 && a.IntN(6) == 0 {
		r.Topology.Epoch = 0
	}
	a.threads = append(a.threads, m)
	a.send("join", m, r)
}

func (a *application) leaveAll() {
	for len(a.threads) > 0 {
		a.takeStep("leave")
	}
}

func (a *application) takeStep(what string) {
	if what == "join" {
		a.join()
		return
	}
	m := pick(a.generator, a.threads...)
	r := a.heartbeatOf(m)
	switch what {
	case "leave":
		r.MemberEpoch = -1
		a.threads = slices.DeleteFunc(a.threads, func(other *streamThread) bool { return other == m })
	case "restart", "rejoin":
		if m.instance != nil { // its successor takes its place
			r.MemberEpoch = -2
			a.send("static leave", m, r)
			m.id += "+"
		}
		m.epoch = 0
		m.active = nil
		m.standby = nil
		r = a.heartbeatOf(m)
	case "report":
		offsets := []kmsg.TaskOffset{{SubtopologyID: pick(a.generator, "0", "1"), Partition: a.Int32N(2), Offset: a.Int64N(100)}}
		r.TaskOffsets = offsets
		r.TaskEndOffsets = offsets
	case "change":
		r.RackID = pick(a.generator, nil, new("x"), new("y"))
		r.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{
			{Key: pick(a.generator, "zone", "row"), Value: pick(a.generator, "1", "2")},
		}
	}
	a.send(what, m, r)
}

// awaitStatus has the first member send heartbeats until it has a status, or has it no more. Coordinators hear of topics late.
func (a *application) awaitStatus(status int8, has bool) {
	m := a.threads[0]
	for deadline := time.Now().Add(patience); a.err == nil && slices.Contains(m.statuses, status) != has; time.Sleep(time.Millisecond) {
		a.send("", m, a.heartbeatOf(m))
		if time.Now().After(deadline) {
			a.err = fmt.Errorf("the statuses at %s stay %v", a.addr, m.statuses)
		}
	}
}

// rest sends heartbeats until the group has its target, and notes what it is like then. Topics appear in one step or in several,
// each of which begins an epoch, so epochs are counted only if exact is set.
func (a *application) rest(what string, exact bool) {
	request := &kmsg.StreamsGroupDescribeRequest{Version: a.version, Groups: []string{a.name}}
	var d kmsg.StreamsGroupDescribeResponseGroup
	for calm, deadline := 0, time.Now().Add(patience); calm < 3 && a.err == nil; time.Sleep(time.Millisecond) {
		for _, m := range a.threads {
			a.send("", m, a.heartbeatOf(m))
		}
		prepare(a.queue, request, func(r *kmsg.StreamsGroupDescribeResponse) bool { d = r.Groups[0]; return true })
		isBehind := func(m *streamThread) bool {
			return m.epoch != d.Epoch || slices.Contains(m.statuses, missingInternalTopics)
		}
		calm++
		if d.State == "Assigning" || d.State == "Reconciling" || slices.ContainsFunc(a.threads, isBehind) {
			calm = 0
		}
		if time.Now().After(deadline) {
			a.err = cmp.Or(a.err, fmt.Errorf("%s, the group at %s does not rest: %+v", what, a.addr, d))
		}
	}
	f := a.assignmentFacts()
	f[".State"] = d.State
	if exact {
		f[".Epochs"] = fmt.Sprint(d.Epoch - a.epoch)
	}
	a.epoch = d.Epoch
	a.exchanges = append(a.exchanges, exchange{what, request, f})
}

// assignmentFacts says how many tasks there are, whether they are balanced, and whether more have moved than that needed.
func (a *application) assignmentFacts() facts {
	f := facts{}
	owners := map[string]string{}
	before := map[string]int{}
	kept := 0
	loads := []int{}
	standbys := 0
	for i, m := range a.threads {
		name := cmp.Or(m.instance, &m.id)
		f[fmt.Sprintf(".Members[%d].Statuses", i)] = fmt.Sprint(m.statuses)
		for _, task := range taskNames(m.active) {
			owners[task] = *name
			if a.owners[task] == *name {
				kept++
			}
		}
		loads = append(loads, len(taskNames(m.active)))
		standbys += len(taskNames(m.standby))
		before[*name] = 0
	}
	for _, name := range a.owners {
		if _, stays := before[name]; stays {
			before[name]++
		}
	}
	// The members that had most could have kept the larger shares.
	had := slices.Sorted(maps.Values(before))
	keepable := 0
	slices.Sort(loads)
	for i := range loads {
		keepable += min(had[i], loads[i])
	}
	a.owners = owners
	f[".Tasks"] = fmt.Sprint(len(owners), " active, ", standbys, " standby")
	f[".Balanced"] = fmt.Sprint(len(loads) == 0 || loads[len(loads)-1]-loads[0] <= 1)
	f[".Sticky"] = fmt.Sprint(kept == keepable)
	return f
}

func taskNames(tasks []kmsg.TaskIDs) (names []string) {
	for _, ids := range tasks {
		for _, p := range ids.Partitions {
			names = append(names, fmt.Sprint(ids.SubtopologyID, "_", p))
		}
	}
	return names
}

// finish spoils a topic, asks for a shutdown, and deletes the group.
func (a *application) finish() {
	a.change(&kmsg.CreatePartitionsRequest{Version: 3, TimeoutMillis: 30_000,
		Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: a.name + "-users", Count: 4}}})
	a.awaitStatus(incorrectlyPartitionedTopics, true)
	a.rest("with a wider topic", true)
	r := a.heartbeatOf(a.threads[0])
	r.ShutdownApplication = true
	a.send("shutdown", a.threads[0], r)
	a.rest("after a shutdown", true)
	deletion := &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{a.name}}
	a.compare("with members", deletion)
	a.leaveAll()
	a.compare("empty", deletion)
	for _, include := range []bool{false, true} {
		a.compare("deleted", &kmsg.StreamsGroupDescribeRequest{Version: a.version, Groups: []string{a.name, fmt.Sprint(a.name, include)},
			IncludeAuthorizedOperations: include, IncludeTopologyDescription: include})
	}
}
