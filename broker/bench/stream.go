package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/jepsen/cluster"
)

// zones have one broker of cpnode each.
var zones = []string{"a", "b", "c"}

func inZone(zone string) kgo.Opt { return kgo.ClientID("diskless_az=" + zone) }

// stream is a topic with a partition and a producer for each broker. Its records say when they were sent, and
// which offset they must get.
type stream struct {
	peer    *peer
	topic   string
	clients []*kgo.Client
	sent    int

	mu      sync.Mutex
	took    []time.Duration // since the last flush
	last    []time.Time     // of an answer, for each producer
	longest time.Duration   // that a producer went without an answer while it waited for one
	err     error
}

const streamRecord = 1 << 10

func (p *peer) stream(ctx context.Context, options ...kgo.Opt) (s *stream, err error) {
	s = &stream{peer: p, last: make([]time.Time, len(zones))}
	if err := p.awaitBrokers(ctx); err != nil {
		return nil, err
	}
	if s.topic, err = p.topic(ctx, "stream", len(zones)); err != nil {
		return nil, err
	}
	for _, zone := range zones {
		c, err := p.client(append(options, inZone(zone), kgo.DefaultProduceTopic(s.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(100_000))...)
		if err != nil {
			s.close()
			return nil, err
		}
		s.clients = append(s.clients, c)
		s.send(ctx) // finds the leader
	}
	if _, err := s.flush(ctx); err != nil {
		s.close()
		return nil, err
	}
	s.longest = 0
	return s, nil
}

// awaitBrokers returns when each broker knows all, so that clients are sent to that of their zone.
func (p *peer) awaitBrokers(ctx context.Context) error {
	return cluster.Eventually(ctx, "all brokers", func() (bool, error) {
		for _, addr := range p.addrs {
			c, err := kadm.NewOptClient(kgo.SeedBrokers(addr))
			if err != nil {
				return false, err
			}
			brokers, err := c.ListBrokers(ctx)
			if c.Close(); err != nil || len(brokers) < len(p.addrs) {
				return false, nil
			}
		}
		return true, nil
	})
}

func (s *stream) close() {
	for _, c := range s.clients {
		c.Close()
	}
}

func (s *stream) send(ctx context.Context) {
	at, offset, began, content := s.sent%len(zones), int64(s.sent/len(zones)), time.Now(), make([]byte, streamRecord)
	s.sent++
	binary.BigEndian.PutUint64(content, uint64(began.UnixNano()))
	binary.BigEndian.PutUint64(content[8:], uint64(offset))
	s.clients[at].Produce(ctx, &kgo.Record{Partition: int32(at), Value: content}, func(r *kgo.Record, err error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		now := time.Now()
		s.took, s.err = append(s.took, now.Sub(began)), cmp.Or(s.err, err, misplaced(r))
		s.longest, s.last[at] = max(s.longest, min(now.Sub(began), now.Sub(s.last[at]))), now
	})
}

func misplaced(r *kgo.Record) error {
	if want := int64(binary.BigEndian.Uint64(r.Value[8:])); r.Offset != want {
		return fmt.Errorf("record %d of partition %d has offset %d", want, r.Partition, r.Offset)
	}
	return nil
}

// write sends so many records a second, whatever the answers do.
func (s *stream) write(ctx context.Context, perSecond int, length time.Duration) {
	began, each := time.Now(), time.Second/time.Duration(perSecond)
	for due := time.Duration(0); due < length && ctx.Err() == nil; due += each {
		if wait := due - time.Since(began); wait > 0 {
			sleep.For(ctx, wait)
		}
		s.send(ctx)
	}
}

// flush waits for all answers, and returns how long each took.
func (s *stream) flush(ctx context.Context) (took []time.Duration, err error) {
	for _, c := range s.clients {
		err = errors.Join(err, c.Flush(ctx))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	took, s.took = s.took, nil
	return took, errors.Join(err, s.err)
}

// read reads so many records at one broker. It returns how old those were that were sent when it had begun to.
func (s *stream) read(ctx context.Context, zone string, records int) (ages []time.Duration, err error) {
	c, err := s.peer.client(inZone(zone), kgo.ConsumeTopics(s.topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	var began time.Time
	for records > 0 && err == nil {
		waiting, cancel := context.WithTimeout(ctx, time.Minute)
		fetches := c.PollFetches(waiting)
		cancel()
		began, err = cmp.Or(began, time.Now()), fetches.Err()
		fetches.EachRecord(func(r *kgo.Record) {
			records, err = records-1, cmp.Or(err, misplaced(r))
			if sent := time.Unix(0, int64(binary.BigEndian.Uint64(r.Value))); sent.After(began) {
				ages = append(ages, time.Since(sent))
			}
		})
	}
	return ages, err
}
