package sim

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/test/framework/must"
)

// steadyRoutes each have a topic with one producer and one consumer, as in the fault runner's workload progress.
var steadyRoutes = []verify.Route{verify.Log, verify.Bucket}

func steadyTopic(route verify.Route) string { return "steady-" + string(route) }

// disturbance is a fault that was carried out. It lasts until all processes run again, and its times are those of the history.
type disturbance struct {
	Fault
	verify.Span
	victims []string // of a fault of the bucket
}

// checkPauses requires that the steady clients have gone on within the stated time. Simulated time needs no allowance for a busy
// machine.
func (l *kafkaLoad) checkPauses(ctx context.Context) {
	all := episodes(l.disturbances)
	if len(all) == 0 {
		return
	}
	last := &all[len(all)-1]
	last.Watched.End = last.Fault.End + verify.MaxPause + time.Second
	if l.scenario.JudgesHealth {
		last.Watched.End = last.Fault.End + returnWithin
	}
	must.Sleep(ctx, last.Watched.End-time.Duration(l.recorder.Now()))
	streams := steadyStreams(must.Get(l.recorder.SoFar()))
	if l.scenario.JudgesHealth {
		l.expectHealth(last, l.disturbances[0])
	}
	for _, e := range all {
		e.Streams = streams
		for _, violation := range verify.Check(&e).Violations.Lines() {
			l.fail("after %s: %s", e.Name, violation)
		}
	}
}

// episodes joins the disturbances that the clients have no time to recover between. Each is watched until the next begins.
func episodes(disturbances []disturbance) (all []verify.Episode) {
	slices.SortFunc(disturbances, func(a, b disturbance) int { return cmp.Compare(a.Begin, b.Begin) })
	for _, d := range disturbances {
		if len(all) > 0 {
			previous := &all[len(all)-1]
			previous.Watched.End = d.Begin
			overlaps := d.Begin < previous.Fault.End
			if overlaps || (previous.Want.Outage && d.Begin < previous.Fault.End+verify.MaxPause) {
				previous.Fault.End = max(previous.Fault.End, d.End)
				previous.Want.Outage = true
				continue
			}
		}
		all = append(all, verify.Episode{Name: string(d.Kind), Want: d.expectation(), Fault: d.Span, Watched: d.Span})
	}
	return all
}

func (f Fault) expectation() verify.Expectation {
	// The connections of a killed process are reset, so its clients look for another broker at once.
	return verify.Expectation{Outage: f.isOutage() && f.Kind != Kill, NoHealthyBucket: f.Node == All}
}

// steadyStreams are the times at which each partition of the steady topics had a record acknowledged, or read for the first time.
func steadyStreams(records []*history.Record) (all []verify.Stream) {
	for _, route := range steadyRoutes {
		for partition := range ownPartitions {
			producer := verify.Stream{Library: "franz-go", Route: route, Partition: partition}
			consumer := producer
			consumer.Consumer = true
			producer.Steps, consumer.Steps = stepsIn(records, history.KafkaLog(steadyTopic(route), int32(partition)))
			all = append(all, producer, consumer)
		}
	}
	return all
}

func stepsIn(records []*history.Record, log string) (acknowledged, read []time.Duration) {
	newest := int64(-1)
	for _, r := range records {
		if r.Outcome != history.OK || !slices.Contains(r.Logs, log) {
			continue
		}
		switch r.Op {
		case history.KafkaProduce:
			acknowledged = append(acknowledged, time.Duration(r.Return))
		case history.KafkaPoll:
			var polled history.Polled
			must.Do(json.Unmarshal(r.Response, &polled))
			if last := polled.Records[len(polled.Records)-1].Offset; last > newest {
				newest = last
				read = append(read, time.Duration(r.Return))
			}
		}
	}
	return acknowledged, read
}
