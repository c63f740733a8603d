package kafka

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/bench/internal/page"
)

// replayLimit ends a replay, which then counts by what it has read.
const replayLimit = 20 * time.Second

// replayer is a consumer of a cold replay. One in a zone reads at one broker.
type replayer struct {
	phase, text, zone string
	brokers           int64
}

var replayers = []replayer{{"zone", "in a zone", "b", 1}, {"spread", "without a zone", anyZone, int64(len(zones))}}

// replay reads the stream from its beginning with a new consumer.
func (s *stream) replay(ctx context.Context, zone string, limit time.Duration) (read int64, _ error) {
	c, err := s.consume(ctx, zone)
	if err != nil {
		return 0, err
	}
	defer c.close()
	missing, err := c.await(ctx, time.Now().Add(limit))
	return s.sent - missing, err
}

// coldReplay restarts the brokers and times a replay, from the creation of its consumer on.
func (s *stream) coldReplay(ctx context.Context, by replayer) (measured phase, read int64, err error) {
	s.closeProducers()
	s.peer.run.setting("no merging during the replay")
	if err := s.peer.restart(ctx, noMerging...); err != nil {
		return measured, 0, err
	}
	return s.timeReplay(ctx, by)
}

func (s *stream) timeReplay(ctx context.Context, by replayer) (measured phase, read int64, err error) {
	var c *consumer
	measured, err = s.peer.measure(ctx, by.phase, func() (err error) {
		if c, err = s.consume(ctx, by.zone); err != nil {
			return err
		}
		missing, err := c.await(ctx, time.Now().Add(replayLimit))
		read = s.sent - missing
		return err
	})
	if c != nil {
		c.close() // not timed: it waits for the broker to drop the fetch session
	}
	return measured, read, err
}

// reportReplay adds the row of a replay's speed, which an incomplete one misses.
func (s *stream) reportReplay(measured phase, read int64, figure, value string, t target) {
	if read < s.sent {
		value, t.missed = fmt.Sprintf("%s %% in %s s", number(100*ratio(read, s.sent)), number(measured.took.Seconds())), true
	}
	s.peer.run.withRequests(measured).report(figure, value, t)
}

func (s *stream) reportReplayRate(measured phase, read int64, figure string, least float64) {
	rate := measured.rate(read)
	s.reportReplay(measured, read, figure, number(rate)+" MB/s", atLeast(rate, least, " MB/s"))
}

// backlog writes so many MB into full objects, by producers in one zone. Each has five batches a
// partition in flight, so few partitions need many producers.
func (p *peer) backlog(ctx context.Context, partitions, producers int, megabytes float64) (*stream, error) {
	s, err := p.stream(ctx, streamConfig{partitions: partitions, route: viaBucket, producers: inZone("a", producers),
		settings: []clientSetting{linger(100 * time.Millisecond), {"10,000 buffered records (the backlog)", kgo.MaxBufferedRecords(10_000)}}})
	if err != nil {
		return nil, err
	}
	defer s.closeProducers()
	return s, p.withoutLatency(func() error { return s.fill(ctx, recordsIn(megabytes)) })
}

func replayUnmerged(ctx context.Context, r *run) error {
	partitions, total := size(r, 1000, 50), size(r, 60.0, 3)
	r.describe("cold replay of %s partitions, not merged yet, %s MB", number(partitions), number(total))
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		s, err := p.stream(ctx, streamConfig{partitions: partitions, route: viaBucket, producers: zones})
		if err != nil {
			return err
		}
		if err := s.fillAt(ctx, recordsIn(total), size(r, 10*time.Second, time.Second)); err != nil {
			return err
		}
		for _, by := range replayers {
			measured, read, err := s.coldReplay(ctx, by)
			if err != nil {
				return err
			}
			took := measured.took.Seconds()
			s.reportReplay(measured, read, "consumer "+by.text, number(took)+" s", atMost(took, 2, " s"))
			r.atMost(fmt.Sprintf("GETs an object and broker, of %d objects", measured.ObjectsRead()), ratio(measured.Gets, measured.ObjectsRead()*by.brokers), 1.5, "")
		}
		return nil
	}, noMerging...)
}

