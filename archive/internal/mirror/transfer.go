package mirror

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/internal/base/byterate"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
)

const (
	// An object is kept in a scratch file between the GET and the PUT, so that either request can be retried alone. Files are used because
	// one stream carries less than 100 MB/s, so a fast copy has more large objects in flight than should be held in memory.
	concurrentCopies = 128
	spoolBytes       = 1 << 30
	// checkingBytes limits the total size of the objects held in memory for checksum verification.
	checkingBytes = 128 << 20
	// maxNamed is how many lost objects a transfer logs.
	maxNamed = 10
)

// errOutdated means that the source has deleted objects of a state that has left the source's window.
var errOutdated = errors.New("the state has left the source's window")

// transfer copies data objects and table files in parallel. transfer implements walk.Collector.
type transfer struct {
	*sides
	*walk.Walk
	from                    walk.Place
	parent, ctx             context.Context
	group                   *errgroup.Group
	spoolSpace, checkMemory *semaphore.Weighted
	// present lists the objects that need no copying. In a bulk transfer (isBulk), present lists the whole target, and the rate is
	// limited.
	present *walk.Listing
	isBulk  bool
	limiter *byterate.Limiter
	// suspects selects objects to verify in the target although they are present, and may be nil.
	suspects func(walk.Need) bool

	doneObjects, doneBytes, copied atomic.Int64

	mu   sync.Mutex
	lost losses
	// inaccessible is the error for the first object in the copy that the target refused to serve for verification.
	inaccessible error
}

// newTransfer returns a transfer from the source to the target. present lists the objects that need no copying.
func (m *sides) newTransfer(ctx context.Context, present *walk.Listing) *transfer {
	t := &transfer{
		sides: m, from: walk.Place{Objects: m.Source, OwnTables: m.SourceTables}, parent: ctx, present: present,
		spoolSpace: semaphore.NewWeighted(spoolBytes), checkMemory: semaphore.NewWeighted(checkingBytes),
		limiter: byterate.New(m.BytesPerSecond, 0),
	}
	t.group, t.ctx = errgroup.WithContext(ctx)
	t.group.SetLimit(concurrentCopies)
	t.Walk = walk.New(t.ctx, m.tables, t.from, t.add)
	return t
}

// add starts copying an object that is not present, or verifying a present object that t.suspects selects.
func (t *transfer) add(n walk.Need) {
	switch {
	case !t.present.Has(n):
		t.group.Go(func() error { return t.copyIfMissing(n) })
	case t.suspects != nil && t.suspects(n):
		t.group.Go(func() error { return t.copyIfCorrupt(n) })
	}
}

// copyIfMissing copies an object unless the target already has the object, because a target with a retention policy allows only one upload
// per key. The object may exist from an earlier attempt or another mirror, or because a rolled-back table refers to old files again.
func (t *transfer) copyIfMissing(n walk.Need) error {
	// The progress counts only data objects.
	if n.Table == nil {
		defer t.doneObjects.Add(1)
		defer t.doneBytes.Add(n.Size)
	}
	if t.isBulk { // the whole target was just listed, and copy tolerates an object that has appeared since
		return t.copy(n, false)
	}
	isThere, err := t.isInTarget(n)
	if isThere || err != nil {
		return err
	}
	return t.copy(n, false)
}

// isInTarget reports whether the target has the object with the expected size.
func (t *transfer) isInTarget(n walk.Need) (bool, error) {
	o, err := t.target.Stat(t.ctx, n.Key)
	if errors.Is(err, objectstore.ErrNotFound) {
		return false, nil
	}
	return err == nil && n.HasSize(o.Size), err
}

// copyIfCorrupt verifies an object in the target, and copies a missing or corrupt object again. If the target refuses to serve the object,
// the error is saved in t.inaccessible.
func (t *transfer) copyIfCorrupt(n walk.Need) error {
	copied := walk.Place{Objects: t.Target}
	// Streaming is enough to verify an intact data object. Anything else is read into memory.
	if copied.IsSoundInOnePass(t.ctx, n) {
		return nil
	}
	var problem walk.Problem
	err := t.withCheckMemory(n.Size, func() (err error) {
		problem, err = copied.Read(t.ctx, t.tables, n, &bytes.Buffer{})
		return err
	})
	if err != nil || problem == (walk.Problem{}) {
		return err
	}
	if problem.IsInaccessible() { // the object may be intact, and is not overwritten
		t.mu.Lock()
		defer t.mu.Unlock()
		t.inaccessible = cmp.Or(t.inaccessible, fmt.Errorf("in the copy, %s %s", n.Key, problem.Text))
		return nil
	}
	t.Logger.Error("an object of the copy is missing or corrupt, so it is copied again", "key", n.Key, "problem", problem.Text)
	return t.copy(n, true)
}

