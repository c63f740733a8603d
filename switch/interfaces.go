package switchover

import (
	"context"
	"errors"

	"github.com/cpnode/cpnode/ops"
)

// A LocalLog returns these errors, possibly wrapped. The gate treats any other error as a storage error; see
// LogDirFailureHandler for where those go.
var (
	// ErrSealed means that the log no longer accepts classic records from producers.
	ErrSealed = errors.New("switchover: the log is sealed")
	// ErrNotLocal means that the offset is below the local log start offset, or that its segment was deleted during the
	// read.
	ErrNotLocal = errors.New("switchover: offset is not in the local log")
	// ErrBeyondEnd means that the offset is above the log end offset.
	ErrBeyondEnd = errors.New("switchover: offset is beyond the end of the log")
)

// Kind identifies where a batch in a local log came from.
type Kind uint8

// The values of Kind are stored on disk, so they must never change.
const (
	Classic      Kind = 1 // produced to the local log of a leader, or fetched from one
	Consolidated Kind = 2 // copied from diskless storage, to be tiered
)

// Batch is a run of consecutive records that is written and read as a unit.
type Batch struct {
	BaseOffset  int64
	Records     int32 // at least 1; the batch owns the offsets [BaseOffset, NextOffset())
	LeaderEpoch int32
	Kind        Kind
	Payload     []byte // must not be modified
}

// NextOffset returns the offset that follows the batch's last record.
func (b *Batch) NextOffset() int64 { return b.BaseOffset + int64(b.Records) }

// EpochStart is an entry of the leader epoch cache. The records from Start up to the next entry's Start were written in
// Epoch.
type EpochStart struct {
	Epoch int32
	Start int64
}

// Segment describes one file of a local log, which holds the offsets [Base, End).
type Segment struct {
	Base, End int64
	Bytes     int64
}

// LocalLog is one replica of a partition on this broker's disk. It must be safe for concurrent use, and must not call the
// gate. While Roll, Truncate, RestartAt, DeleteBelow or Close runs, the gate calls no other method that reads or writes
// records.
type LocalLog interface {
	// LogStartOffset returns the partition's first offset that still exists in any tier.
	LogStartOffset() int64
	// LocalLogStartOffset returns the first offset in this log. It is at least LogStartOffset.
	LocalLogStartOffset() int64
	// EndOffset returns the offset of the next record to be appended.
	EndOffset() int64
	// HighWatermark returns the offset below which consumers may read. Only Truncate lowers it.
	HighWatermark() int64
	// Epochs returns the leader epoch cache in offset order. The cache reaches back to LogStartOffset, even where segments
	// were deleted. The caller may keep the slice.
	Epochs() []EpochStart
	// Segments returns the segments in offset order. The last one is the active segment, which is the only one that is
	// written to, and may be empty (Base == End).
	Segments() []Segment

	// Read returns whole batches in order, starting with the one that contains offset. It returns only batches with
	// NextOffset() <= limit. Of those it returns at least one, and more while their payloads fit into maxBytes and the
	// segment continues. It returns none if offset is at or beyond limit, or at EndOffset. It can fail with ErrNotLocal or
	// ErrBeyondEnd.
	Read(offset, limit int64, maxBytes int) ([]Batch, error)
	// Append is called on the leader. It assigns the next offsets to a classic batch, writes the batch, and returns its base
	// offset. It returns ErrSealed if the log is sealed.
	Append(epoch, records int32, payload []byte) (base int64, err error)
	// AppendBatches writes fetched or consolidated batches, which already have offsets. The first must begin at EndOffset. A
	// sealed log accepts them too, because followers keep fetching while a switch is pending.
	AppendBatches(batches []Batch) error
	// SetHighWatermark raises the high watermark, at most to EndOffset. It ignores a lower offset.
	SetHighWatermark(offset int64) error

	// SetLogStart raises LogStartOffset, and LocalLogStartOffset too if that is lower. It ignores a lower offset, and
	// deletes nothing.
	SetLogStart(offset int64) error

	// Seal makes Append fail, and Unseal makes it work again. Both are idempotent. A log is always opened unsealed, and the
	// gate seals it before the broker can lead.
	//
	// A sealed log cannot take the end marker of a transaction, and an open transaction would hold back the last stable
	// offset for ever. A broker that supports transactions must therefore end those of the partition, and write their
	// markers, before it passes a pending registration to the gate. It must not begin another one in that partition.
	Seal() error
	Unseal() error
	// Roll syncs the log and starts a new active segment at EndOffset. It keeps an active segment that is empty.
	Roll() error
	// Truncate removes the records from offset on, and their entries in the epoch cache. If offset is inside a batch, the
	// whole batch is removed. An offset at or above EndOffset changes nothing. An offset below LocalLogStartOffset empties
	// the log, which then continues at offset.
	Truncate(offset int64) error
	// RestartAt drops all local records, and makes the log continue at offset. logStart and epochs describe the earlier
	// records in other tiers; epochs that begin at or after offset are dropped. It is used for a log that can no longer be
	// filled from where it ends.
	RestartAt(offset, logStart int64, epochs []EpochStart) error
	// DeleteBelow deletes every segment with End <= offset except the active one, regardless of retention. It must advance
	// LocalLogStartOffset durably before it removes the first file. LogStartOffset and the epoch cache do not change. It may
	// be retried after an error.
	DeleteBelow(offset int64) error
	// Close syncs and closes the files. It is idempotent.
	Close() error
}

