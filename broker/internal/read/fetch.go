package read

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// maxPark bounds how long a fetch waits for records to be committed.
	maxPark = 30 * time.Second
	// A fetch that has some records waits for its other reads until max.wait is over, at most maxReadWait. If it has min.bytes
	// it waits only for linger. minLinger catches reads that finish at about the same time.
	maxReadWait, linger, minLinger = 500 * time.Millisecond, 50 * time.Millisecond, 5 * time.Millisecond
	// ampleBytes are sent without lingering, so that the client handles them while the other reads go on.
	ampleBytes = 4 << 20
	// storeWait is how long a fetch without any record waits for the store. It is below the timeouts of clients.
	storeWait = 5 * time.Second
	// yieldAfter is how often a parked fetch checks whether other requests wait for its memory.
	yieldAfter = time.Second
	// starveAfter is how long a partition yields to the older records of other partitions before it gets priority.
	starveAfter = time.Second
	// retryAfter is how long a partition repeats a storage error without reading. Clients may retry at once, which would cause
	// endless GETs and use up the budget of their other partitions. It is also the longest wait of a fetch that repeats a transient error.
	retryAfter = 500 * time.Millisecond
)

// Client is the sender of a fetch, as the broker sees it.
type Client interface {
	// Resolve returns the topic of a partition, or the error code for the client.
	Resolve(ctx context.Context, name string, id store.TopicID, partition int32) (*ops.TopicInfo, int16)
	// Gone is called for a topic that the control plane no longer has.
	Gone(id store.TopicID)
	// MayRead reports whether the client still has the permission.
	MayRead(topic string) bool
	// AccessVersion changes when permissions do.
	AccessVersion() uint64
	// InTheWay reports whether the request holds memory that other requests wait for.
	InTheWay() bool
	// Leaders returns the brokers that Metadata would name as leaders.
	Leaders(ctx context.Context) cluster.Leaders
	// Stays reports whether the client is served although the broker is out of service.
	Stays() bool
	// Relocation returns nil, except once after a change of the brokers. Its result reports which partitions have a new leader.
	Relocation(ctx context.Context) (moves func(topic *ops.TopicInfo, partition int32) bool)
	// PreferredReplicas returns nil unless the client is in another rack. Its result names the broker there for a partition.
	PreferredReplicas(ctx context.Context) (replicaOf func(topic *ops.TopicInfo, partition int32) *cluster.Broker)
	// Counter returns a function that receives the record bytes of each partition in a response; nil if they are not counted.
	Counter(ctx context.Context) (count func(topic *ops.TopicInfo, bytes int))
}

// Consumer serves the fetches of one connection, one at a time, and owns the connection's fetch session.
type Consumer struct {
	reader        *Reader
	gone          <-chan struct{}
	session       session
	ahead         readAhead
	timer         *time.Timer
	lookups       uint64
	accessVersion uint64
	isolation     isolation // of the latest request
}

// NewConsumer returns the consumer of a connection. gone is closed when the client has left; the caller then closes it.
func (r *Reader) NewConsumer(gone <-chan struct{}) *Consumer {
	c := &Consumer{reader: r, gone: gone, timer: time.NewTimer(maxPark)}
	c.timer.Stop()
	c.session.reader = r
	c.session.inbox.wake = make(chan struct{}, 1)
	c.ahead.reader = r
	c.ahead.ready = make(chan struct{}, 1)
	return c
}

// Close ends the session, and cancels the reads that have not begun.
func (c *Consumer) Close() {
	c.ahead.mu.Lock()
	defer c.ahead.mu.Unlock()
	c.ahead.release()
	c.session.clear()
}

// fetch is one request.
type fetch struct {
	*Consumer
	ctx      context.Context
	client   Client
	request  *kmsg.FetchRequest
	began    time.Time
	maxBytes int64
	epoch    int32 // the leader epoch at the latest lookup

	available int64 // bytes of the active partitions
	satisfied bool  // waiting would not help: a partition has a new error, or more than fits the response
	failing   bool  // a partition repeats a transient error
	rows      int64 // its contribution to reader.rows
}

