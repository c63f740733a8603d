package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/storeio/storestall"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

const (
	// bytesPerGet is the transfer that a GET from the copy must save. At AWS's list prices, a GET costs as much as 20 kB between regions.
	bytesPerGet = 32 << 10
	// spareGets is how many GETs a process may make beyond the bytesPerGet rule, at a cost below one cent. This lets a trial with
	// little data rebuild objects too.
	spareGets = 10_000

	// At most concurrentReads ranges, with readingBytes in total, are in memory.
	concurrentReads, readingBytes = 32, 64 << 20
	// A read has few attempts and a short timeout, because a download can replace the read.
	readAttempts    = 2
	readIdleTimeout = 5 * time.Second
)

var readPauses = backoff.Policy{First: 100 * time.Millisecond, Max: time.Second}

var (
	errInputCorrupt  = errors.New("the object in the copy is corrupt")
	errOutputCorrupt = errors.New("the rebuilt object fails its checksums")
)

// rebuilder copies the data objects of a batch. Merged objects are rebuilt from the copy, and all other objects are downloaded.
//
// Invariant: a rebuilt object is uploaded only if each byte comes from a block that matches the checksum of an earlier upload, from the
// scratch state, or from the source's object itself. So corruption in the copy never spreads to a new object.
type rebuilder struct {
	*transfer
	recipes    *recipes
	spareGets  *int64
	downloads  sync.WaitGroup
	readMemory *semaphore.Weighted
	// badInputs holds the input objects that the current group found missing or corrupt in the copy. The values are of type *store.File, by
	// key.
	badInputs sync.Map
}

// addObjects starts copying the data objects of a batch that are not yet in the target. A merged object with a recipe and at most
// groupBytes bytes is rebuilt, and any other object is downloaded. t.finish waits for the copies, and returns any error.
func (m *mirror) addObjects(t *transfer, b *batch) {
	r := &rebuilder{transfer: t, recipes: b.recipes, spareGets: &m.spareGets, readMemory: semaphore.NewWeighted(readingBytes)}
	var merged []walk.Need
	for _, n := range b.objects {
		switch {
		case t.present.Has(n):
		case len(b.recipes.pieces[n.Key]) > 0 && n.Size <= groupBytes:
			merged = append(merged, n)
		default:
			r.download(n)
		}
	}
	t.group.Go(func() error { return r.rebuildAll(merged) })
}

// download starts copying an object from the source in the background. r.downloads lets rebuildAll wait for the copy.
func (r *rebuilder) download(n walk.Need) {
	r.downloads.Add(1)
	r.group.Go(func() error {
		defer r.downloads.Done()
		return r.copyIfMissing(n)
	})
}

// rebuildAll rebuilds merged objects in groups that share their reads of the inputs, and downloads the objects that cannot be rebuilt.
// merged must be in commit order, in which inputs precede outputs.
func (r *rebuilder) rebuildAll(merged []walk.Need) error {
	for len(merged) > 0 {
		r.downloads.Wait() // the downloaded objects may be inputs
		g := newGroup()
		// Fill the group until the next object does not fit, or has an input that is itself in the group.
		for ; len(merged) > 0 && g.accepts(merged[0], r.recipes.pieces[merged[0].Key]); merged = merged[1:] {
			g.add(g.planOutput(merged[0], r.recipes.pieces[merged[0].Key], r.checksums))
		}
		if err := r.dropPresent(g); err != nil {
			return err
		}
		remaining, err := r.rebuildGroup(g)
		if err != nil {
			return err
		}
		r.replaceBadInputs()
		for _, o := range remaining {
			r.download(o.Need)
		}
	}
	return nil
}

// replaceBadInputs downloads again the merge inputs that rebuilding has found missing or corrupt in the copy. Earlier states of the copy
// and later merges still need the inputs. A failure does not stop the mirror, since the sweep and `archive verify` find such objects too.
func (r *rebuilder) replaceBadInputs() {
	var inputs []*store.File
	for _, input := range r.badInputs.Range {
		inputs = append(inputs, input.(*store.File))
	}
	r.badInputs.Clear()
	err := inParallel(inputs, func(input *store.File) error {
		// The source may have deleted the input since the merge. A need with IsHeld then does not count as lost.
		return r.copyIfCorrupt(walk.Need{Key: input.ObjectKey, Size: input.Size, FileID: input.ID, IsHeld: true})
	})
	if err != nil && r.ctx.Err() == nil {
		r.Logger.Error("a missing or corrupt object of the copy cannot be replaced", "error", err)
	}
}