// withCheckMemory calls do while holding size bytes of the memory budget checkingBytes.
func (t *transfer) withCheckMemory(size int64, do func() error) error {
	size = min(size, checkingBytes)
	if err := t.checkMemory.Acquire(t.ctx, size); err != nil {
		return err
	}
	defer t.checkMemory.Release(size)
	return do()
}

// copy downloads an object from the source into a scratch file, verifies the content, and uploads the file to the target. An object that
// the source cannot serve is recorded as lost, which is not an error. replaces means that the upload overwrites a corrupt object in the
// target.
func (t *transfer) copy(n walk.Need, replaces bool) error {
	// A size of 0 means that the size is unknown. ListsFiles identifies a table's metadata files and manifests.
	if n.Size == 0 && n.ListsFiles() {
		return t.copyUnsized(n, replaces)
	}
	objects, key := t.from.Locate(n)
	from := layout.Bucket{Objects: objects}
	if n.Size == 0 {
		found, err := from.Stat(t.ctx, key)
		if walk.IsUnreadable(t.ctx, objects, key, err) {
			t.recordLost(n)
			return nil
		}
		if err != nil {
			return t.skipIfLost(n, err)
		}
		n.Size = found.Size
	}
	if err := t.awaitRateLimit(n.Size); err != nil {
		return err
	}
	room := min(n.Size, spoolBytes)
	if err := t.spoolSpace.Acquire(t.ctx, room); err != nil {
		return err
	}
	defer t.spoolSpace.Release(room)
	spool, err := t.dir.spool()
	if err != nil {
		return err
	}
	defer spool.Close() //nolint:errcheck // it has no name, and is of no further use
	err = from.Download(t.ctx, key, n.Size, spool, func() error { return t.check(n, spool) })
	// Copy a corrupt data object anyway: the intact record batches are worth keeping, and each batch has a checksum. The object still
	// counts as lost, and is not uploaded if replaces is set.
	isPartlyIntact := errors.Is(err, layout.ErrFailsOwnChecksum) && n.Table == nil && !replaces
	if isPartlyIntact {
		t.recordLost(n)
	} else if err != nil {
		return t.skipIfLost(n, err)
	}
	t.metrics.downloaded.Add(n.Size)
	if err := t.upload(n, spool, replaces); err != nil {
		return err
	}
	// A later rebuild may read this object from the copy, and verifies the bytes with these checksums.
	if t.Rebuild && !isPartlyIntact {
		return t.checksums.record(n, spool)
	}
	return nil
}

// copyUnsized copies a table's metadata file or manifest list, whose size is unknown, through memory. Such a file is small, and looking up
// the size would cost a round trip.
func (t *transfer) copyUnsized(n walk.Need, replaces bool) error {
	var content bytes.Buffer
	problem, err := t.from.Read(t.ctx, t.tables, n, &content)
	if err != nil {
		return err
	}
	if problem != (walk.Problem{}) {
		t.recordLost(n)
		return nil
	}
	n.Size = int64(content.Len())
	t.metrics.downloaded.Add(n.Size)
	if err := t.awaitRateLimit(n.Size); err != nil {
		return err
	}
	return t.upload(n, bytes.NewReader(content.Bytes()), replaces)
}

// check verifies a downloaded object in the scratch file, and returns ErrFailsOwnChecksum if the object is corrupt.
func (t *transfer) check(n walk.Need, spool *os.File) error {
	// Streaming is enough to verify an intact data object. Anything else is read into memory.
	if walk.HasSoundRecords(n, io.NewSectionReader(spool, 0, n.Size)) {
		return nil
	}
	return t.withCheckMemory(n.Size, func() error {
		content := make([]byte, n.Size)
		if _, err := io.ReadFull(io.NewSectionReader(spool, 0, n.Size), content); err != nil {
			return err
		}
		if problem := t.tables.Check(n, content); problem != (walk.Problem{}) {
			return fmt.Errorf("%s %s: %w", n.Key, problem.Text, layout.ErrFailsOwnChecksum)
		}
		return nil
	})
}