// Fetch responds when there are min.bytes of records, or max.wait is over. The caller releases the response.
func (c *Consumer) Fetch(ctx context.Context, client Client, r *kmsg.FetchRequest) *Response {
	c.ahead.mu.Lock()
	defer c.ahead.mu.Unlock()
	full, problem := c.session.update(r)
	if problem != nil {
		return c.reader.encode(r, problem.Code, 0, nil, currentLeaders{})
	}
	f := fetch{
		Consumer: c,
		ctx:      ctx,
		client:   client,
		request:  r,
		began:    time.Now(),
		maxBytes: int64(min(max(r.MaxBytes, 0), c.reader.config.MaxFetchBytes)),
	}
	f.await()
	sent, behind := f.collect()
	if !c.reader.config.InService() && !client.Stays() {
		f.redirect()
	}
	if full == nil {
		full = filter(c.session.active, (*partition).hasChanged)
	}
	response := c.reader.encode(r, 0, c.session.id, full, f.leadersFor(full))
	if sent > 0 {
		f.count()
	}
	c.ahead.finishFetch(sent, behind)
	c.session.rotate()
	c.reader.rows.Add(-f.rows)
	return response
}

func (f *fetch) count() {
	count := f.client.Counter(f.ctx)
	for _, p := range f.session.active {
		if count != nil && p.size > 0 {
			count(p.topic.info, p.size)
		}
	}
}

// await returns when the control plane has enough records, or max.wait is over. It reads no object.
func (f *fetch) await() {
	version := f.client.AccessVersion()
	level := isolationOf(f.request.IsolationLevel)
	if version != f.accessVersion || level != f.isolation {
		f.accessVersion = version
		f.isolation = level
		f.session.each(f.session.activate)
	}
	f.session.changed()
	f.lookUpRows(f.session.active)
	f.redirectMoved()
	f.redirectToRack()
	if f.enough() || f.request.MaxWaitMillis <= 0 || len(f.session.topics) == 0 {
		return
	}
	f.ahead.release()
	park := maxPark
	if f.failing {
		park = retryAfter
	}
	defer f.timer.Stop()
	for until := time.Now().Add(min(f.maxWait(), park)); ; {
		f.timer.Reset(aligned(min(time.Until(until), yieldAfter)))
		for !f.enough() && f.sleep(f.session.inbox.wake) {
			f.lookUpRows(f.session.changed())
		}
		if f.enough() || f.clientGone() || !time.Now().Before(until) || f.client.InTheWay() {
			return
		}
	}
}

// aligned rounds a long wait up to the next tick. An idle consumer mostly costs the wake-up of a thread, and consumers that
// time out together share one.
func aligned(wait time.Duration) time.Duration {
	const tick, shortest = 10 * time.Millisecond, 250 * time.Millisecond
	if wait < shortest {
		return wait
	}
	return wait + tick - time.Duration(time.Now().Add(wait).UnixNano())%tick
}

func (f *fetch) maxWait() time.Duration {
	return time.Duration(f.request.MaxWaitMillis) * time.Millisecond
}

func (f *fetch) enough() bool {
	return f.satisfied || f.available >= int64(f.request.MinBytes) || f.available > f.maxBytes || f.rows >= maxRowsPerLookup
}

// sleep waits for a signal. It returns false if the timer fires or the client disconnects first.
func (f *fetch) sleep(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	case <-f.timer.C:
	case <-f.gone:
	}
	return false
}

