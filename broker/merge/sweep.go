package merge

import (
	"context"
	"slices"
	"time"

	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/ops"
)

const (
	// sweepFiles source objects are worth a sweep, however small they are.
	sweepFiles = 32
	// windowFiles bounds the GETs of a window, so that it ends well within takeoverDelay.
	windowFiles = 1024
)

// prepared is a time slot whose objects are written, and whose swaps wait for the slots before it.
type prepared struct {
	ownRange  partitionRange
	firstFile int64
	objects   []*object
}

// sweep does this broker's part at level 0, and returns the wait before the next cycle.
func (c *cycle) sweep(ctx context.Context, b *backlog) (time.Duration, error) {
	m := c.merger
	if m.prepared != nil && m.prepared.ownRange != c.ownRange { // brokers have come or gone, and others may have its rows
		m.dropPrepared(ctx)
	}
	if m.prepared != nil && (len(b.files) == 0 || b.files[0].id >= m.prepared.firstFile) {
		objects := m.prepared.objects
		m.prepared = nil
		return 0, c.swapAll(ctx, objects)
	}
	if len(c.owners.nodes) == 1 {
		return c.sweepAlone(ctx, b)
	}
	slots := m.bySlot(b.files, c.maxCommitMs)
	first, later := m.firstSlots(slots)
	if m.prepared != nil {
		first = first[:countBefore(first, m.prepared.firstFile)]
	}
	if (len(later) == 0 && m.prepared == nil && !b.truncated && !m.worthSweep(first)) || len(first) == 0 {
		return untilNextInterval, nil
	}
	ahead := c.owners.ahead(m.slotOf(first[0]))
	if m.takeover.due(m.worker.Clock.Now(), first[0].id, ahead, takeoverDelay+c.minDuration(m.sizes.window)) {
		return c.sweepNow(ctx, c.ownRange, first)
	}
	if len(later) == 0 && m.prepared == nil {
		return takeoverDelay, nil
	}
	return m.slot() / 20, c.prepare(ctx, later)
}

func (c *cycle) sweepAlone(ctx context.Context, b *backlog) (time.Duration, error) {
	if len(b.files) == 0 || (!b.truncated && c.merger.prepared == nil && !c.merger.worthSweep(b.files)) {
		return untilNextInterval, nil
	}
	files := b.files
	if next := c.merger.prepared; next != nil { // the other brokers have left since
		files = files[:countBefore(files, next.firstFile)]
	}
	wait, err := c.sweepNow(ctx, c.ownRange, files)
	if !b.truncated && len(files) == len(b.files) {
		wait = untilNextInterval // what has reached MinAge meanwhile fills no window yet
	}
	return wait, err
}

// sweepNow merges the oldest files of a range.
func (c *cycle) sweepNow(ctx context.Context, s partitionRange, files []sourceFile) (time.Duration, error) {
	p := c.newPipeline(ctx, false)
	_, err := p.finish(c.addWindows(ctx, p, s, files))
	if c.swapped == 0 { // all was rejected: retrying at once would only repeat that
		return c.merger.slot(), err
	}
	return 0, err
}

// prepare reads and writes this broker's next heavy slot, while others are at work on those before it.
func (c *cycle) prepare(ctx context.Context, slots [][]sourceFile) error {
	m := c.merger
	own := slices.IndexFunc(slots, func(files []sourceFile) bool {
		return m.isHeavy(files) && len(c.owners.ahead(m.slotOf(files[0]))) == 0
	})
	if m.prepared != nil || own < 0 {
		return nil
	}
	p := c.newPipeline(ctx, true)
	objects, err := p.finish(c.addWindows(ctx, p, c.ownRange, slots[own]))
	if err == nil {
		m.prepared = &prepared{c.ownRange, slots[own][0].id, objects}
	}
	return err
}

// addWindows adds all rows of level 0 that lie in the range and in the files.
func (c *cycle) addWindows(ctx context.Context, p *pipeline, s partitionRange, files []sourceFile) error {
	for len(files) > 0 {
		n := c.merger.nextWindow(files)
		r := s.narrow(ops.FindBatchesToMergeRequest{AfterFileID: files[0].id - 1, MaxFileID: files[n-1].id})
		if _, err := c.addJobs(ctx, p, r, selection{}); err != nil {
			return err
		}
		files = files[n:]
	}
	return nil
}

// nextWindow is how many of the files are read together. Windows are of about equal size, since a
// small last one would give small rows.
func (m *Merger) nextWindow(files []sourceFile) int {
	total := sizeOf(files)
	even := total / (total/(m.sizes.window+1) + 1)
	var bytes, rows int64
	for n, f := range files {
		if n > 0 && (bytes >= even || bytes+f.size > m.sizes.window || rows+f.rows > rewrite.JobRows || n == windowFiles) {
			return n
		}
		bytes += f.size
		rows += f.rows
	}
	return len(files)
}

func (m *Merger) slot() time.Duration { return max(min(m.config.Interval, maxSlot), time.Millisecond) }

func (m *Merger) slotOf(f sourceFile) int64 { return f.committed / m.slot().Milliseconds() }

// bySlot groups files by the time slot of their commit. It leaves out the slot that is still open at upTo.
func (m *Merger) bySlot(files []sourceFile, upTo int64) (slots [][]sourceFile) {
	open := m.slotOf(sourceFile{committed: upTo})
	for len(files) > 0 && m.slotOf(files[0]) < open {
		n := 1
		for n < len(files) && m.slotOf(files[n]) == m.slotOf(files[0]) {
			n++
		}
		slots = append(slots, files[:n])
		files = files[n:]
	}
	return slots
}

// firstSlots is what the owner of the oldest slot merges: that slot if it is heavy, else all up to
// the next heavy one. So a heavy slot is always merged by itself, and its owner can begin early.
func (m *Merger) firstSlots(slots [][]sourceFile) (first []sourceFile, later [][]sourceFile) {
	n := slices.IndexFunc(slots, m.isHeavy)
	if n < 0 {
		n = len(slots)
	} else {
		n = max(n, 1)
	}
	return slices.Concat(slots[:n]...), slots[n:]
}

// isHeavy reports whether files fill half a window, by bytes or by rows.
func (m *Merger) isHeavy(files []sourceFile) bool {
	rows := int64(0)
	for _, f := range files {
		rows += f.rows
	}
	return sizeOf(files) >= m.sizes.window/2 || rows >= rewrite.JobRows/2
}

func (m *Merger) worthSweep(files []sourceFile) bool {
	return len(files) >= sweepFiles || m.isHeavy(files)
}

// dueSince returns when the oldest files became old and numerous enough to be merged, or the zero time.
func (m *Merger) dueSince(files []sourceFile) time.Time {
	for n := 1; n <= min(len(files), sweepFiles); n++ {
		if m.worthSweep(files[:n]) {
			return time.UnixMilli(files[n-1].committed).Add(m.config.MinAge)
		}
	}
	return time.Time{}
}

func sizeOf(files []sourceFile) (bytes int64) {
	for _, f := range files {
		bytes += f.size
	}
	return bytes
}

// countBefore is how many of the files have a lower id.
func countBefore(files []sourceFile, id int64) int {
	if n := slices.IndexFunc(files, func(f sourceFile) bool { return f.id >= id }); n >= 0 {
		return n
	}
	return len(files)
}