// upload writes an object to the target. replaces means that a corrupt object is overwritten. In any other upload, a rejection by a
// retention policy is not an error if the object is already there.
func (t *transfer) upload(n walk.Need, content io.ReaderAt, replaces bool) error {
	err := t.target.Upload(t.ctx, n.Key, n.Size, content)
	if walk.IsRetained(err) && !replaces {
		if isThere, _ := t.isInTarget(n); isThere { // if the look-up fails, the upload's error is more informative
			err = nil
		}
	}
	if err != nil {
		return err
	}
	t.present.Add(objectstore.Object{Key: n.Key, Size: n.Size})
	t.metrics.count(n.Size)
	t.copied.Add(1)
	return nil
}

// awaitRateLimit waits as long as necessary to keep a bulk transfer, which copies a whole state, within Config.BytesPerSecond.
func (t *transfer) awaitRateLimit(size int64) error {
	if !t.isBulk || t.BytesPerSecond == 0 {
		return nil
	}
	wait, _ := t.limiter.Reserve(time.Now(), size)
	return sleep.For(t.ctx, wait)
}

// skipIfLost records the object as lost if err means that the object is missing, corrupt or inaccessible. Any other error is returned.
func (t *transfer) skipIfLost(n walk.Need, err error) error {
	isLost := layout.IsLost(err) || errors.Is(err, layout.ErrFailsOwnChecksum)
	if !isLost && !errors.Is(err, layout.ErrInaccessible) {
		return err
	}
	t.recordLost(n)
	return nil
}

// recordLost records an object as lost, unless the cluster may delete the object at any time (IsHeld). Such an object is needed only by a
// backup, whose hold can be released, or is a merge input that replaceBadInputs downloads again.
func (t *transfer) recordLost(n walk.Need) {
	if n.IsHeld {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lost.count++
	if len(t.lost.needs) < maxRetriedLosses {
		t.lost.needs = append(t.lost.needs, n)
	}
}

// wait waits for all copies to finish, and returns the objects that the source could not serve.
func (t *transfer) wait() (losses, error) {
	partial, err := t.Wait()
	if err := cmp.Or(t.group.Wait(), err, t.parent.Err()); err != nil {
		return losses{}, err
	}
	// partial lists the table versions whose metadata could not be read. If such a table is stored outside the cluster's bucket, and the
	// mirror has no table store, the cause is the configuration rather than a loss.
	for _, v := range partial {
		if t.SourceTables == nil && !strings.HasSuffix(v.Table.Location, walk.TablesPrefix+v.Table.Folder) {
			return losses{}, fmt.Errorf("read table %s in %s: set table.store.url as the cluster has it", v.Table.Name, v.Table.Location)
		}
	}
	t.lost.partial = partial
	return t.lost, nil
}

// finish waits for a transfer that copies a cluster's states from index on, and logs and returns the losses. Objects missing at the source
// count as lost only if index is still in the source's window. Otherwise the cluster may have deleted the objects on purpose, and finish
// returns errOutdated. The same applies if a table's metadata file or manifest is missing at the source, even if the copy has that file.
func (t *transfer) finish(cluster string, index uint64) (losses, error) {
	lost, err := t.wait()
	if err != nil || lost.isEmpty() {
		return lost, err
	}
	isOutdated, err := t.hasLeftWindow(t.parent, cluster, index)
	if err != nil {
		return losses{}, err
	}
	if isOutdated {
		return losses{}, errOutdated
	}
	var named []string
	for _, n := range lost.needs[:min(len(lost.needs), maxNamed)] {
		named = append(named, n.Key)
	}
	if lost.count > 0 {
		t.Logger.Error("objects are missing, corrupt or unreadable at the source, so they are lost in the copy too; "+
			"for files of tables, check table.store.url", "objects", lost.count, "first", named)
	}
	return lost, nil
}