// lookUpRows finds the rows of partitions in the control plane.
func (f *fetch) lookUpRows(partitions []*partition) {
	f.lookups++
	cursors := make([]*cursor, 0, len(partitions))
	held := f.rows
	f.epoch = f.reader.config.LeaderEpoch()
	for _, p := range partitions {
		f.available -= p.available()
		f.rows -= int64(len(p.rows))
		if info, code := f.resolve(p); info == nil {
			p.fail(code)
		} else {
			f.reader.notifier.subscribe(p, ops.LogRef{TopicID: info.TopicID, Partition: p.index})
			p.skipGap(f.epoch)
			p.unsealed = info.Migration.Unsealed()
			p.inTrash = info.PurgeAt != 0
			p.isolation = f.isolation
			cursors = append(cursors, &p.cursor)
		}
	}
	f.reader.find(f.ctx, cursors, f.ahead.ahead)
	left := false // a partition has records, but the row limit was reached
	for _, p := range partitions {
		p.checkEpochs(f.epoch)
		if p.code == kerr.UnknownTopicOrPartition.Code && p.topic.info != nil && int64(p.index) < p.topic.info.Partitions && p.index >= 0 {
			f.client.Gone(p.topic.info.TopicID)
		}
		if p.code == 0 && f.began.Before(p.retry) {
			p.code = kerr.KafkaStorageError.Code
			p.rows = nil
			f.failing = true
			continue
		}
		available := p.available()
		f.available += available
		f.rows += int64(len(p.rows))
		f.noteError(p)
		f.satisfied = f.satisfied || p.diverging != nil || p.hasMore() || available > int64(p.maxBytes)
		// A client that does not advance past an empty batch gets it again only after max.wait, so it does not spin.
		f.satisfied = f.satisfied || (p.endsInGap(p.offset) && !p.gap.sent)
		left = left || (len(p.rows) == 0 && p.offset < p.end())
	}
	f.reader.rows.Add(f.rows - held)
	f.satisfied = f.satisfied || (left && f.rows > 0)
}

// noteError decides how a partition's error affects the wait. A new error ends the wait, so that the client can react to it. An error
// that the client has already received does not: Java's consumer repeats such a fetch without a pause, and logs each response.
func (f *fetch) noteError(p *partition) {
	switch {
	case p.code == 0:
	case p.code != p.sentCode:
		f.satisfied = true
	case !isLasting(p.code):
		f.failing = true
	}
}

// isLasting reports whether an error usually lasts until an administrator acts. Kafka lets such a fetch wait for its other partitions.
func isLasting(code int16) bool {
	switch code {
	case kerr.UnknownTopicOrPartition.Code, kerr.UnknownTopicID.Code, kerr.TopicAuthorizationFailed.Code:
		return true
	}
	return false
}

// resolve resolves a topic at most twice per lookup, however many of its requested partitions do not exist.
func (f *fetch) resolve(p *partition) (*ops.TopicInfo, int16) {
	t := p.topic
	if t.resolvedAt != f.lookups {
		t.resolvedAt = f.lookups
		t.refreshed = false
		t.info, t.code = f.client.Resolve(f.ctx, t.name, t.id, 0)
	}
	if t.info != nil && int64(p.index) >= t.info.Partitions && !t.refreshed { // it may have been added just now
		t.refreshed = true
		if info, _ := f.client.Resolve(f.ctx, t.name, t.id, p.index); info != nil {
			t.info = info
		}
	}
	if t.info != nil && (p.index < 0 || int64(p.index) >= t.info.Partitions) {
		return nil, kerr.UnknownTopicOrPartition.Code
	}
	return t.info, t.code
}

// read brings rows into memory.
func (f *fetch) read() {
	var cursors, starved []*cursor
	var wanted int64
	for _, p := range f.session.active {
		if len(p.rows) == 0 {
			continue
		}
		wanted += min(p.available(), int64(p.maxBytes))
		cursors = append(cursors, &p.cursor)
		if !p.waiting.IsZero() && f.began.Sub(p.waiting) >= starveAfter {
			starved = append(starved, &p.cursor)
		}
	}
	for try := 0; len(cursors) > 0 && !f.clientGone(); try++ {
		f.ahead.plan(cursors, starved, min(wanted, f.maxBytes))
		f.awaitReads(min(wanted, f.maxBytes), cursors)
		if try > 0 || !f.reader.relocate(f.ctx, cursors) {
			return
		}
	}
}

