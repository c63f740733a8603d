package brokers

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/test/framework/must"
)

// scalingFlags let a light load go every way, and be merged and cleaned up within a round.
var scalingFlags = []string{
	"--produce.inline.max.bytes", fmt.Sprint(kafka.LargeBytes), "--inline.gather.max.age.ms", "1000", "--broker.session.timeout.ms", "3000",
	"--merge.interval.ms", "1000", "--merge.min.age.ms", "2000",
	"--retention.enforcement.interval.ms", "1000", "--topic.purger.interval.ms", "1000",
	"--file.cleaner.interval.ms", "1000", "--file.cleaner.retention.period.ms", "10000", "--topic.undelete.window.ms", "2000",
	"--fetch.cache.max.bytes", "131072", "--group.initial.rebalance.delay.ms", "500",
}

// latencies are the values of diskless.latency. Each has a topic of its name.
var latencies = []string{"low", "inline", "bucket"}

// changingTopic goes from one latency to the next while it is written.
const changingTopic = "changing"

// scaling has the brokers go from 1 to 8 to 2 and back, under the Kafka clients of the workload general too.
func (r *running) scaling(ctx context.Context) {
	// The brokers that start from now on drain when they are stopped.
	r.Cluster.DrainTime = 2 * time.Second
	var lasting []kafka.Broker // they come and go like the others, and run at the end
	for i, b := range r.fleet.slots[:len(kafka.Zones)] {
		lasting = append(lasting, kafka.Broker{Node: b.ID, Addr: b.KafkaAddr, Zone: zoneOf(i)})
	}
	load := must.Get(r.clients.Start(ctx, lasting))
	stop := r.loadLatencies(ctx)
	foreign := r.startWriters()
	for _, w := range foreign {
		w.Turn(changingTopic)
	}
	r.scale(ctx)
	r.fleet.keepOnly(ctx, r.fleet.slots[:len(lasting)])
	var err error
	for _, w := range foreign {
		err = errors.Join(err, patiently(ctx, w.Stop))
	}
	must.Do(errors.Join(err, stop(), load.Stop(ctx)))
	must.Do(load.ReadAll(ctx))
	r.checkScaled(ctx)
}

// scalingQuick has neither the clients of the workload general nor those in other languages.
func (r *running) scalingQuick(ctx context.Context) {
	stop := r.loadLatencies(ctx)
	r.scale(ctx)
	must.Do(stop())
	r.checkScaled(ctx)
}

// loadLatencies gives each topic writers and a group. stop ends them once the groups have read everything.
func (r *running) loadLatencies(ctx context.Context) (stop func() error) {
	var writers []*kafka.Writer
	var members []*kafka.Member
	for i, topic := range append([]string{changingTopic}, latencies...) {
		r.createTopic(ctx, history.Topic{Name: topic, Partitions: writtenPartitions})
		r.setLatency(ctx, topic, latencies[max(i-1, 0)])
		for _, w := range []kafka.Writing{
			{Name: "anywhere", Every: 50 * time.Millisecond}, {Name: "zonal", Every: 100 * time.Millisecond, Zone: zoneOf(i)},
		} {
			w.Name, w.Topic, w.Mixed = w.Name+"-of-"+topic, topic, true
			writers = append(writers, must.Get(r.clients.Write(w)))
			members = append(members,
				must.Get(r.clients.Join(kafka.Membership{Group: topic, Name: w.Name, Topic: topic, Zone: w.Zone, Session: franzGoSession})))
		}
	}
	return func() (err error) {
		for _, w := range writers {
			err = errors.Join(err, patiently(ctx, w.Stop))
		}
		for _, topic := range r.topics {
			err = errors.Join(err, patiently(ctx, func(ctx context.Context) error { return r.admin.AwaitCommitted(ctx, topic, topic) }))
		}
		for _, m := range members {
			m.Leave()
		}
		return err
	}
}

func (r *running) setLatency(ctx context.Context, topic, latency string) {
	must.Do(r.admin.SetConfig(ctx, topic, kadm.AlterConfig{Op: kadm.SetConfig, Name: "diskless.latency", Value: &latency}))
}

// scale injects all faults while movers write.
func (r *running) scale(ctx context.Context) {
	defer r.startMovers(ctx)()
	r.InjectAll(ctx, r.fleet)
}

// Meet implements runner.Target. The brokers go from 1 to 8 to 2, and the fault comes while one is cut off. Every other time
// it also comes while brokers join, and when some have just died.
func (f *fleet) Meet(ctx context.Context, fault string) {
	r := f.run
	f.cycles++
	if f.cycles > 1 && time.Duration(r.Now()) > r.Options.Length/2 {
		r.upgradeNodes(ctx)
	}
	fault = r.possible(fault)
	inject := func() { r.Inject(ctx, fault) }
	f.shrinkTo(ctx, 1)
	r.steady(ctx)
	f.growTo(mostBrokers)
	if f.cycles%2 == 0 {
		inject()
	}
	r.steady(ctx)
	f.cutOff(ctx, inject)
	f.shrinkTo(ctx, 2)
	if f.cycles%2 == 0 {
		inject()
	}
	r.steady(ctx)
	r.Say("  %d rows of brokers", f.rows(ctx))
}

// steady lasts long enough for clients to use the brokers that there are.
func (r *running) steady(ctx context.Context) {
	r.fleet.awaitReady(ctx)
	r.setLatency(ctx, changingTopic, latencies[r.Random.IntN(len(latencies))])
	must.Sleep(ctx, r.between(time.Second, 2*time.Second+min(r.Options.Length/10, 4*time.Second)))
}

// startMovers has new producers with two requests in flight at every broker.
func (r *running) startMovers(ctx context.Context) (stop func()) {
	var brokers []kafka.Broker
	for _, b := range r.fleet.slots {
		brokers = append(brokers, kafka.Broker{Node: b.ID, Addr: b.KafkaAddr})
	}
	return must.Get(r.clients.StartMovers(ctx, r.admin, brokers))
}

// checkScaled checks that the run has met what it is for, and that brokers leave nothing behind.
func (r *running) checkScaled(ctx context.Context) {
	for _, kind := range []string{"gathered", "merged"} {
		must.Await(ctx, "an object that was "+kind, func() bool {
			return len(must.Get(filepath.Glob(r.Path("records/*/"+kind+"/*/*")))) > 0
		})
	}
	r.fleet.checkRows(ctx)
}
