package verify

import (
	"fmt"
	"slices"
	"time"
)

// SlowRejoin is what a consumer of kafka-go or kafkajs loses if its coordinator has crashed, as it does with Apache Kafka. kafka-go forgets
// its member ID, backs off for 5 s, and then waits for the old member's session of 30 s. kafkajs retries the dead coordinator without
// asking for another, and then backs off for up to 30 s before it restarts.
const SlowRejoin = 35 * time.Second

// Pause is the longest time for which a stream got nothing done.
type Pause struct {
	*Stream
	Length time.Duration
}

// Client names the producer or consumer of a stream.
func (s *Stream) Client() string {
	role := "producer"
	if s.Consumer {
		role = "consumer"
	}
	return fmt.Sprintf("%s %s (%s)", s.Library, role, s.Route)
}

func (c *checker) checkPauses() {
	for i := range c.Streams {
		s := &c.Streams[i]
		longest := Pause{Stream: s}
		for _, gap := range s.gaps(c.Watched) {
			longest.Length = max(longest.Length, gap.length())
			if c.charged(s, gap) > c.maxPause(s) {
				c.fail(Paused, "%s, partition %d: %s from %s on", s.Client(), s.Partition, short(gap.length()), short(gap.Begin))
			}
		}
		c.result.Pauses = append(c.result.Pauses, longest)
		if !slices.ContainsFunc(s.Steps, func(at time.Duration) bool { return at > c.Fault.End }) {
			c.fail(Paused, "%s, partition %d: it does not go on after the fault", s.Client(), s.Partition)
		}
	}
}

// gaps are the times between the steps within a span. The last one is still open at its end.
func (s *Stream) gaps(watched Span) (gaps []Span) {
	last := watched.Begin
	for _, at := range s.Steps {
		if at > last && at < watched.End {
			gaps = append(gaps, Span{last, at})
			last = at
		}
	}
	return append(gaps, Span{last, watched.End})
}

// charged is the part of a gap during which the stream had a healthy way.
func (c *checker) charged(s *Stream, gap Span) time.Duration {
	switch {
	case c.Want.ClientsCutOff:
		return 0
	case c.Want.Outage, c.Want.NoHealthyBucket && s.Route == Bucket:
		gap = gap.within(Span{c.Fault.End, c.Watched.End})
	}
	if c.Want.Crash && s.Consumer && s.recoversSlowly() {
		return c.net(gap) - SlowRejoin
	}
	return c.net(gap)
}

func (c *checker) maxPause(s *Stream) time.Duration {
	if c.Want.Killed && !s.recoversSlowly() {
		return MaxPauseAfterKill
	}
	return MaxPause
}

// recoversSlowly reports whether the library's own backoff, and not the cluster, determines its pause after a crash.
func (s *Stream) recoversSlowly() bool { return s.Library == "kafka-go" || s.Library == "kafkajs" }