func (f *fetch) clientGone() bool {
	select {
	case <-f.gone:
		return true
	default:
		return false
	}
}

// awaitReads waits for the spans that the response needs, but not for long once some records can be sent.
func (f *fetch) awaitReads(responseBytes int64, cursors []*cursor) {
	var inline int64
	for _, c := range cursors {
		if len(c.rows) > 0 {
			inline += int64(len(c.rows[0].Bytes))
		}
	}
	over := f.began.Add(min(f.maxWait(), maxReadWait))
	lingering := false
	until := time.Now().Add(storeWait)
	defer f.timer.Stop()
	defer f.reader.cache.poll(f.ahead.pinned)
	for {
		f.reader.cache.poll(f.ahead.pinned)
		ready, sendable, pending := progress(f.ahead.pinned, responseBytes)
		isAmple := sendable && ready >= max(ampleBytes, int64(f.request.MinBytes))
		if !pending || isAmple {
			return
		}
		now := time.Now()
		if (sendable || inline > 0) && !lingering {
			lingering = ready+inline >= int64(f.request.MinBytes)
			wait := over.Sub(now)
			if lingering {
				wait = min(wait, linger)
			}
			if soon := now.Add(max(wait, minLinger)); soon.Before(until) {
				until = soon
			}
		}
		f.timer.Reset(time.Until(until))
		if !f.sleep(f.ahead.ready) {
			return
		}
	}
}

// progress sums up a plan: the bytes that were read, whether any partition has records to send, and whether the response still
// waits for a span. Spans beyond responseBytes are read-ahead.
func progress(spans []*span, responseBytes int64) (ready int64, sendable, pending bool) {
	var planned int64
	for _, s := range spans {
		if s.done {
			ready += s.wanted
			sendable = sendable || s.head
		}
		pending = pending || (!s.done && planned < responseBytes)
		planned += s.wanted
	}
	return ready, sendable, pending || (!sendable && ready < planned)
}

// relocate looks up again the rows whose first read failed in a way that a second plan can fix, and reports whether there were
// any. A missing object was merged, which this node may not have applied yet. A truncated one may still contain the row.
func (r *Reader) relocate(ctx context.Context, cursors []*cursor) bool {
	lost := filter(cursors, func(c *cursor) bool {
		if len(c.rows) == 0 {
			return false
		}
		_, err := c.rows[0].outcome()
		return errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrShort)
	})
	if len(lost) > 0 {
		if r.tails != nil {
			r.tails.forget(lost)
		}
		r.query(ctx, lost, r.rowLimitsFor(len(lost), 0))
	}
	return len(lost) > 0
}

// fill chooses the record batches of the response, in the order of the active partitions. As in Kafka, the first batch is sent
// whatever its size. behind reports that records are left.
func (f *fetch) fill() (sent int64, behind bool) {
	limit := min(f.maxBytes, f.reader.ResponseRoom())
	f.lookups++
	for _, p := range f.session.active {
		if (len(p.rows) == 0 && !p.endsInGap(p.offset)) || p.preferred != nil {
			continue
		}
		if !f.mayRead(p.topic) {
			p.fail(p.topic.code)
			continue
		}
		next := f.fillPartition(p, min(limit-sent, int64(p.maxBytes)), sent == 0)
		behind = behind || (p.code == 0 && next < p.end())
		sent += int64(p.size)
	}
	return sent, behind
}

// mayRead checks the permission again, since it may have been revoked while the fetch waited. For false, t.code says why.
func (f *fetch) mayRead(t *topic) bool {
	if t.resolvedAt != f.lookups {
		t.resolvedAt = f.lookups
		if t.info != nil && !f.client.MayRead(t.info.TopicName) {
			t.info = nil
			t.code = kerr.TopicAuthorizationFailed.Code
		}
	}
	return t.info != nil
}