func replayMerged(ctx context.Context, r *run) error {
	partitions, total := size(r, 1000, 50), size(r, 460.0, 20)
	r.describe("cold replay of %s merged partitions, %s MB", number(partitions), number(total))
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		s, err := p.stream(ctx, streamConfig{partitions: partitions, route: viaBucket, producers: zones[:1]})
		if err != nil {
			return err
		}
		err = p.withoutLatency(func() error {
			const rounds = 64 // each is a row of every partition; the merger leaves few rows alone
			for range rounds {
				if err := s.fill(ctx, recordsIn(total)/rounds); err != nil {
					return err
				}
			}
			s.closeProducers()
			return p.mergeAll(ctx)
		})
		if err != nil {
			return err
		}
		for _, by := range replayers {
			measured, read, err := s.coldReplay(ctx, by)
			if err != nil {
				return err
			}
			s.reportReplayRate(measured, read, "consumer "+by.text, 200)
			r.atMost("bytes read for a byte served", ratio(measured.GetBytes, read*recordBytes), 1.3, "")
			r.atLeast("of them from merged objects", 100*ratio(measured.Matching(isMerged).GetBytes, measured.GetBytes), 90, " %")
		}
		return nil
	}, append([]string{"--produce.commit.interval.ms", "50"}, noMerging...)...) // shortens the set-up
}

// mergeAll runs the merger until it finds nothing more to do.
func (p *peer) mergeAll(ctx context.Context) error {
	if err := p.restart(ctx, "--merge.min.age.ms", "0", "--merge.max.bytes.per.second", "0"); err != nil {
		return err
	}
	for {
		p.bucket.Reset()
		merger := exec.CommandContext(ctx, p.run.binary, "worker", "run", "merger", "--endpoints", strings.Join(p.cluster.URLs(), ","))
		if out, err := merger.CombinedOutput(); err != nil {
			return fmt.Errorf("worker run merger: %w: %s", err, out)
		}
		if p.bucket.Stats().Puts == 0 {
			return nil
		}
	}
}

// replayOnePartition compares the bucket with Apache Kafka's page cache, from which it reads a second time.
func replayOnePartition(ctx context.Context, r *run) error {
	total, by := size(r, 1000.0, 30), replayers[0]
	r.describe("cold replay of one partition, %s MB", number(total))
	var own float64
	err := r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		s, err := p.backlog(ctx, 1, 8, total)
		if err != nil {
			return err
		}
		measured, read, err := s.coldReplay(ctx, by)
		if err != nil {
			return err
		}
		own = measured.rate(read)
		s.reportReplay(measured, read, "consumer "+by.text, number(own)+" MB/s", target{})
		r.note("bytes read for a byte served", ratio(measured.GetBytes, read*recordBytes), "")
		return nil
	}, noMerging...)
	if err != nil || r.kafka == "" {
		return err
	}
	return r.onKafka(ctx, func(ctx context.Context, p *peer) error {
		s, err := p.backlog(ctx, 1, 8, total)
		if err != nil {
			return err
		}
		flushDisks()
		if _, err := s.replay(ctx, by.zone, replayLimit); err != nil {
			return err
		}
		measured, read, err := s.timeReplay(ctx, by)
		r.note(p.name+", from its page cache", measured.rate(read), " MB/s")
		r.note("against Apache Kafka", ratio(own, measured.rate(read)), " times")

		const row = "one consumer replays a partition"
		r.publish(page.Throughput, row, cpnodeName, number(own)+" MB/s")
		r.publish(page.Throughput, row, kafkaName, number(measured.rate(read))+" MB/s")
		return err
	})
}
