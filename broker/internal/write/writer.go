package write

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/cpnode/cpnode/internal/lograte"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
)

// maxInFlight bounds the objects that are being uploaded or committed. At the limit the open object stays open past its
// interval, and accepts more records.
const maxInFlight = 8

// Writer buffers the batches of all connections and partitions in one open object. While one object is uploaded, the next
// fills. Objects are committed one at a time in the order in which they were filled, which preserves each producer's order.
// Inline batches overtake them only where that reorders no producer: see route.
type Writer struct {
	plane      Plane
	uploader   *uploader
	config     Config
	logger     *slog.Logger
	metrics    *metrics
	keyPrefix  string // of this process's objects
	maxBatches int    // of a commit
	failures   lograte.Lines
	lastRows   atomic.Int64 // of the object that was closed last
	// pendingBatches counts those without a result, on all paths.
	pendingBatches atomic.Int64

	committer *committer
	inline    *inlinePath
	turn      chan struct{} // has an element while a sender has the turn of AwaitRoom

	// mu guards the fields below. It is taken before the lock of the uploader's window, and is not held during an upload or a
	// commit.
	mu         sync.Mutex
	session    context.Context // of the batches that are added now
	endSession context.CancelFunc
	rescue     context.Context // the session of batches with acks=0 after the latest suspension; nil before the first
	open       *object         // nil if no batch is buffered
	express    expressLane
	lastClosed time.Time     // when an object was closed last
	lastDone   chan struct{} // the done channel of the object that was closed last
	objectNo   uint64
	lastSerial uint64
	inFlight   int
	leaving    bool       // PrepareToLeave was called
	completed  *sync.Cond // signalled when an object or an inline buffer completes
	routes     map[routeKey]*route
	budget     budget
	heldBack   heldBackTable
	// gaps has the producers with a failed batch, and the last serial that was assigned at that time. Their batches up to that
	// serial are failed too, since they would leave a sequence gap.
	gaps map[producerKey]uint64
}

// object is the batches of one commit, from the first add until their results.
type object struct {
	key          string
	batches      []*Batch
	bytes        int
	weight       int             // of its batches
	inline       bool            // its batches count as inline: it is an inline buffer, has rejected batches of one, or is express
	express      bool            // see express.go
	overdue      bool            // its interval ended while maxInFlight objects were in flight
	previousDone <-chan struct{} // the done channel of the previous object
	done         chan struct{}   // closed when all its batches have their results

	evicting     *time.Timer
	cancelUpload context.CancelFunc // nil while it is open
	settled      bool               // it is next to be committed, so no batch is evicted from it any more
}

func (w *Writer) hasRoom(o *object, b *Batch, maxBytes int) bool {
	return o.bytes+len(b.Records) <= maxBytes && o.weight+b.weight() <= w.maxBatches
}

func (o *object) add(b *Batch) {
	o.weight += b.weight()
	o.bytes += len(b.Records)
	o.batches = append(o.batches, b)
}

// New returns a writer that is ready for batches.
func New(plane Plane, objects objectstore.Store, config Config) *Writer {
	m := newMetrics(config.Registerer)
	var process [8]byte
	_, _ = rand.Read(process[:]) // it never fails
	w := &Writer{
		plane:      plane,
		uploader:   newUploader(objects, config.Logger, m),
		config:     config,
		logger:     config.Logger,
		metrics:    m,
		maxBatches: maxBatches(config.Limits),
		inline:     newInlinePath(&config),
		turn:       make(chan struct{}, 1),
		routes:     map[routeKey]*route{},
		gaps:       map[producerKey]uint64{},
		budget:     newBudget(config.InlineBudgetBytes),
		heldBack:   heldBackTable{logger: config.Logger, series: m.heldBack, named: map[clientTopic]*heldBackRow{}},
		// Keys sort by time, and are unique to this process.
		keyPrefix: fmt.Sprintf("%s%013d-%s/", config.KeyPrefix, time.Now().UnixMilli(), hex.EncodeToString(process[:])),
	}
	m.budget.Set(float64(config.InlineBudgetBytes))
	w.completed = sync.NewCond(&w.mu)
	w.committer = newCommitter(w)
	w.session, w.endSession = context.WithCancel(w.committer.ctx)
	return w
}