// fillPartition stops at the first row that is not in memory, so that no record is skipped. It returns the next offset.
func (f *fetch) fillPartition(p *partition, limit int64, first bool) (next int64) {
	next = p.offset
	fits := func(bytes int) bool { return int64(p.size+bytes) <= limit || (first && p.size == 0) }
	wanted := func(b placedBatch) bool { return fits(len(b.Batch)) || b.empty() }
	for _, r := range p.rows {
		if !fits(1) {
			break
		}
		content, err := r.content()
		if len(content) > 0 {
			err = r.eachWantedBatch(content, next, wanted, func(b placedBatch) bool {
				switch {
				case b.offset >= p.end():
					return false
				case b.empty():
					p.noteGap(b, next, f.epoch)
				default:
					p.add(b)
				}
				next = b.next()
				return true
			})
		}
		// Records before the failure are sent first. The client gets the error with its next fetch.
		if err != nil && p.size == 0 {
			p.code = f.reader.reportReadError(r, err)
			p.retry = time.Now().Add(retryAfter)
		}
		if next <= r.LastOffset {
			break
		}
		if r.span != nil {
			r.span.unsent--
		}
	}
	if p.endsInGap(next) && fits(len(p.gap.last.Batch)) {
		p.gap.sent = true
		p.add(p.gap.last)
	}
	return next
}

func (p *partition) add(b placedBatch) {
	p.batches = append(p.batches, b)
	p.size += len(b.Batch)
}

// reportReadError logs a row that cannot be read, reports its object to the leader, and returns a retriable error code for the client.
func (r *Reader) reportReadError(row row, err error) int16 {
	if row.ObjectKey != "" {
		r.suspects.Add(row.ObjectKey)
	}
	log := r.config.Logger.Warn
	if errors.Is(err, errDamaged) || errors.Is(err, objectstore.ErrNotFound) || errors.Is(err, objectstore.ErrShort) {
		log = r.config.Logger.Error
		r.metrics.damaged.Inc()
	}
	if errors.Is(err, errDamaged) && row.span != nil {
		r.cache.evictCorrupt(row.span.extent)
	}
	r.unreadable.Say(row.ObjectKey, func() {
		log("kafka: records cannot be read from the object store",
			"topic", row.TopicName, "partition", row.Partition, "offset", row.BaseOffset,
			"object", row.ObjectKey, "error", err)
	})
	return kerr.KafkaStorageError.Code
}

// redirect sends a client to another broker for the partitions without records, because this one may not learn of new commits,
// or may have lost the object store. Records that it has are still served.
func (f *fetch) redirect() {
	f.session.each(func(p *partition) {
		f.session.activate(p)
		if (p.code == 0 && p.size == 0) || p.code == kerr.KafkaStorageError.Code { // after which kafkajs would stay
			p.code = kerr.NotLeaderForPartition.Code
		}
	})
}

// redirectMoved sends a client to the new leaders of its partitions.
func (f *fetch) redirectMoved() {
	moves := f.client.Relocation(f.ctx)
	if moves == nil {
		return
	}
	f.session.each(func(p *partition) {
		if p.code == 0 && p.topic.info != nil && moves(p.topic.info, p.index) {
			f.session.activate(p)
			p.fail(kerr.NotLeaderForPartition.Code)
			f.satisfied = true
		}
	})
}

// redirectToRack names the preferred read replica of partitions instead of sending their records (KIP-392).
func (f *fetch) redirectToRack() {
	replicaOf := f.client.PreferredReplicas(f.ctx)
	if replicaOf == nil {
		return
	}
	for _, p := range f.session.active {
		if p.code != 0 || p.diverging != nil || p.topic.info == nil {
			continue
		}
		if p.preferred = replicaOf(p.topic.info, p.index); p.preferred != nil {
			p.rows = nil
			f.satisfied = true
		}
	}
}

// hasChanged reports whether an incremental response must name the partition.
func (p *partition) hasChanged() bool {
	return p.size > 0 || p.code != 0 || p.diverging != nil || p.preferred != nil || p.highWatermark != p.sentHighWatermark ||
		p.lastStable != p.sentLastStable || p.logStart != p.sentLogStart
}
