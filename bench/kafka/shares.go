package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// entriesDuring measures a phase, and counts all its log entries. For Apache Kafka they are 0.
func (p *peer) entriesDuring(ctx context.Context, name string, do func() error) (_ phase, entries float64, _ error) {
	index := func() (float64, error) {
		if p.cluster == nil {
			return 0, nil
		}
		return p.gauge(ctx, "cpnode_applied_index")
	}
	var before, after float64
	measured, err := p.measure(ctx, name, func() (err error) {
		if before, err = index(); err != nil {
			return err
		}
		if err := do(); err != nil {
			return err
		}
		after, err = index()
		return err
	})
	return measured, after - before, err
}

// shareWrites counts what holders and coordinators have written. The applied index would include the leader's digests.
func (p *peer) shareWrites(ctx context.Context) (float64, error) {
	const series = `cpnode_requests_total{operation="%s",outcome="OK"}`
	return scrape(ctx, p.cluster.Nodes,
		fmt.Sprintf(series, "claim-share-partitions"), fmt.Sprintf(series, "put-share-partitions"), fmt.Sprintf(series, "put-group"))
}

// shareSingles times at most the middle half of a backlog: the members have warmed up, and no partition is exhausted.
func shareSingles(ctx context.Context, r *run) error {
	const partitions = 6
	members, records := size(r, 200, 20), size[int64](r, 80_000, 2000)
	r.describe("%d members of a share group acknowledge single records of %d partitions", members, partitions)
	var rates []float64
	err := r.onBoth(ctx, func(ctx context.Context, p *peer) error {
		s, err := p.jobs(ctx, partitions, records)
		if err != nil {
			return err
		}
		c, err := s.join(members, s.oneAtATime()...)
		if err != nil {
			return err
		}
		defer c.close()
		sleep.For(ctx, p.settleTime())
		c.start(ctx, acceptNow)
		if _, err := c.progress(ctx, records/4, 8*time.Second); err != nil {
			return err
		}
		var accepted int64
		measured, entries, err := p.entriesDuring(ctx, "singles", func() (err error) {
			accepted, err = c.progress(ctx, records/4*3, r.length(8*time.Second, time.Second))
			return err
		})
		if err != nil {
			return err
		}
		rates = append(rates, float64(accepted)/measured.took.Seconds())
		r.note(p.name, rates[len(rates)-1], " records a second")
		r.note(p.name+", the brokers' CPU for a record", ratio(float64(measured.cpu.Microseconds()), float64(accepted)), " µs")
		if p.cluster != nil {
			r.atLeast("acknowledging requests for a log entry", ratio(float64(accepted), entries), 10, "")
		}
		return nil
	})
	if err == nil && len(rates) > 1 {
		r.atLeast("against Apache Kafka", ratio(rates[0], rates[1]), 1, " times")
	}
	return err
}

// shareBacklog has objects with records of all partitions, and several times what a broker's cache holds.
func shareBacklog(ctx context.Context, r *run) error {
	members, partitions, total := size(r, 50, 5), size(r, 100, 10), size(r, 1000.0, 20)
	r.describe("%d members read a backlog of %d partitions, %s MB", members, partitions, number(total))
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		s, err := p.backlog(ctx, partitions, 2, total)
		if err != nil {
			return err
		}
		consumers, err := s.readAsGroup(ctx, "consumer", members, kgo.ConsumerGroup("consumers"))
		if err != nil {
			return err
		}
		if err := p.startAtEarliest(ctx, s.topic); err != nil {
			return err
		}
		shared, err := s.readAsGroup(ctx, "share", members, kgo.ShareGroup(s.topic))
		if err != nil {
			return err
		}
		r.atMost("GETs against the consumer group's", ratio(shared.Gets, consumers.Gets), 1.2, " times")
		return nil
	}, noMerging...)
}

// readAsGroup includes the joining, during which clients fetch already.
func (s *stream) readAsGroup(ctx context.Context, kind string, members int, group kgo.Opt) (phase, error) {
	p, r := s.peer, s.peer.run
	if err := p.emptyCaches(ctx); err != nil {
		return phase{}, err
	}
	var c *crowd
	measured, err := p.measure(ctx, kind, func() (err error) {
		if c, err = s.join(members, group); err != nil {
			return err
		}
		sleep.For(ctx, p.settleTime())
		c.start(ctx, acceptLater)
		return c.await(ctx, "the whole backlog", func() bool { return c.received == s.sent })
	})
	if err != nil {
		return measured, err
	}
	c.close()
	perObject := ratio(measured.Gets, measured.ObjectsRead()*int64(len(zones)))
	r.withRequests(measured).note(kind+" group, GETs an object and broker", perObject, "")
	r.note("bytes read for a byte served", ratio(measured.GetBytes, s.sent*recordBytes), "")
	return measured, nil
}

// shareIdle has a few members that each renew the lock of one record. The others have nothing to acquire.
func shareIdle(ctx context.Context, r *run) error {
	const partitions, renewEvery = 6, 100 * time.Millisecond
	members := size(r, 50, 2*partitions)
	r.describe("%d idle members of a share group, and %d that renew locks", members-partitions, partitions)
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		s, err := p.stream(ctx, streamConfig{partitions: partitions, route: viaBucket, producers: zones[:1]})
		if err != nil {
			return err
		}
		if err := errors.Join(s.fill(ctx, partitions), p.startAtEarliest(ctx, s.topic)); err != nil {
			return err
		}
		var holding, renewals atomic.Int64
		c, err := s.join(members, append(s.oneAtATime(), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if results.Ok() {
				renewals.Add(int64(len(results)))
			}
		}))...)
		if err != nil {
			return err
		}
		c.start(ctx, func(ctx context.Context, member *kgo.Client) (err error) {
			holding.Add(1)
			for err == nil {
				member.MarkAcks(kgo.AckRenew)
				err = errors.Join(member.FlushAcks(ctx), sleep.For(ctx, renewEvery))
			}
			return err
		})
		if err := c.await(ctx, "all records to be acquired", func() bool { return holding.Load() >= s.sent }); err != nil {
			return err
		}
		sleep.For(ctx, p.settleTime())
		renewals.Store(0)
		before, err := p.shareWrites(ctx)
		if err != nil {
			return err
		}
		measured, err := p.measure(ctx, "idle", func() error { return sleep.For(ctx, r.length(6*time.Second, time.Second)) })
		if err != nil {
			return err
		}
		after, err := p.shareWrites(ctx)
		if err != nil {
			return err
		}
		r.atLeast("confirmed renewals in "+number(measured.took.Seconds())+" s", float64(renewals.Load()), partitions, "")
		r.atMost("writes to the control plane", after-before, 0, "")
		r.atMost("GETs", float64(measured.Gets), 0, "")
		return nil
	})
}
