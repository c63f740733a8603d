package broker

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/broker/internal/errcode"
	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/purger/objectstore"
	"github.com/cpnode/cpnode/store"
)

// maxFetchWait bounds how long a fetch may be parked.
const maxFetchWait = 30 * time.Second

// fetch answers with the records from given offsets on, looked up when earlier answers are on
// their way: no more than one answer of a client waits in memory.
func (b *Broker) fetch(ctx context.Context, c *call, r *kmsg.FetchRequest) func() kmsg.Response {
	return func() kmsg.Response { return b.fetchNow(ctx, c, r) }
}

// fetchNow is parked while there are fewer bytes than the client wants, until this node's state
// moves or the client's time is over.
func (b *Broker) fetchNow(ctx context.Context, c *call, r *kmsg.FetchRequest) kmsg.Response {
	if r.SessionEpoch > 0 { // sessions are not kept: session 0 says so, and each fetch is whole
		return &kmsg.FetchResponse{ErrorCode: kerr.FetchSessionIDNotFound.Code}
	}
	over := time.NewTimer(min(time.Duration(r.MaxWaitMillis)*time.Millisecond, maxFetchWait))
	defer over.Stop()
	for {
		moved := b.plane.Moved() // before the look, so that no move is missed
		f := b.newFetch(ctx, c, r)
		f.find()
		f.read(f.parts)
		if f.findAgain(); f.failed || f.bytes >= int(r.MinBytes) || !parked(c.conn, moved, over.C) {
			f.withhold()
			b.metrics.fetched.Add(float64(f.bytes))
			f.refuseEnds()
			return &fetched{FetchResponse: f.response, chosen: f.chosen, bytes: f.bytes, broker: b}
		}
		b.answering.Add(-int64(f.bytes))
		c.repeated = true
	}
}

// parked waits for a look that may find more, and says whether there is one.
func parked(c *connection, moved <-chan struct{}, over <-chan time.Time) bool {
	select {
	case <-moved:
		return true
	case <-over:
	case <-c.ended:
	}
	return false
}

// withhold takes records out of the answer whose right was taken while they were read, or waited for more.
func (f *fetching) withhold() {
	before := f.bytes
	for _, p := range f.parts {
		if p.bytes > 0 && !f.call.seesTopic(p.topic) {
			f.fail(p.answer, topicRefused)
			p.take(&ops.FoundBatches{LogStartOffset: -1, HighWatermark: -1})
			f.bytes, p.bytes = f.bytes-p.bytes, 0
		}
	}
	if f.bytes < before {
		f.chosen = slices.DeleteFunc(f.chosen, func(c chosenBatch) bool { return c.part.bytes == 0 })
		f.broker.answering.Add(int64(f.bytes - before))
	}
}

// refuseEnds sends clients that have read all of a partition to another broker when this one is out
// of service: it may not hear of what follows. What it has can still be read.
func (f *fetching) refuseEnds() {
	if f.broker.brokers.InService() {
		return
	}
	for _, p := range f.parts {
		if p.answer.ErrorCode == 0 && p.bytes == 0 {
			p.answer.ErrorCode = kerr.NotLeaderForPartition.Code
		}
	}
}

// fetching is one look at the partitions of a fetch.
type fetching struct {
	broker   *Broker
	ctx      context.Context
	call     *call
	request  *kmsg.FetchRequest
	response *kmsg.FetchResponse
	parts    []*fetchedPart
	chosen   []chosenBatch // what the answer will hold, in the order in which it was read
	bytes    int
	failed   bool // a partition has an error, which is not kept waiting
}

// fetchedPart is one partition.
type fetchedPart struct {
	place  int // in the answer
	topic  string
	answer *kmsg.FetchResponseTopicPartition
	find   ops.FindBatches
	found  *ops.FoundBatches
	bytes  int
	full   bool // it takes no more records
	gone   bool // an object is, which this node's state names
}

// newFetch names every partition that was asked for in the answer, also those that will have
// no bytes: Java drops what is left out.
func (b *Broker) newFetch(ctx context.Context, c *call, r *kmsg.FetchRequest) *fetching {
	f := &fetching{broker: b, ctx: ctx, call: c, request: r, response: kmsg.NewPtrFetchResponse()}
	f.response.Topics = make([]kmsg.FetchResponseTopic, len(r.Topics))
	for i := range r.Topics {
		asked, topic := &r.Topics[i], &f.response.Topics[i]
		topic.Topic, topic.TopicID = asked.Topic, asked.TopicID
		topic.Partitions = make([]kmsg.FetchResponseTopicPartition, len(asked.Partitions))
		for j := range asked.Partitions {
			f.add(asked, &asked.Partitions[j], &topic.Partitions[j])
		}
	}
	return f
}

func (f *fetching) add(topic *kmsg.FetchRequestTopic, asked *kmsg.FetchRequestTopicPartition, p *kmsg.FetchResponseTopicPartition) {
	*p = kmsg.NewFetchResponseTopicPartition()
	p.Partition, p.HighWatermark, p.LastStableOffset, p.LogStartOffset = asked.Partition, -1, -1, -1
	p.RecordBatches = []byte{} // null is not what clients expect
	info, code := f.broker.partition(f.ctx, f.call, topic.Topic, store.TopicID(topic.TopicID), asked.Partition)
	if info == nil {
		f.fail(p, code)
		return
	}
	f.parts = append(f.parts, &fetchedPart{place: len(f.parts), topic: info.TopicName, answer: p, find: ops.FindBatches{
		TopicID: info.TopicID, Partition: asked.Partition, StartingOffset: asked.FetchOffset, MaxPartitionFetchBytes: max(asked.PartitionMaxBytes, 0)}})
}

