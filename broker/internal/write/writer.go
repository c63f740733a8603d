package write

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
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

// maxInFlight objects are put and committed at a time before the next one, however old, takes
// more records instead.
const maxInFlight = 8

// Writer gathers the batches of all connections and partitions in one object at a time. While
// it is put, the next one fills; they are committed one after the other, in the order in which
// they were filled, so that the batches of a producer stay in theirs. Inline batches pass them
// where that changes the order of no partition: see route.
type Writer struct {
	plane      Plane
	uploader   *uploader
	config     Config
	logger     *slog.Logger
	metrics    *metrics
	keys       string // what the keys of this process's objects begin with
	maxBatches int    // of a commit
	failures   lograte.Lines
	lastRows   atomic.Int64 // of the object that was closed last

	committer *committer
	inline    *inlinePath

	mu         sync.Mutex
	session    context.Context // of the batches that are added now
	endSession context.CancelFunc
	open       *object       // nil: no batch waits
	sent       time.Time     // when an object was closed last
	last       chan struct{} // over of the object that was closed last
	objectNo   uint64
	ticket     uint64
	inFlight   int
	idle       *sync.Cond // something has arrived
	routes     map[ops.LogRef]*route
	budget     budget
	heldBack   heldBackTable
	// gaps are producers of which a batch was not committed, with the last ticket that had
	// been given by then: what was taken up to there would leave a gap.
	gaps map[producerOf]uint64
}

// object is one object on its way.
type object struct {
	key     string
	batches []*Batch
	bytes   int
	weight  int                        // of its batches
	inline  bool                       // it is a buffer of a lane
	overdue bool                       // its time has come, and others were in flight
	before  <-chan struct{}            // over of the one before
	behind  [laneCount]<-chan struct{} // over of the inline buffers that must be committed first
	done    chan struct{}              // closed when its commit has an answer, or will never be asked for
}

func (w *Writer) hasRoom(o *object, b *Batch, maxBytes int) bool {
	return o.bytes+len(b.Records) <= maxBytes && o.weight+b.weight() <= w.maxBatches
}

func (o *object) add(b *Batch) {
	o.batches, o.bytes, o.weight = append(o.batches, b), o.bytes+len(b.Records), o.weight+b.weight()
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
		routes:     map[ops.LogRef]*route{},
		gaps:       map[producerOf]uint64{},
		budget:     newBudget(config.InlineBudgetBytes),
		heldBack:   heldBackTable{logger: config.Logger, series: m.heldBack, named: map[clientTopic]*heldBackRow{}},
		// Keys rise with time, and no other process has them.
		keys: fmt.Sprintf("%s%013d-%s/", config.KeyPrefix, time.Now().UnixMilli(), hex.EncodeToString(process[:])),
	}
	m.budget.Set(float64(config.InlineBudgetBytes))
	w.idle = sync.NewCond(&w.mu)
	w.committer = newCommitter(w)
	w.session, w.endSession = context.WithCancel(w.committer.ctx)
	return w
}

// Suspend gives every batch a retriable error without waiting for the control plane, and so all that are added
// until Resume. It is for a broker that is cut off: its producers had better go to another one. A commit that was
// sent already may still be applied.
func (w *Writer) Suspend() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.endSession()
}

// Resume has the batches committed that are added from now on.
func (w *Writer) Resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.session.Err() != nil {
		w.session, w.endSession = context.WithCancel(w.committer.ctx)
	}
}

// Add takes the batches of a request in their order. Each one's Done is called, once. The sender's next request
// must wait for the delay.
func (w *Writer) Add(s *Sender, batches []*Batch) (delay time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now, heldBack := time.Now(), false
	s.small.began, s.inObjects.began = w.inline.rate.began, w.inline.rate.began
	r, bytes := w.summarizeRequest(batches)
	if w.budget.own > 0 && (r.bytes > 0 || r.large) {
		heldBack, delay = w.classifySender(s, r, now)
	}
	for _, b := range batches {
		if validateForCommit(b) != nil {
			b.Done(refused(kerr.InvalidRecord))
			continue
		}
		w.ticket++
		s.sent = w.ticket
		b.ticket, b.session, b.sender, b.tiny = w.ticket, w.session, s, bytes <= tinyRequest
		if b.claimsLog = (heldBack || b.Latency == ops.LatencyLow) && w.inline.mayClaim(b); !b.claimsLog && w.inline.isSmall(b) {
			s.small.add(len(b.Records), now)
			w.inline.rate.add(len(b.Records), now)
		}
		w.dispatch(b, now)
	}
	w.endRequest(s)
	return delay
}

// summarizeRequest describes the batches that leave their way to the broker, and returns the size of all.
func (w *Writer) summarizeRequest(batches []*Batch) (r requestSummary, bytes int) {
	for _, b := range batches {
		bytes += len(b.Records)
		if b.Latency != ops.LatencyInline {
			continue
		}
		r.large = r.large || cmp.Or(b.SentBytes, len(b.Records)) > w.inline.small.maxBytes && b.Records.Count() > 1
		r.transactional = r.transactional || b.TransactionalID != ""
		if w.inline.mayClaim(b) {
			r.bytes, r.batches = r.bytes+len(b.Records), r.batches+1
		}
	}
	return r, bytes
}