// dropPresent removes from the group the outputs that an earlier process or another mirror has already uploaded, because a target with a
// retention policy allows only one upload per key.
func (r *rebuilder) dropPresent(g *group) error {
	outputs := g.sortedOutputs()
	isPresent := make([]bool, len(outputs))
	var lookUps errgroup.Group
	lookUps.SetLimit(concurrentReads)
	for i, o := range outputs {
		lookUps.Go(func() (err error) {
			isPresent[i], err = r.isInTarget(o.Need)
			return err
		})
	}
	err := lookUps.Wait()
	for i, o := range outputs {
		if isPresent[i] {
			delete(g.outputs, o.Key)
		}
	}
	return err
}

// rebuildGroup assembles the group's merged objects in scratch files, from ranges of their inputs in the copy, and uploads the results. The
// returned objects must be downloaded instead: the objects without a usable piece, the failed objects, or all objects if the reads would
// cost more than downloading.
func (r *rebuilder) rebuildGroup(g *group) (remaining []*output, _ error) {
	outputs := g.sortedOutputs()
	reads, savedBytes := g.planReads()
	if !r.spendGets(int64(len(reads)), savedBytes) {
		return outputs, nil
	}
	if err := r.spoolSpace.Acquire(r.ctx, g.bytes); err != nil {
		return nil, err
	}
	defer r.spoolSpace.Release(g.bytes)
	var planned []*output
	for _, o := range outputs {
		if o.rebuiltBytes == 0 {
			remaining = append(remaining, o)
			continue
		}
		file, err := r.dir.spool()
		if err != nil {
			return nil, err
		}
		defer file.Close() //nolint:errcheck // it has no name, and is of no further use
		o.file = file
		planned = append(planned, o)
	}
	if err := inParallel(reads, func(read inputRead) error { return r.copyRows(read, g.sums[read.key]) }); err != nil {
		return nil, err
	}
	if err := inParallel(planned, r.complete); err != nil {
		return nil, err
	}
	failed := slices.DeleteFunc(planned, func(o *output) bool { return !o.hasFailed() })
	if len(failed) > 0 {
		r.metrics.rebuildFailures.Add(int64(len(failed)))
		r.Logger.Warn("merged objects cannot be rebuilt from the copy, so they are downloaded",
			"objects", len(failed), "first", failed[0].Key, "reason", *failed[0].failure.Load())
	}
	return append(remaining, failed...), nil
}

// inParallel calls do for every item, at most concurrentReads at a time, and returns the first error.
func inParallel[T any](items []T, do func(T) error) error {
	var all errgroup.Group
	all.SetLimit(concurrentReads)
	for _, item := range items {
		all.Go(func() error { return do(item) })
	}
	return all.Wait()
}

// spendGets reports whether a group's GETs are worthwhile: each GET must save bytesPerGet of downloads from the source. Any excess GETs are
// allowed while the process's fixed budget, spareGets, is sufficient, and are deducted from the budget. For example, 10 GETs that save 4 *
// bytesPerGet use 6 GETs of the budget.
func (r *rebuilder) spendGets(gets, savedBytes int64) bool {
	excess := max(gets-savedBytes/bytesPerGet, 0)
	if excess > *r.spareGets {
		return false
	}
	*r.spareGets -= excess
	return true
}