// Suspend fails all pending batches with a retriable error without waiting for the control plane, and all that are added until
// Resume. It is for a broker that has lost its session, whose producers should move to another one. A commit that was sent
// already may still be applied, and batches with acks=0 are saved if possible: see leave.go.
func (w *Writer) Suspend() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rescueBeforeSuspension()
	w.endSession()
}

// Resume ends a Suspend for the batches that are added from now on.
func (w *Writer) Resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.session.Err() != nil {
		w.session, w.endSession = context.WithCancel(w.committer.ctx)
	}
}

// Add accepts the batches of a request in their order. Each one's Done is called exactly once. The sender's next request must
// wait for the delay.
func (w *Writer) Add(s *Sender, batches []*Batch) (delay time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	heldBack := false
	s.small.began = w.inline.rate.began
	s.inObjects.began = w.inline.rate.began
	r, bytes := w.summarizeRequest(batches)
	if w.budget.configured > 0 && (r.bytes > 0 || r.large) {
		heldBack, delay = w.classifySender(s, r, now)
	}
	request := w.lastSerial + 1
	overloaded := w.uploader.window.isSlow()
	inOutage := w.uploader.window.failingFor() > 0
	quiet := w.inline.isQuiet(s, bytes, now)
	senderBytes := s.pendingBytes + bytes
	for _, b := range batches {
		if validateForCommit(b) != nil {
			b.Done(errorResult(kerr.InvalidRecord))
			continue
		}
		if s.isDoomed(b) {
			w.metrics.notCommitted.Inc()
			b.Done(errorResult(kerr.NotEnoughReplicas))
			continue
		}
		w.lastSerial++
		s.lastSent = w.lastSerial
		b.serial = w.lastSerial
		b.session = w.session
		b.sender = s
		b.tiny = bytes <= tinyRequest
		b.request = request
		b.added = now
		b.inOutage = inOutage
		if overloaded && b.Records.ProducerID() >= 0 {
			b.Deadline = b.Deadline.Add(overloadGrace)
		}
		b.quiet = quiet
		b.steady = quiet && s.isSteady(now)
		b.senderBytes = senderBytes
		b.forceInline = (heldBack || b.Latency == ops.LatencyLow || w.mayBeOvertaken(b)) && w.inline.canForceInline(b)
		if b.Unacknowledged && b.forceInline && w.isRescuing() {
			b.session = w.rescue
		}
		if !b.forceInline && w.inline.isSmall(b) {
			w.inline.countSmall(b, now)
		}
		w.notePending(b, 1)
		w.dispatch(b, now)
	}
	w.endRequest(s, bytes, now)
	if s.endTurn != nil {
		s.endTurn()
		s.endTurn = nil
	}
	return delay
}

// summarizeRequest summarizes the batches whose topics let the broker choose between inline and object. It also returns the
// total size of all batches.
func (w *Writer) summarizeRequest(batches []*Batch) (r requestSummary, bytes int) {
	for _, b := range batches {
		bytes += len(b.Records)
		if b.Latency != ops.LatencyInline {
			continue
		}
		r.large = r.large || (cmp.Or(b.SentBytes, len(b.Records)) > w.inline.small.maxBytes && b.Records.Count() > 1)
		r.transactional = r.transactional || b.TransactionalID != ""
		if w.inline.canForceInline(b) {
			r.bytes += len(b.Records)
			r.batches++
		}
	}
	return r, bytes
}

// addToObject needs mu, as nextKey does.
func (w *Writer) addToObject(b *Batch, p *route) {
	if w.open != nil && !w.hasRoom(w.open, b, objectBytes) {
		w.closeObject()
	}
	if w.open == nil {
		w.openObject()
	}
	w.open.add(b)
	b.object = w.open
	p.inObjects = append(p.inObjects, b)
	b.sender.objectBytes.Add(int64(len(b.Records)))
}

func (w *Writer) nextKey() string {
	w.objectNo++
	return fmt.Sprintf("%s%010d", w.keyPrefix, w.objectNo)
}

// openObject starts an object, and the timer that closes it. It needs mu, as closeObject does.
func (w *Writer) openObject() {
	o := &object{key: w.nextKey(), done: make(chan struct{})}
	w.open = o
	w.watchForEviction(o)
	time.AfterFunc(w.linger(), func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.open != o {
			return
		}
		if o.overdue = w.inFlight >= maxInFlight; !o.overdue {
			w.closeObject()
		}
	})
}

