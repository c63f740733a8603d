package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/raftnode"
)

// concurrentUploads is how many full segments are uploaded in parallel, to keep up with a log that grows faster than a single PUT can
// upload.
const concurrentUploads = 4

// encodedSegment is a segment together with the content of the segment's object.
type encodedSegment struct {
	layout.Segment
	content []byte
}

// upload collects newly committed entries into segments, and uploads the due segments. The pending segment is due when full, or at the
// deadline w.putBy if an entry changes what a restore brings back. Other entries, such as Raft's internal entries, wait for the next
// change. If now is set, the deadline is ignored.
func (w *writer) upload(ctx context.Context, now bool) error {
	readErr := w.collect(ctx)
	// While more entries are committed than fit into one segment, queue full segments for parallel upload.
	for readErr == nil && w.pending.Full() && w.backlog && w.mayQueue() {
		w.queued = append(w.queued, encodedSegment{w.pending.Segment, w.pending.Encode(w.at)})
		w.pending.Reset()
		readErr = w.collect(ctx)
	}
	due := w.pending.Full() || (w.pending.Changes && (now || !time.Now().Before(w.putBy)))
	return cmp.Or(w.putCollected(ctx, due), readErr)
}

// mayQueue reports whether one more segment can be uploaded in parallel with the queued segments and the pending segment.
func (w *writer) mayQueue() bool {
	return len(w.queued)+1 < concurrentUploads
}

// collect appends committed entries from the Raft log to the pending segment, until the segment is full or the log ends. w.next is the next
// index to read, and w.backlog records whether committed entries remain. Entries that Raft has already dropped are skipped.
func (w *writer) collect(ctx context.Context) error {
	readAt := time.Now()
	committed, err := w.node.Committed(ctx)
	if err != nil {
		return err
	}
	defer w.health.read(committed.AppliedIndex, readAt)
	hadChanges := w.pending.Changes
	var entry raft.Log
	for ; w.next <= committed.AppliedIndex && !w.pending.Full(); w.next++ {
		if err = w.node.Entry(w.next, &entry); err == nil {
			err = w.pending.Add(&entry)
		}
		if err != nil {
			break
		}
	}
	// The state's checksum (digest) is known only at the applied index, so only a segment ending at the applied index records a digest.
	if w.pending.Last == committed.AppliedIndex {
		w.pending.DigestIndex = committed.AppliedIndex
		w.pending.Digest = committed.Digest
	}
	// The segment's first restorable change sets the deadline for the upload. The change may have been committed right after the previous
	// read, which is long ago if the object store is slow. The upload may begin one poll after the deadline.
	if w.pending.Changes && !hadChanges {
		w.putBy = w.readAt.Add(w.config.Interval - pollInterval)
		w.health.fallBehind()
	}
	w.readAt = readAt
	w.backlog = w.next <= committed.AppliedIndex
	if errors.Is(err, raftnode.ErrCompacted) {
		return w.skipTo(ctx, committed.AppliedIndex)
	}
	return err
}

// skipTo continues archiving after the given index, because Raft has dropped entries that were not archived. The entries already collected
// are uploaded first. The skipped entries leave a gap in the archive, and later entries can be restored only once the next base is
// uploaded.
func (w *writer) skipTo(ctx context.Context, index uint64) error {
	if err := w.putCollected(ctx, w.pending.First > 0); err != nil {
		return err
	}
	w.logger.Warn("Raft has dropped entries that were not archived; a new base is needed", "first", w.next, "last", index)
	w.next = index + 1
	w.backlog = false
	w.updateRestorable()
	return nil
}

// putCollected uploads the queued segments in parallel, together with the pending segment if pendingIsDue is set. Segments whose upload
// fails are kept for the next attempt.
func (w *writer) putCollected(ctx context.Context, pendingIsDue bool) error {
	segments := slices.Clone(w.queued)
	if pendingIsDue {
		segments = append(segments, encodedSegment{w.pending.Segment, w.pending.Encode(w.at)})
	}
	if len(segments) == 0 {
		return nil
	}
	errs := make([]error, len(segments))
	var uploads sync.WaitGroup
	for i := range segments {
		s := &segments[i]
		// This segment may reach the store before the earlier segments do, so Stored, which is part of the key, records up to which index
		// the archive has no gap.
		if i > 0 {
			s.Stored = w.uploaded()
		}
		uploads.Go(func() { errs[i] = w.bucket.Put(ctx, w.at.Segment(s.Segment), s.content) })
	}
	uploads.Wait()
	for i, s := range segments {
		if errs[i] == nil {
			w.noteStored(s.Segment, len(s.content))
			w.forget(s.Segment)
		}
	}
	w.updateRestorable()
	return cmp.Or(errs...)
}

// forget removes an uploaded segment from the queue, or resets the pending segment.
func (w *writer) forget(s layout.Segment) {
	w.queued = slices.DeleteFunc(w.queued, func(queued encodedSegment) bool { return queued.First == s.First })
	if w.pending.First == s.First {
		w.pending.Reset()
	}
}

// putSegment uploads a segment, and records the upload in the catalog and the metrics.
func (w *writer) putSegment(ctx context.Context, s layout.Segment, content []byte) error {
	if err := w.bucket.Put(ctx, w.at.Segment(s), content); err != nil {
		return err
	}
	w.noteStored(s, len(content))
	return nil
}

// noteStored records an uploaded segment of the given size in the catalog and the metrics.
func (w *writer) noteStored(s layout.Segment, size int) {
	s.Size = int64(size)
	w.metrics.segments.Inc()
	w.metrics.bytes.Add(float64(s.Size))
	w.catalog.AddSegment(s)
}