// RemoteLog is this broker's view of the tiered storage that holds classic prefixes and consolidated records. Lookups use
// the offset alone, never the leader epoch. Replicas with the same records may have different epoch caches, and a prefix
// that was looked up by the wrong epoch could be neither read nor deleted.
type RemoteLog interface {
	// HighestOffset returns the last offset that this broker's metadata lists without a gap from the partition's first
	// remote segment on, or -1 if there is none. It must respond from memory. Brokers upload in offset order, so there is no
	// gap before that first segment either.
	HighestOffset(p ops.LogRef) int64
	// Copying reports whether this broker has remote storage, and the partition's segments are being copied to it.
	Copying(p ops.LogRef) bool
	// Read returns whole batches in order, starting with the one that contains offset. It returns at least one, and more
	// while their payloads fit into maxBytes. It fails if the metadata does not list offset.
	Read(ctx context.Context, p ops.LogRef, offset int64, maxBytes int) ([]Batch, error)
}

// DisklessLog is the part of a partition that diskless storage owns.
type DisklessLog interface {
	// Read returns whole batches in order, starting with the one that contains offset, and the high watermark. It returns no
	// batches if offset is at the high watermark.
	Read(ctx context.Context, p ops.LogRef, offset int64, maxBytes int) (batches []Batch, highWatermark int64, err error)
}

// Fetchers controls the broker's tasks that fill local logs. Calls for one partition are serialized by its role lock. They
// must be idempotent: a task that already runs as requested continues undisturbed.
//
// A Stop method may wait for a fetch in progress, because a fetch never needs the role lock. A fetch may call the methods of
// Gate that write and read, and LeavesClassic and Evicted.
type Fetchers interface {
	// StartClassic starts replicating from the leader in leaderEpoch, from the local log end offset on.
	StartClassic(p ops.LogRef, leader, leaderEpoch int32)
	StopClassic(p ops.LogRef)
	// StartConsolidation starts copying diskless records to the local log, from its end on. If rebuild is set, the log ends
	// below the seal, and the task must first call Gate.Rebuild with what remote storage knows about the prefix.
	StartConsolidation(p ops.LogRef, rebuild bool)
	StopConsolidation(p ops.LogRef)
}

// LogDirFailureHandler receives the storage errors of role changes and prefix deletions. It is called with no lock of the
// gate held, on one of the gate's goroutines or on the one that called Gate.Apply, and never on a fetcher's. Appends, reads
// and moves return their storage errors to their callers instead.
type LogDirFailureHandler interface {
	LogDirFailed(p ops.LogRef, err error)
}

// Producers provides the state of the idempotent producers of the partitions that this broker leads.
type Producers interface {
	// ActiveStates returns the batches that are remembered for deduplication, up to the end of the local log, oldest first
	// for each producer. The diskless log continues from them. An error postpones the commit of the seal.
	ActiveStates(p ops.LogRef) ([]ops.ProducerState, error)
}