// copyRows reads a range of an input from the copy, verifies the range against the block checksums, and writes each row into the output's
// scratch file. A placement is a row with its output and position. After a problem with the input, the outputs are marked as failed, and
// are downloaded instead. An error is returned only if a scratch file cannot be written, or the transfer is canceled.
func (r *rebuilder) copyRows(read inputRead, sums blockSums) error {
	// Skip the read if all outputs have already failed.
	if !slices.ContainsFunc(read.placements, func(p placement) bool { return !p.output.hasFailed() }) {
		return nil
	}
	from, to := sums.widen(read.from, read.to)
	return r.withBuffer(to-from, func(content []byte) error {
		readErr := r.retryRead(func(ctx context.Context) error {
			r.metrics.rebuildGets.Add(1)
			err := objectstore.ReadRange(ctx, r.Target, read.key, from, content)
			if err == nil && !sums.matches(from, content) {
				return errInputCorrupt
			}
			return err
		})
		if errors.Is(readErr, errInputCorrupt) || errors.Is(readErr, objectstore.ErrNotFound) || errors.Is(readErr, objectstore.ErrShort) {
			r.badInputs.Store(read.key, read.placements[0].input)
		}
		for _, p := range read.placements {
			row := content[p.from-from:][:p.size]
			problem := readErr
			if problem == nil {
				// Convert verifies the row, and rewrites the bytes in place as the merge did.
				problem = p.layout.Convert(row)
			}
			if problem != nil {
				p.output.fail(fmt.Errorf("read %s: %w", read.key, problem))
			} else if _, err := p.output.file.WriteAt(row, p.position); err != nil {
				return err
			}
		}
		return r.ctx.Err()
	})
}

// withBuffer calls use with a new buffer, after waiting until the buffer fits into the memory budget readingBytes.
func (r *rebuilder) withBuffer(size int64, use func([]byte) error) error {
	if err := r.readMemory.Acquire(r.ctx, size); err != nil {
		return err
	}
	defer r.readMemory.Release(size)
	return use(make([]byte, size))
}

// retryRead calls read up to readAttempts times, and cancels an attempt that makes no progress for readIdleTimeout. A missing object is
// not retried.
func (r *rebuilder) retryRead(read func(context.Context) error) error {
	for attempt := 1; ; attempt++ {
		ctx, cancel := storestall.WithIdleTimeout(r.ctx, readIdleTimeout)
		err := read(ctx)
		cancel()
		isFinal := err == nil || errors.Is(err, objectstore.ErrNotFound) || attempt == readAttempts
		if isFinal || readPauses.Wait(r.ctx, attempt-1) != nil {
			return err
		}
	}
}

// complete finishes an output whose pieces from other objects are already written. complete writes the inline rows, downloads from the
// source the bytes after the last piece, and then verifies and uploads the whole object. A failed output is skipped without an error,
// because the caller downloads failed outputs.
func (r *rebuilder) complete(o *output) error {
	// Only an inline piece has bytes here. For any other piece, the write is empty.
	for i := range o.pieces {
		if _, err := o.file.WriteAt(o.pieces[i].inline, o.pieces[i].position); err != nil {
			return err
		}
	}
	for from := o.rebuiltBytes; from < o.Size && !o.hasFailed(); from += maxReadBytes {
		if err := r.downloadRange(o, from, min(o.Size-from, maxReadBytes)); err != nil {
			return err
		}
	}
	if !o.hasFailed() && !walk.HasSoundRecords(o.Need, io.NewSectionReader(o.file, 0, o.Size)) {
		o.fail(errOutputCorrupt)
	}
	if o.hasFailed() {
		return nil
	}
	if err := r.upload(o.Need, o.file, false); err != nil {
		return err
	}
	r.metrics.rebuilt.Add(o.rebuiltBytes)
	return r.checksums.record(o.Need, o.file)
}

// downloadRange copies a range of the source's object into an output. If the read fails, the output is marked as failed.
func (r *rebuilder) downloadRange(o *output, from, size int64) error {
	return r.withBuffer(size, func(content []byte) error {
		err := r.retryRead(func(ctx context.Context) error { return objectstore.ReadRange(ctx, r.Source, o.Key, from, content) })
		if err != nil {
			o.fail(err)
			return r.ctx.Err()
		}
		r.metrics.downloaded.Add(size)
		_, err = o.file.WriteAt(content, from)
		return err
	})
}

// forgetMergedInputs drops the block checksums of the batch's merge inputs that no row refers to any more, because no later merge will read
// such an input. A file without rows is no longer in the state FileUploaded.
func (m *mirror) forgetMergedInputs(b *batch) error {
	return m.scratch.State.View(func(tx *store.ReadTx) (failure error) {
		for id, input := range b.recipes.inputs {
			file, _, err := tx.File(id)
			failure = cmp.Or(failure, err)
			if file.State != store.FileUploaded {
				m.checksums.forget(input.ObjectKey)
			}
		}
		return failure
	})
}
