package mix

import (
	"fmt"
	"hash/crc32"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/jepsen/compaction/verify"
)

// idHeader holds the number of a record in the ledger, since a tombstone has no value.
const idHeader = "id"

// ledger has every record that was sent, and what clients were told about the logs. It is safe for concurrent use.
type ledger struct {
	observer Observer

	mu     sync.Mutex
	writes []*write // by id
	logs   map[partition]*log
	reads  []verify.Read
	// isProvisional is set while a restore may undo whatever is acknowledged.
	isProvisional bool
}

// log is what is known of a partition.
type log struct {
	writes []*write
	// acknowledgedAt has the write that was acknowledged at each offset, even if a restore has since lost the record.
	acknowledgedAt map[int64]*write
	// starts are the log start offsets that clients were told, each with the first time.
	starts map[int64]time.Time
	// deletedBelow is the highest offset that a deletion has asked for.
	deletedBelow int64
	// end follows the newest record that was acknowledged.
	end     int64
	lookups []lookup
	// givenUp has the offsets that were reported as lost. The topic's table had taken those below inTableBeforeLoss.
	givenUp           []api.RecordRange
	inTableBeforeLoss int64
}

// write is a record that was sent.
type write struct {
	id  int
	log partition
	// producer is the same for records that must be stored in the order of their ids: those of an idempotent producer, or the
	// acknowledged ones that a plain producer has pipelined. It is empty for others.
	producer    string
	transaction *transaction
	key         string
	document    *document // nil for a tombstone
	bytes       int
	digest      uint32
	// timestamp is in Unix ms. With the topic's AppendTime, it is 0 until the record has been read.
	timestamp          int64
	sent, acknowledged time.Time
	// offset is verify.Unknown until the record is acknowledged or read.
	offset int64
	// provisionalOffset is that of an acknowledgement which a restore may have undone.
	provisionalOffset int64
	// hasFailed says that its producer got an error, and isRejected that this error rules the record out.
	hasFailed, isRejected bool
	// mustBeStored is for a record with acks=0 that nothing may have lost.
	mustBeStored bool
}

func (w *write) String() string {
	return fmt.Sprintf("record %d (%s, offset %d, key %q, sent at %s)", w.id, w.log, w.offset, w.key, w.sent.Format(time.StampMilli))
}

// transaction has its outcome once it is acknowledged, or the witness has been read for the last time.
type transaction struct {
	name        string
	commitSent  time.Time // zero unless its producer has asked for a commit
	isCommitted bool
}

// isVisible reports whether a read_committed consumer gets the record, provided that it is stored.
func (w *write) isVisible() bool { return w.transaction == nil || w.transaction.isCommitted }

func (w *write) isStored() bool { return w.offset != verify.Unknown }

func newLedger(observer Observer) *ledger {
	return &ledger{observer: observer, logs: map[partition]*log{}}
}

// logOf needs mu.
func (l *ledger) logOf(p partition) *log {
	if l.logs[p] == nil {
		l.logs[p] = &log{starts: map[int64]time.Time{}, acknowledgedAt: map[int64]*write{}}
	}
	return l.logs[p]
}

// digestOf covers all that must not change. Timestamps are compared by themselves.
func digestOf(r *kgo.Record) uint32 {
	sum := crc32.NewIEEE()
	fmt.Fprintf(sum, "%q %t %q %t", r.Key, r.Key == nil, r.Value, r.Value == nil)
	for _, header := range r.Headers {
		_, _ = sum.Write([]byte(header.Key)) // it never fails
		_, _ = sum.Write(header.Value)
	}
	return sum.Sum32()
}

// send enters a record, and gives it its id.
func (l *ledger) send(w *write, r *kgo.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w.id = len(l.writes)
	r.Headers = append([]kgo.RecordHeader{{Key: idHeader, Value: []byte(strconv.Itoa(w.id))}}, r.Headers...)
	w.digest = digestOf(r)
	w.sent = time.Now()
	w.offset = verify.Unknown
	w.provisionalOffset = verify.Unknown
	w.bytes = len(r.Key) + len(r.Value)
	for _, header := range r.Headers {
		w.bytes += len(header.Key) + len(header.Value)
	}
	if !w.log.AppendTime {
		w.timestamp = r.Timestamp.UnixMilli()
	}
	l.writes = append(l.writes, w)
	log := l.logOf(w.log)
	log.writes = append(log.writes, w)
}

// acknowledge takes what a producer was told. The offset is negative for a duplicate whose place the broker has forgotten.
func (l *ledger) acknowledge(w *write, offset int64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil && offset >= 0 {
		l.checkOffsetIsNew(w, offset)
	}
	switch {
	case err != nil:
		w.hasFailed = true
	case l.isProvisional:
		w.provisionalOffset = max(offset, verify.Unknown)
	case offset < 0:
		w.acknowledged = time.Now()
	default:
		if w.acknowledged.IsZero() {
			w.acknowledged = time.Now()
		}
		l.place(w, offset, "was acknowledged")
		l.logs[w.log].end = max(l.logs[w.log].end, offset+1)
	}
}

