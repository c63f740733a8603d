package verify

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const sec = time.Second

var lostBucket = Alert{Name: "Unhealthy", Cause: "object_store"}

// withdrawal is an episode that passes. The raft leader c is sick from 100 s to 135 s, and withdrawn from 110 s to 150 s.
// Samples and steps come every second, and the sample at index i is that of 100+i s.
func withdrawal() *Episode {
	e := &Episode{
		Brokers: []string{"a", "b", "c"},
		Victims: []string{"c"},
		Want:    Expectation{Reaction: Withdraws, Alerts: []Alert{lostBucket}, Cause: "object store"},
		Fault:   Span{100 * sec, 135 * sec},
		Watched: Span{100 * sec, 180 * sec},
		Streams: []Stream{{Route: Log}, {Route: Bucket, Consumer: true, Partition: 3}},
	}
	for at := e.Watched.Begin; at < e.Watched.End; at += sec {
		e.Samples = append(e.Samples, Sample{At: at, Listed: e.Brokers, RaftLeader: "c", RecoveryPoint: 5 * sec})
		for i := range e.Streams {
			e.Streams[i].Steps = append(e.Streams[i].Steps, at)
		}
	}
	between(e, 110, 180, func(s *Sample) { s.RaftLeader = "a" })
	between(e, 110, 150, func(s *Sample) {
		s.Listed = []string{"a", "b"}
		s.Unready = map[string]string{"c": "no bucket"}
		s.Alerts = []Alert{{Name: "Unhealthy", Cause: "object_store", Broker: "c"}}
		s.Status = "c  voter  yes\nc: it cannot use the object store\n"
	})
	return e
}

func between(e *Episode, from, to int, change func(*Sample)) {
	for i := from - 100; i < to-100; i++ {
		change(&e.Samples[i])
	}
}

func listing(e *Episode, from, to int, brokers ...string) {
	between(e, from, to, func(s *Sample) { s.Listed = brokers })
}

// pause removes the steps strictly between two times.
func pause(s *Stream, from, to time.Duration) {
	s.Steps = slices.DeleteFunc(s.Steps, func(at time.Duration) bool { return at > from*sec && at < to*sec })
}

func overload(e *Episode, acknowledged int64) {
	e.Overload = &Overload{Measured: Span{100 * sec, 110 * sec}, BytesPerSecond: 10, Acknowledged: acknowledged}
}

func TestMeasurements(t *testing.T) {
	e := withdrawal()
	pause(&e.Streams[1], 101, 113)
	e.Starved = []Span{{90 * sec, 102 * sec}}
	overload(e, 90)
	result := Check(e)
	require.Empty(t, result.Violations)
	require.Equal(t, sec, result.Pauses[0].Length)
	require.Equal(t, 12*sec, result.Pauses[1].Length)
	require.Equal(t, 10*sec, result.Withdrawn)
	require.Equal(t, 15*sec, result.Returned)
	require.Equal(t, 2*sec, result.Starved)
	require.Equal(t, 5*sec, result.RecoveryPoint)
	require.InDelta(t, 0.9, result.Utilization, 0.001)
}

// doctored is a change to the episode that passes, and the one kind of violation that it causes, if any.
type doctored struct {
	name   string
	want   string
	change func(*Episode)
}

func requireViolations(t *testing.T, cases []doctored) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			e := withdrawal()
			c.change(e)
			found := Check(e).Violations
			if c.want == "" {
				require.Empty(t, found)
			} else {
				require.Equal(t, []string{c.want}, slices.Collect(maps.Keys(found)), found)
			}
		})
	}
}

// inOutage has a consumer pause from the beginning of an outage.
func inOutage(library string, until time.Duration) func(*Episode) {
	return func(e *Episode) {
		e.Want.Outage = true
		e.Want.Crash = true
		e.Streams[0].Library = library
		e.Streams[0].Consumer = true
		pause(&e.Streams[0], 100, until)
	}
}

func afterKill(library string, until time.Duration) func(*Episode) {
	return func(e *Episode) {
		e.Want.Killed = true
		e.Streams[0].Library = library
		pause(&e.Streams[0], 101, until)
	}
}