// linger returns how long a new object stays open. That is the commit interval, since PUTs cost money and commits are
// serialized. After an idle period it is only long enough to catch records that were sent at the same time.
func (w *Writer) linger() time.Duration {
	interval := w.interval()
	w.metrics.interval.Set(interval.Seconds())
	if w.inFlight > 0 {
		return interval
	}
	return max(interval-time.Since(w.lastClosed), w.config.CommitInterval/idleLingerDivisor)
}

// maxInterval bounds the latency that the row budget adds.
const maxInterval = time.Second

// interval returns the commit interval, stretched while objects have more rows than this broker's budget allows. That helps
// because an object has one row per partition, however long it was open.
func (w *Writer) interval() time.Duration {
	var budget int64
	if w.config.RowsPerSecond != nil {
		budget = w.config.RowsPerSecond()
	}
	if budget == 0 {
		return w.config.CommitInterval
	}
	needed := time.Duration(w.lastRows.Load()) * time.Second / time.Duration(budget)
	return max(w.config.CommitInterval, min(needed, maxInterval))
}

// idleLingerDivisor gives the linger after an idle period as a fraction of the interval: 5 of 250 ms.
const idleLingerDivisor = 50

// closeObject closes the open object, and uploads and commits it in the background.
func (w *Writer) closeObject() {
	o := w.open
	w.lastClosed = time.Now()
	w.open = nil
	o.previousDone = w.lastDone
	w.lastDone = o.done
	w.inFlight++
	write := w.prepareWrite(o)
	go func() {
		write()
		w.mu.Lock()
		defer w.mu.Unlock()
		w.inFlight--
		w.complete(o)
		if w.open != nil && w.open.overdue {
			w.closeObject()
		}
	}()
}

// prepareWrite gives an object its place among the uploads. It needs mu; the function that it returns must be called without.
func (w *Writer) prepareWrite(o *object) (write func()) {
	ctx, cancel := context.WithDeadline(o.session(), o.deadline())
	o.cancelUpload = cancel
	place := w.uploader.window.enter(o.bytes, o.express)
	place.notResent = slices.ContainsFunc(o.batches, func(b *Batch) bool { return b.Unacknowledged })
	return func() {
		defer cancel()
		w.write(ctx, o, place)
	}
}

// write uploads an object within ctx, and commits it. Every batch gets a result, whatever happens.
func (w *Writer) write(ctx context.Context, o *object, place *upload) {
	placed := o.layOut()
	body := o.content(placed)
	defer body.Release()
	if !o.inline {
		w.lastRows.Store(rowsOf(placed))
	}
	began := time.Now()
	err := w.uploader.put(ctx, place, o.key, body)
	w.metrics.putTime.Observe(time.Since(began).Seconds())
	w.metrics.written.Observe(float64(o.bytes))
	if o.previousDone != nil {
		<-o.previousDone
	}
	placed = w.endEvictions(o, placed)
	if !o.inline {
		w.awaitInline(placed)
	}
	if err == nil {
		w.config.Uploaded(o.key, body)
		_, _ = w.committer.commit(file{key: o.key, size: int64(o.bytes)}, placed) // only inline bytes can be rejected
		return
	}
	if !errors.Is(ctx.Err(), context.Canceled) {
		w.warn("kafka: uploading records to the object store timed out; producers will retry",
			"object", o.key, "bytes", o.bytes, "error", err)
	}
	w.noteFailedUpload(placed)
	// After the end of their session they get NOT_LEADER_OR_FOLLOWER, which sends their producers to another broker.
	w.committer.failAll(w.committer.dropAbandoned(placed))
}

func (w *Writer) warn(line string, args ...any) {
	w.failures.Say(line, func() { w.logger.Warn(line, args...) })
}

// session returns the session of the newest batch, which ends last.
func (o *object) session() context.Context {
	return slices.MaxFunc(o.batches, func(x, y *Batch) int { return cmp.Compare(x.serial, y.serial) }).session
}

// deadline returns the latest deadline of the object's batches.
func (o *object) deadline() time.Time {
	return slices.MaxFunc(o.batches, func(x, y *Batch) int { return x.Deadline.Compare(y.Deadline) }).Deadline
}

// Close closes the open object, and waits until every batch has its result or ctx ends.
func (w *Writer) Close(ctx context.Context) {
	stop := context.AfterFunc(ctx, w.committer.stop)
	defer stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.routes) > 0 || w.inline.small.running || w.inline.bulk.running {
		if w.open != nil {
			w.closeObject()
		}
		w.completed.Wait()
	}
}