// addToObject needs mu, as nextKey does.
func (w *Writer) addToObject(b *Batch, p *route) {
	if w.open != nil && !w.hasRoom(w.open, b, objectBytes) {
		w.flush()
	}
	if w.open == nil {
		w.openObject()
	}
	w.open.add(b)
	p.inObjects, p.object = p.inObjects+1, w.open
	if p.inline > 0 {
		w.open.behind[p.lane.number] = p.lane.last
	}
}

func (w *Writer) nextKey() string {
	w.objectNo++
	return fmt.Sprintf("%s%010d", w.keys, w.objectNo)
}

// openObject needs mu, as send does.
func (w *Writer) openObject() {
	o := &object{key: w.nextKey(), done: make(chan struct{})}
	w.open = o
	time.AfterFunc(w.linger(), func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.open != o {
			return
		}
		if o.overdue = w.inFlight >= maxInFlight; !o.overdue {
			w.flush()
		}
	})
}

// linger is how long an object that begins now takes more batches: an interval, since
// objects cost money and commits take turns. After a pause a record waits only for those that
// are sent at the same moment.
func (w *Writer) linger() time.Duration {
	interval := w.interval()
	w.metrics.interval.Set(interval.Seconds())
	if w.inFlight > 0 {
		return interval
	}
	return max(interval-time.Since(w.sent), w.config.CommitInterval/momentShare)
}

// longestInterval bounds the latency that the budget of rows adds.
const longestInterval = time.Second

// interval is longer than configured while objects have more rows than this broker's budget allows. An object has one
// row for each of its partitions, however long it has filled.
func (w *Writer) interval() time.Duration {
	var budget int64
	if w.config.RowsPerSecond != nil {
		budget = w.config.RowsPerSecond()
	}
	if budget == 0 {
		return w.config.CommitInterval
	}
	needed := time.Duration(w.lastRows.Load()) * time.Second / time.Duration(budget)
	return max(w.config.CommitInterval, min(needed, longestInterval))
}

// momentShare is the part of an interval that is the same moment: 5 of 250 ms.
const momentShare = 50

// flush closes the open object, and has it written.
func (w *Writer) flush() {
	o := w.open
	w.sent = time.Now()
	w.open, o.before, w.last = nil, w.last, o.done
	w.inFlight++
	go func() {
		body, placed := o.layOut()
		w.lastRows.Store(rowsOf(placed))
		w.write(o, body, placed)
		w.mu.Lock()
		defer w.mu.Unlock()
		w.inFlight--
		w.complete(o)
		if w.open != nil && w.open.overdue {
			w.flush()
		}
	}()
}

// write puts an object and commits it. Every batch is answered, whatever happens.
func (w *Writer) write(o *object, body []byte, placed []placedBatch) {
	session := o.session()
	ctx, cancel := context.WithDeadline(session, o.deadline())
	began := time.Now()
	err := w.uploader.put(ctx, o.key, body)
	cancel()
	w.metrics.putTime.Observe(time.Since(began).Seconds())
	w.metrics.written.Observe(float64(len(body)))
	if o.before != nil {
		<-o.before
	}
	for _, over := range o.behind {
		if over != nil {
			<-over
		}
	}
	if err != nil {
		if session.Err() == nil {
			w.warn("kafka: uploading records to the object store timed out; producers will retry",
				"object", o.key, "bytes", len(body), "error", err)
		}
		w.committer.failAll(placed)
		return
	}
	w.config.Uploaded(o.key, body)
	_, _ = w.committer.commit(file{key: o.key, size: int64(len(body))}, placed) // only bytes are handed back
}

func (w *Writer) warn(line string, args ...any) {
	w.failures.Say(line, func() { w.logger.Warn(line, args...) })
}

// session is that of the newest batch, which ends last.
func (o *object) session() context.Context {
	return slices.MaxFunc(o.batches, func(x, y *Batch) int { return cmp.Compare(x.ticket, y.ticket) }).session
}

// deadline is when the last of the producers has given up.
func (o *object) deadline() time.Time {
	return slices.MaxFunc(o.batches, func(x, y *Batch) int { return x.Deadline.Compare(y.Deadline) }).Deadline
}

// placedBatch is a batch with its place in an object.
type placedBatch struct {
	*Batch
	at int64
}

// layOut is the content of the object: the batches of a partition lie together, in the order
// in which they came, so that the control plane keeps one row for them, and a reader reads one range.
func (o *object) layOut() (body []byte, placed []placedBatch) {
	slices.SortFunc(o.batches, func(x, y *Batch) int { return cmp.Or(x.Log.Compare(y.Log), cmp.Compare(x.ticket, y.ticket)) })
	placed = make([]placedBatch, len(o.batches))
	parts, at := make([][]byte, len(o.batches)), int64(0)
	for i, b := range o.batches {
		placed[i], parts[i] = placedBatch{b, at}, b.Records
		at += int64(len(b.Records))
	}
	return bytes.Join(parts, nil), placed // unlike make, it does not clear the memory first
}

// rowsOf counts the partitions of an object that is laid out.
func rowsOf(placed []placedBatch) (rows int64) {
	for i := range placed {
		if i == 0 || placed[i].Log != placed[i-1].Log {
			rows++
		}
	}
	return rows
}

// Close sends what is open, and waits until every batch has its result or ctx ends.
func (w *Writer) Close(ctx context.Context) {
	stop := context.AfterFunc(ctx, w.committer.stop)
	defer stop()
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.routes) > 0 || w.inline.small.running || w.inline.bulk.running {
		if w.open != nil {
			w.flush()
		}
		w.idle.Wait()
	}
}