// checkOffsetIsNew fails if another record was ever acknowledged at the offset, by this cluster or by one that this cluster has replaced.
// It needs mu.
func (l *ledger) checkOffsetIsNew(w *write, offset int64) {
	log := l.logs[w.log]
	if earlier := log.acknowledgedAt[offset]; earlier != nil && earlier != w {
		l.observer.Fail("an offset is used twice: offset %d was acknowledged for %s and for %s", offset, earlier, w)
	}
	log.acknowledgedAt[offset] = w
}

// place needs mu.
func (l *ledger) place(w *write, offset int64, how string) {
	switch {
	case w.isRejected:
		l.observer.Fail("a record that must be rejected is stored: %s %s at offset %d", w, how, offset)
	case !w.isStored():
		w.offset = offset
	case w.offset != offset:
		l.observer.Fail("a record is doubled or has moved: %s %s at offset %d", w, how, offset)
	}
}

// find returns the write that a header names, or nil. It needs mu.
func (l *ledger) find(header string, p partition) *write {
	id, err := strconv.Atoi(header)
	if err != nil || id >= len(l.writes) || l.writes[id].log != p {
		return nil
	}
	return l.writes[id]
}

// see checks a record that a reader was given. It returns nil for one that nobody has sent.
func (l *ledger) see(reader string, p partition, r *kgo.Record, isCommittedRead bool) *write {
	l.mu.Lock()
	defer l.mu.Unlock()
	var w *write
	if len(r.Headers) > 0 {
		w = l.find(string(r.Headers[0].Value), p)
	}
	if w == nil || w.digest != digestOf(r) {
		l.observer.Fail("a record is changed, or of another log: %s got key %q at offset %d of %s", reader, r.Key, r.Offset, p)
		return nil
	}
	if w.hasFailed && !w.isStored() {
		l.observer.Reach(unknownBatch)
	}
	l.place(w, r.Offset, "was read by "+reader)
	l.checkTimestamp(reader, w, r.Timestamp.UnixMilli())
	if isCommittedRead && w.transaction != nil && w.transaction.commitSent.IsZero() {
		l.observer.Fail("an open or aborted transaction was read: %s got %s", reader, w)
	}
	return w
}

// checkTimestamp needs mu.
func (l *ledger) checkTimestamp(reader string, w *write, timestamp int64) {
	isAppendTime := w.sent.UnixMilli() <= timestamp && timestamp <= time.Now().UnixMilli()
	if w.timestamp == 0 && isAppendTime {
		w.timestamp = timestamp
	}
	if timestamp != w.timestamp {
		l.observer.Fail("a timestamp is wrong: %s got %d instead of %d for %s", reader, timestamp, w.timestamp, w)
	}
}

// take adds the records of a response to a read.
func (l *ledger) take(read *verify.Read, p partition, fetched *kgo.FetchPartition) {
	read.LogStart = max(read.LogStart, fetched.LogStartOffset)
	for _, r := range fetched.Records {
		read.Next = r.Offset + 1
		if r.Attrs.IsControl() {
			continue
		}
		if w := l.see(read.Reader, p, r, read.Committed); w != nil {
			read.Records = append(read.Records, verify.Record{ID: w.id, Offset: r.Offset, Digest: w.digest})
		}
	}
}

// addRead takes a read that has ended. What lies below the log start need not be in it, and checkStarts judges that start.
func (l *ledger) addRead(p partition, read verify.Read) {
	l.noteStart(p, read.LogStart)
	l.mu.Lock()
	defer l.mu.Unlock()
	read.End = time.Now()
	read.From = max(read.From, read.LogStart)
	for len(read.Records) > 0 && read.Records[0].Offset < read.LogStart {
		read.Records = read.Records[1:]
	}
	l.reads = append(l.reads, read)
}

func (l *ledger) noteStart(p partition, start int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if starts := l.logOf(p).starts; starts[start].IsZero() {
		starts[start] = time.Now()
	}
}

// allowStart is called before records are deleted on request.
func (l *ledger) allowStart(p partition, start int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	log := l.logOf(p)
	log.deletedBelow = max(log.deletedBelow, start)
}

// endOf returns an offset that the high watermark has reached.
func (l *ledger) endOf(p partition) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.logOf(p).end
}

// update changes a write or a transaction.
func (l *ledger) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

// forgetReads drops those that have been checked.
func (l *ledger) forgetReads() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reads = nil
	for _, log := range l.logs {
		log.lookups = nil
	}
}