func TestPauses(t *testing.T) {
	requireViolations(t, []doctored{
		{"at the bound", "", func(e *Episode) { pause(&e.Streams[1], 101, 121) }},
		{"above the bound", Paused, func(e *Episode) { pause(&e.Streams[1], 101, 122) }},
		{"at the bound of a kill", "", afterKill("franz-go", 108)},
		{"above the bound of a kill", Paused, afterKill("franz-go", 109)},
		{"of kafkajs after a kill", "", afterKill("kafkajs", 121)},
		{"from the beginning", Paused, func(e *Episode) { pause(&e.Streams[0], 0, 121) }},
		{"open at the end", Paused, func(e *Episode) { pause(&e.Streams[0], 159, 999) }},
		{"on a starved machine", "", func(e *Episode) {
			pause(&e.Streams[1], 101, 125)
			e.Starved = []Span{{102 * sec, 106 * sec}}
		}},
		{"on a machine that was starved at another time", Paused, func(e *Episode) {
			pause(&e.Streams[1], 101, 125)
			e.Starved = []Span{{130 * sec, 140 * sec}}
		}},
		{"of uploads without any bucket", "", func(e *Episode) {
			pause(&e.Streams[1], 100, 155)
			e.Want.NoHealthyBucket = true
		}},
		{"of uploads when the bucket is back", Paused, func(e *Episode) {
			pause(&e.Streams[1], 100, 156)
			e.Want.NoHealthyBucket = true
		}},
		{"of small writes without any bucket", Paused, func(e *Episode) {
			pause(&e.Streams[0], 100, 135)
			e.Want.NoHealthyBucket = true
		}},
		{"during an outage", "", inOutage("java", 155)},
		{"after an outage", Paused, inOutage("java", 156)},
		{"of kafka-go, which rejoins after an outage", "", inOutage("kafka-go", 175)},
		{"of kafkajs, which restarts after an outage", "", inOutage("kafkajs", 175)},
		{"of clients that are cut off", "", func(e *Episode) {
			pause(&e.Streams[0], 100, 170)
			e.Want.ClientsCutOff = true
		}},
		{"of clients that are cut off and never go on", Paused, func(e *Episode) {
			pause(&e.Streams[0], 100, 999)
			e.Want.ClientsCutOff = true
		}},
	})
}

func TestMembership(t *testing.T) {
	requireViolations(t, []doctored{
		{"the victim stays", StaysListed, func(e *Episode) { listing(e, 100, 180, "a", "b", "c") }},
		{"the victim stays, and may", "", func(e *Episode) {
			listing(e, 100, 180, "a", "b", "c")
			e.Want.Reaction = MayWithdraw
		}},
		{"the victim leaves, and must not", Moved, func(e *Episode) { e.Want.Reaction = NothingMoves }},
		{"the victim stays away", NoReturn, func(e *Episode) { listing(e, 150, 180, "a", "b") }},
		{"the victim leaves twice", Flaps, func(e *Episode) { listing(e, 120, 122, "a", "b", "c") }},
		{"the victim returns while it is sick", Flaps, func(e *Episode) { listing(e, 120, 180, "a", "b", "c") }},
		{"a healthy broker leaves", Moved, func(e *Episode) { listing(e, 160, 162, "a", "c") }},
		{"a healthy broker leaves a starved machine", "", func(e *Episode) {
			listing(e, 160, 162, "a", "c")
			e.Starved = []Span{{150 * sec, 159 * sec}}
		}},
		{"the witness misses a sample", "", func(e *Episode) { listing(e, 160, 162) }},
		{"the raft leadership goes back", Flaps, func(e *Episode) { e.Samples[79].RaftLeader = "c" }},
		{"a healthy raft leader is replaced", Moved, func(e *Episode) { between(e, 100, 110, func(s *Sample) { s.RaftLeader = "b" }) }},
		{"a starved machine has an election", "", func(e *Episode) {
			e.Samples[79].RaftLeader = "c"
			e.Starved = []Span{{177 * sec, 178 * sec}}
		}},
	})
}

func TestSignals(t *testing.T) {
	always := func(change func(*Sample)) func(*Episode) {
		return func(e *Episode) { between(e, 100, 180, change) }
	}
	requireViolations(t, []doctored{
		{"ready", Unreported, always(func(s *Sample) { s.Unready = nil })},
		{"an alert for another broker", Unreported, always(func(s *Sample) { s.Alerts = []Alert{{"Unhealthy", "object_store", "b"}} })},
		{"an alert for another cause", Unreported, always(func(s *Sample) { s.Alerts = []Alert{{"Unhealthy", "stale_state", "c"}} })},
		{"an alert after the fault", Unreported, func(e *Episode) { between(e, 100, 136, func(s *Sample) { s.Alerts = nil }) }},
		{"a status without the cause", Unreported, always(func(s *Sample) { s.Status = "c: it is sick\nb: object store" })},
		{"a status without the name", Unreported, always(func(s *Sample) { s.Status = "generic: the object store fails" })},
	})
}

func TestOtherBounds(t *testing.T) {
	requireViolations(t, []doctored{
		{"unread records", Lost, func(e *Episode) { e.Unread = []string{"record 7"} }},
		{"an old recovery point", RecoveryPoint, func(e *Episode) { e.Samples[30].RecoveryPoint = 30 * sec }},
		{"an old recovery point without any bucket", "", func(e *Episode) {
			e.Samples[30].RecoveryPoint = 30 * sec
			e.Want.NoArchive = true
		}},
		{"a bucket that is used", "", func(e *Episode) { overload(e, 80) }},
		{"a bucket that is not used", Collapse, func(e *Episode) { overload(e, 79) }},
		{"no clients", Inconclusive, func(e *Episode) { e.Streams = nil }},
		{"no Metadata", Inconclusive, func(e *Episode) { listing(e, 115, 140) }},
		{"a machine that is mostly starved", Inconclusive, func(e *Episode) { e.Starved = []Span{{100 * sec, 116 * sec}} }},
	})
}
