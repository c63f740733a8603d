package raftnode

import (
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// diskSpace tracks whether this node has room for client writes. A shortage is declared while a reserve is still free.
// The reserve is for entries that are already in flight, and for operations that free space.
//
// The first four fields are constant after openSpace. Only the health monitor uses measuredAt. The rest is atomic.
type diskSpace struct {
	minFree int64        // reserve in the file system, in bytes; 0 disables the check
	margin  int64        // reserve below the state file's size limit; 0 if there is no limit
	free    func() int64 // returns the free bytes in the file system, negative if unknown
	room    func() int64 // returns by how many bytes the state can still grow

	measuredAt time.Time
	freeBytes  atomic.Int64 // the last result of free
	diskLow    atomic.Bool  // the file system is below its reserve
	fileLow    atomic.Bool  // the state file is within margin of its limit
	// logBlocked and applyBlocked are set while a write to the log, or the application of committed entries, is being
	// retried for lack of space.
	logBlocked, applyBlocked atomic.Bool
	// groupGrowth is by how many bytes this leader has let consumer groups grow during the present shortage.
	groupGrowth atomic.Int64
}

const (
	spaceInterval = 500 * time.Millisecond // between measurements of the file system
	noSpaceRetry  = 200 * time.Millisecond // between attempts of a write that found no space
	// A shortage ends only when 1/hysteresisDivisor more than the reserve is free, so that a node at the threshold does
	// not alternate between accepting and rejecting writes.
	hysteresisDivisor = 4
	// 1/stateReserveDivisor of StateMaxBytes is reserved for entries in flight and for operations that free space. Those
	// need room too: a deletion rewrites the rows of all logs that it marks.
	stateReserveDivisor = 4
	maxStateReserve     = 256 << 20 // upper bound of that reserve
	// maxGroupGrowth lets members of existing groups come and go during a shortage. It is an eighth of the smallest margin.
	maxGroupGrowth = 2 << 20
)

// openSpace configures the disk space checks and takes the first measurement.
func (h *health) openSpace() {
	s := &h.space
	s.minFree = h.config.DiskMinFree
	s.free = h.config.Surroundings.FreeBytes
	s.room = h.store.Room
	if s.free == nil {
		s.free = func() int64 { return diskFree(h.config.DataDir) }
	}
	s.margin = min(int64(h.config.StateMaxBytes)/stateReserveDivisor, maxStateReserve)
	s.measure()
}

// measureIfDue measures if spaceInterval has passed since the last time.
func (s *diskSpace) measureIfDue(now time.Time) {
	if now.Sub(s.measuredAt) >= spaceInterval {
		s.measuredAt = now
		s.measure()
	}
}

// measure updates the shortage flags of the file system and of the state file.
func (s *diskSpace) measure() {
	free := s.free()
	s.freeBytes.Store(free)
	s.diskLow.Store(free >= 0 && isShort(free, s.minFree, s.diskLow.Load()))
	s.measureFile()
}

// measureFile updates the shortage flag of the state file. It is cheap, and is called before each write, because a burst
// of writes could use up the whole margin within one spaceInterval.
func (s *diskSpace) measureFile() {
	if s.margin > 0 {
		s.fileLow.Store(isShort(s.room(), s.margin, s.fileLow.Load()))
	}
}

// isShort reports whether left is below bound. During a shortage (wasShort), the bound is raised: see hysteresisDivisor.
func isShort(left, bound int64, wasShort bool) bool {
	if wasShort {
		bound += bound / hysteresisDivisor
	}
	return left < bound
}

// shortageReason describes this node's shortage of space, or returns "" if there is none.
func (s *diskSpace) shortageReason() string {
	switch {
	case s.diskLow.Load():
		return fmt.Sprintf("%d bytes are free in the data directory, %d are required before clients can write again",
			s.freeBytes.Load(), s.minFree+s.minFree/hysteresisDivisor)
	case s.fileLow.Load():
		return "the state file is near its size limit"
	case s.isBlocked():
		return "entries wait for space on this node's disk"
	default:
		return ""
	}
}

// isBlocked reports whether the log or the state machine is waiting for space.
func (s *diskSpace) isBlocked() bool { return s.logBlocked.Load() || s.applyBlocked.Load() }

// retryOnNoSpace returns the callback for a writer that cannot continue without space. Called with an error, the
// callback sets blocked, pauses, and reports whether to retry, which is true until the node stops. Called with nil, it
// clears blocked. It logs each change.
func (h *health) retryOnNoSpace(what string, blocked *atomic.Bool) func(error) (again bool) {
	return func(err error) bool {
		if blocked.Swap(err != nil) != (err != nil) {
			h.logger.Warn("waits for space on the disk", "what", what, "waits", err != nil, "error", err)
		}
		if err == nil {
			return true
		}
		return sleep.For(h.ctx, noSpaceRetry) == nil
	}
}

// checkSpace returns STORAGE_FULL if space is short and cmd must not use the reserve.
func (h *health) checkSpace(op *ops.Operation, cmd ops.Command, read ops.Reader) error {
	shortage := h.shortage()
	if shortage == nil {
		h.space.groupGrowth.Store(0)
		return nil
	}
	if !op.RunsWhenFull {
		return shortage
	}
	// Some operations run during a shortage, so that operators can free space and consumers can continue. But clients
	// must not be able to exhaust the reserve with them, or the entries that free space could no longer be applied. So
	// new groups are rejected, and existing ones share a budget of maxGroupGrowth.
	growth, err := ops.GrowthOf(cmd, read)
	if err != nil {
		return err
	}
	if growth.NewGroup {
		return shortage
	}
	total := h.space.groupGrowth.Add(growth.Bytes)
	if growth.Bytes > 0 && total > maxGroupGrowth {
		h.space.groupGrowth.Add(-growth.Bytes)
		return shortage
	}
	return nil
}

// shortage returns STORAGE_FULL if space is short on this node, or on so many voters that the rest is not a quorum.
func (h *health) shortage() error {
	h.space.measureFile()
	if low := h.space.shortageReason(); low != "" {
		return ops.Errorf(ops.StorageFull, "%s", low)
	}
	all := voters(h.servers())
	var full strings.Builder
	left := len(all)
	for _, s := range all {
		if p := h.members.polls.of(s.ID); p.report != nil && p.report.Unfit == unfitSpace {
			full.WriteString(" " + peer.NameOf(s.ID))
			left--
		}
	}
	if left <= len(all)/2 {
		return ops.Errorf(ops.StorageFull, "a majority of the voters is out of disk space:%s", full.String())
	}
	return nil
}