func (f *fetching) fail(p *kmsg.FetchResponseTopicPartition, code int16) {
	p.ErrorCode, f.failed = code, true
}

// find asks this node's state where the records lie. That may lag: what it lacks is asked once
// more of the whole cluster, before a client hears that something does not exist.
func (f *fetching) find() {
	if len(f.parts) == 0 || !f.ask(f.parts, api.Stale()) {
		return
	}
	var doubtful []*fetchedPart
	for _, p := range f.parts {
		if p.found.Error != ops.None {
			doubtful = append(doubtful, p)
		}
	}
	f.askAll(doubtful)
}

// findAgain asks the whole cluster where records lie now whose object is gone: batches are merged, and
// this node may not have heard of it.
func (f *fetching) findAgain() {
	var moved []*fetchedPart
	for _, p := range f.parts {
		if p.gone {
			p.full, moved = false, append(moved, p)
		}
	}
	f.askAll(moved)
	f.read(moved)
}

// askAll asks the whole cluster, whose word is final.
func (f *fetching) askAll(parts []*fetchedPart) {
	if len(parts) == 0 || !f.ask(parts) {
		return
	}
	for _, p := range parts {
		if p.found.Error != ops.None {
			f.fail(p.answer, errcode.Of(p.found.Error))
			f.broker.topics.Invalidate(p.find.TopicID, p.answer.ErrorCode)
		}
	}
}

func (f *fetching) ask(parts []*fetchedPart, options ...api.Option) bool {
	request := &ops.FindBatchesRequest{FetchMaxBytes: min(max(f.request.MaxBytes, 0), f.broker.config.MaxFetchBytes), Inline: f.broker.readsInline()}
	for _, p := range parts {
		request.Requests = append(request.Requests, p.find)
	}
	found, err := f.broker.plane.FindBatches(f.ctx, request, options...)
	if err != nil {
		for _, p := range parts {
			f.fail(p.answer, kerr.NotLeaderForPartition.Code)
			p.take(&ops.FoundBatches{Error: ops.NotLeaderOrFollower, LogStartOffset: -1, HighWatermark: -1})
		}
		return false
	}
	for i, p := range parts {
		p.take(&found.Responses[i])
	}
	return true
}

func (p *fetchedPart) take(found *ops.FoundBatches) {
	p.found = found
	p.answer.HighWatermark, p.answer.LastStableOffset, p.answer.LogStartOffset = found.HighWatermark, found.HighWatermark, found.LogStartOffset
}

// read fills in the records, several objects at a time.
func (f *fetching) read(parts []*fetchedPart) {
	type row struct {
		part    *fetchedPart
		batch   *ops.FoundBatch
		content chan readRow
	}
	var rows []row
	for _, p := range parts {
		if p.found == nil || p.found.Error != ops.None {
			continue
		}
		for i := range p.found.Batches {
			rows = append(rows, row{p, &p.found.Batches[i], make(chan readRow, 1)})
		}
	}
	const atOnce = 16
	for _, r := range rows[:min(atOnce, len(rows))] {
		go f.readRow(r.batch, r.content)
	}
	budget := int(min(max(f.request.MaxBytes, 0), f.broker.config.MaxFetchBytes))
	for i, r := range rows {
		got := <-r.content
		if next := i + atOnce; next < len(rows) {
			go f.readRow(rows[next].batch, rows[next].content)
		}
		f.take(r.part, r.batch, got, budget)
	}
}

type readRow struct {
	content []byte
	err     error
}

func (f *fetching) readRow(b *ops.FoundBatch, to chan<- readRow) {
	content, err := f.broker.reader.row(f.ctx, b)
	to <- readRow{content, err}
}

// take adds to an answer what it has room for of a row: whole batches, from the offset on that
// was asked for. The first batch of the whole answer always has room.
func (f *fetching) take(p *fetchedPart, row *ops.FoundBatch, got readRow, budget int) {
	if p.answer.ErrorCode != 0 || p.full {
		return
	}
	if got.err != nil {
		f.lost(p, row, got.err)
		return
	}
	offset := row.BaseOffset
	for rest := got.content; len(rest) > 0; {
		batch, after, ok := recordbatch.Cut(rest)
		if !ok {
			f.lost(p, row, recordbatch.ErrUnreadable)
			return
		}
		rest = after
		next := offset + int64(batch.LastDelta()) + 1
		if next <= p.find.StartingOffset {
			offset = next
			continue
		}
		if f.bytes > 0 && (f.bytes+len(batch) > budget || p.bytes+len(batch) > int(p.find.MaxPartitionFetchBytes) ||
			f.broker.answering.Load() > f.broker.config.MemoryBytes) {
			p.full = true
			return
		}
		f.chosen = append(f.chosen, chosenBatch{p, batch, offset, row})
		f.bytes, p.bytes = f.bytes+len(batch), p.bytes+len(batch)
		f.broker.answering.Add(int64(len(batch)))
		offset = next
	}
}

// lost is about records that the control plane names, and the store does not give. Nothing is
// skipped: with what was read before them the client comes again, and then hears of it.
func (f *fetching) lost(p *fetchedPart, row *ops.FoundBatch, err error) {
	p.full = true
	if f.ctx.Err() != nil || p.bytes > 0 {
		return
	}
	if errors.Is(err, objectstore.ErrNotFound) && !p.gone {
		p.gone = true
		return
	}
	level := f.broker.logger.Warn
	if errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, recordbatch.ErrUnreadable) {
		level = f.broker.logger.Error
	}
	f.broker.reader.failed.Say(row.ObjectKey, func() {
		level("kafka: records cannot be read from the object store", "topic", row.TopicName, "partition", row.Partition, "offset", row.BaseOffset, "object", row.ObjectKey, "error", err)
	})
	f.fail(p.answer, kerr.KafkaStorageError.Code)
}
