package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// streamConfig describes a topic and its producers.
type streamConfig struct {
	partitions int
	route      route
	producers  []string // the zone of each
	settings   []clientSetting
	// sticky is how many records in a row go to one partition; 0 is 1.
	sticky int64
	// timestamp is that of a partition's nth record; nil: the time of sending.
	timestamp func(partition int32, n int64) time.Time
	// value returns the nth record's value; nil: a stamp and random bytes. Consumers can verify only the latter.
	value func(n int64) []byte
}

// clientSetting is a franz-go option with its description for the report.
type clientSetting struct {
	text   string
	option kgo.Opt
}

func linger(d time.Duration) clientSetting {
	return clientSetting{fmt.Sprintf("linger %d ms", d.Milliseconds()), kgo.ProducerLinger(d)}
}

// inZone is the zones of n producers in one.
func inZone(zone string, n int) []string { return slices.Repeat([]string{zone}, n) }

func (c streamConfig) String() string {
	text := "1 producer in zone " + c.producers[0]
	if c.producers[0] == anyZone {
		text = "1 producer without a zone"
	}
	if len(c.producers) > 1 {
		text = fmt.Sprintf("%d producers in zone %s", len(c.producers), strings.Join(slices.Compact(slices.Sorted(slices.Values(c.producers))), ", "))
	}
	for _, setting := range c.settings {
		text += ", " + setting.text
	}
	return text
}

// stream is a topic with its producers. Records go to the partitions in turn, and every producer
// writes every partition. Its methods are for one goroutine at a time.
type stream struct {
	streamConfig
	peer    *peer
	topic   string
	clients []*kgo.Client
	sent    int64
	promise func(*kgo.Record, error) // acknowledged, bound once

	mu      sync.Mutex
	took    latencies       // since the last flush
	lastAck []time.Duration // by producer
	longest time.Duration   // that a producer went without an acknowledgement while it waited for one
	err     error
}

// stream creates a topic and its producers.
func (p *peer) stream(ctx context.Context, config streamConfig) (*stream, error) {
	topic, err := p.createTopic(ctx, config.partitions, config.route)
	if err != nil {
		return nil, err
	}
	return p.streamTo(topic.Topic, config)
}

// streamTo creates the producers of an empty topic.
func (p *peer) streamTo(topic string, config streamConfig) (*stream, error) {
	p.run.setting(config.String())
	s := &stream{streamConfig: config, peer: p, topic: topic, lastAck: make([]time.Duration, len(config.producers))}
	s.promise = s.acknowledged
	options := []kgo.Opt{kgo.DefaultProduceTopic(s.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression())}
	for _, setting := range config.settings {
		options = append(options, setting.option)
	}
	for _, zone := range config.producers {
		c, err := p.client(zone, options...)
		if err != nil {
			return nil, err
		}
		s.clients = append(s.clients, c)
	}
	return s, nil
}

// warmUp has each producer write each partition, so that metadata, producer ids and connections
// are there before anything is timed.
func (s *stream) warmUp(ctx context.Context) error {
	err := s.fill(ctx, int64(s.partitions*len(s.clients)))
	s.longest = 0
	return err
}

func (s *stream) closeProducers() {
	for _, c := range s.clients {
		c.Close()
	}
}

// send waits only where the producer's buffer is full.
func (s *stream) send(ctx context.Context) {
	partitions, producers := int64(s.partitions), int64(len(s.clients))
	sticky := max(s.sticky, 1)
	partition, round := s.sent/sticky%partitions, s.sent/sticky/partitions*sticky+s.sent%sticky
	producer := (partition + round) % producers
	s.sent++
	r := s.nextRecord()
	r.Partition = int32(partition)
	if s.timestamp != nil {
		r.Timestamp = s.timestamp(r.Partition, round)
	}
	sent := stamp{sent: now(), sequence: round / producers, partition: r.Partition, producer: int32(producer)}
	if s.value != nil {
		s.clients[producer].Produce(ctx, r, func(_ *kgo.Record, err error) { s.account(sent, err) })
		return
	}
	sent.encode(r.Value)
	s.clients[producer].Produce(ctx, r, s.promise)
}

// nextRecord takes only stamped records from the pool, whose values must stay random.
func (s *stream) nextRecord() *kgo.Record {
	if s.value != nil {
		return &kgo.Record{Value: s.value(s.sent)}
	}
	r := recordPool.Get().(*kgo.Record)
	*r = kgo.Record{Value: r.Value}
	return r
}

func (s *stream) acknowledged(r *kgo.Record, err error) {
	s.account(decodeStamp(r.Value), err)
	if err == nil {
		recordPool.Put(r)
	}
}

func (s *stream) account(sent stamp, err error) {
	at := now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.took, s.err = append(s.took, at-sent.sent), cmp.Or(s.err, err)
	s.longest = max(s.longest, at-max(sent.sent, s.lastAck[sent.producer]))
	s.lastAck[sent.producer] = at
}

// write produces at the given rate without waiting for acknowledgements. It returns the number of records sent,
// which is lower if full producer buffers blocked it.
func (s *stream) write(ctx context.Context, perSecond int64, length time.Duration) (sent int64) {
	const shortestSleep = 2 * time.Millisecond // waking for each record would cost more than sending it
	began, interval := now(), time.Second/time.Duration(perSecond)
	for due := time.Duration(0); due < length && ctx.Err() == nil; due += interval {
		elapsed := now() - began
		if elapsed > length+length/100 {
			break
		}
		if due > elapsed {
			sleep.For(ctx, max(due-elapsed, shortestSleep))
		}
		s.send(ctx)
		sent++
	}
	return sent
}

// fill produces records at full speed, and waits for their acknowledgements.
func (s *stream) fill(ctx context.Context, records int64) error {
	for ; records > 0 && ctx.Err() == nil; records-- {
		s.send(ctx)
	}
	_, err := s.flush(ctx)
	return err
}

// fillAt is fill at a rate, which decides how many objects and rows the records become.
func (s *stream) fillAt(ctx context.Context, records int64, length time.Duration) error {
	sent := s.write(ctx, int64(float64(records)/length.Seconds()), length)
	return s.fill(ctx, records-sent)
}

// flush waits for all acknowledgements, and returns how long each took since the last flush.
func (s *stream) flush(ctx context.Context) (took latencies, err error) {
	for _, c := range s.clients {
		err = cmp.Or(err, c.Flush(ctx))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	took, s.took = s.took, nil
	if err = errors.Join(err, s.err); err != nil {
		err = fmt.Errorf("producing: %w", err)
	}
	return took, err
}
