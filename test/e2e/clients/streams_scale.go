//go:build ignore

// Streams_scale measures how long a streams group of 200 instances and 2,000 tasks takes to become stable: when it starts, when a
// tenth of the instances leave, and when they come back. Each task has a standby. Members follow the protocol as Kafka Streams
// does, but take no time to open or close a task. It works with any broker.
//
//	go run streams_scale.go ADDR
package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	instances, leaving       = 200, 20
	subtopologies, eachTasks = 20, 100
	tasks                    = subtopologies * eachTasks
)

type application struct {
	addr, name  string
	coordinator int
	topology    kmsg.StreamsGroupHeartbeatRequestTopology
	running     sync.WaitGroup
}

func main() {
	ctx := context.Background()
	a := &application{addr: os.Args[1], name: fmt.Sprint("scale-", time.Now().Unix())}
	client := must.Get(kgo.NewClient(kgo.SeedBrokers(a.addr)))
	a.setUp(ctx, kadm.NewClient(client))
	start := func(ctx context.Context, from, to int) {
		for i := from; i < to; i++ {
			a.running.Go(func() { a.runMember(ctx, i) })
		}
	}
	all, stop := context.WithCancel(ctx)
	some, leave := context.WithCancel(all)
	start(some, 0, leaving)
	start(all, leaving, instances)
	a.awaitStable(ctx, client, "start", instances)
	leave()
	a.awaitStable(ctx, client, "20 leave", instances-leaving)
	start(all, instances, instances+leaving)
	a.awaitStable(ctx, client, "20 join", instances)
	stop()
	a.running.Wait()
}

// setUp creates the topics beforehand, and subtopologies share them. Creating thousands of partitions is not what is measured.
func (a *application) setUp(ctx context.Context, admin *kadm.Client) {
	source := a.name + "-source"
	changelog := a.name + "-changelog"
	must.Do(must.Get(admin.CreateTopics(ctx, eachTasks, -1, nil, source, changelog)).Error())
	for i := range subtopologies {
		a.topology.Subtopologies = append(a.topology.Subtopologies, kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			SubtopologyID: fmt.Sprint(i), SourceTopics: []string{source}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: changelog}},
		})
	}
	for admin.FetchManyOffsets(ctx, a.name)[a.name].Err != nil { // until its coordinator is ready
		must.Sleep(ctx, time.Second)
	}
	a.coordinator = int(admin.FindGroupCoordinators(ctx, a.name)[a.name].NodeID)
	client := must.Get(kgo.NewClient(kgo.SeedBrokers(a.addr)))
	defer client.Close()
	config := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: a.name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "streams.num.standby.replicas", Value: new("1")}},
	}}}
	must.Do(kerr.ErrorForCode(must.Get(config.RequestWith(ctx, client.Broker(a.coordinator))).Resources[0].ErrorCode))
	must.Sleep(ctx, 5*time.Second) // Kafka opens the partitions meanwhile
}

// runMember reports a new assignment at once, and otherwise waits for the interval that the coordinator has named.
func (a *application) runMember(ctx context.Context, number int) {
	client := must.Get(kgo.NewClient(kgo.SeedBrokers(a.addr)))
	defer client.Close()
	id := fmt.Sprint("member-", number)
	none := []kmsg.TaskIDs{}
	r := &kmsg.StreamsGroupHeartbeatRequest{
		Group: a.name, MemberID: id, ProcessID: &id, RebalanceTimeoutMillis: 300_000, Topology: &a.topology,
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none, ClientTags: []kmsg.StreamsGroupHeartbeatRequestClientTag{},
		UserEndpoint: &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: id, Port: 80},
	}
	for has := ""; ; {
		response := must.Get(r.RequestWith(context.Background(), client.Broker(a.coordinator)))
		must.Do(kerr.ErrorForCode(response.ErrorCode))
		if r.MemberEpoch < 0 {
			return
		}
		r = &kmsg.StreamsGroupHeartbeatRequest{
			Group: a.name, MemberID: id, MemberEpoch: response.MemberEpoch, RebalanceTimeoutMillis: -1,
			EndpointInformationEpoch: response.EndpointInformationEpoch,
		}
		if got := fmt.Sprint(response.ActiveTasks, response.StandbyTasks); response.ActiveTasks != nil && got != has {
			has = got
			r.ActiveTasks = response.ActiveTasks
			r.StandbyTasks = response.StandbyTasks
			r.WarmupTasks = none
		} else if sleep.For(ctx, time.Duration(response.HeartbeatIntervalMillis)*time.Millisecond) != nil {
			r.MemberEpoch = -1
		}
	}
}

func (a *application) awaitStable(ctx context.Context, client *kgo.Client, what string, members int) {
	for began := time.Now(); ; must.Sleep(ctx, 250*time.Millisecond) {
		request := &kmsg.StreamsGroupDescribeRequest{Groups: []string{a.name}}
		d := must.Get(request.RequestWith(ctx, client.Broker(a.coordinator))).Groups[0]
		held := 0
		for _, m := range d.Members {
			for _, ids := range append(m.Assignment.ActiveTasks, m.Assignment.StandbyTasks...) {
				held += len(ids.Partitions)
			}
		}
		if d.State == "Stable" && len(d.Members) == members && held == 2*tasks {
			fmt.Printf("%s: stable after %.1f s\n", what, time.Since(began).Seconds())
			return
		}
		must.Hold(time.Since(began) < 5*time.Minute,
			"%s: the group is %s, with %d members and %d tasks", what, d.State, len(d.Members), held)
	}
}
