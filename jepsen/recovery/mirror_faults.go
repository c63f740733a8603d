package recovery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/test/framework/must"
)

// awaitRandomPut returns just when the copy gets one of the mirror's next few puts.
func (m *mirrored) awaitRandomPut(ctx context.Context) {
	const most = 40
	reached := make(chan struct{})
	wanted := 1 + m.Random.Int64N(most)
	var puts atomic.Int64
	m.target.refusal.Store(&refusal{matches: func(string) bool {
		if puts.Add(1) == wanted {
			close(reached)
		}
		return false
	}})
	defer m.target.refusal.Store(nil)
	select {
	case <-reached:
	case <-time.After(longPatience):
		must.Do(m.mirror.failure())
		must.Fail("%s: it gets no puts", noProgress)
	case <-ctx.Done():
		must.Do(ctx.Err())
	}
}

// killMirror kills it in the middle of its puts, also of those with which it resumes.
func (m *mirrored) killMirror(ctx context.Context) {
	for range 3 {
		m.mirror.start()
		m.awaitRandomPut(ctx)
		m.mirror.Kill()
	}
	m.drill(ctx)
	m.mirror.start()
}

func (m *mirrored) pauseMirror(ctx context.Context) {
	m.awaitRandomPut(ctx)
	must.Do(m.mirror.Pause())
	m.outlastSourceWindow(ctx)
	must.Do(m.mirror.Resume())
	m.drillSoon(ctx)
}

func (m *mirrored) keepMirrorDown(ctx context.Context) {
	m.awaitRandomPut(ctx)
	m.mirror.Kill()
	m.outlastSourceWindow(ctx)
	m.mirror.start()
	m.drillSoon(ctx)
}

// outlastSourceWindow waits until the source has deleted objects that it does not even have now.
func (m *mirrored) outlastSourceWindow(ctx context.Context) {
	const entries = 200
	m.awaitSourceFloor(ctx, m.current.appliedIndex(ctx)+entries)
}

// runTwoMirrors also pauses one of them while the other raises the copy's floor.
func (m *mirrored) runTwoMirrors(ctx context.Context) {
	first := m.mirror
	m.mirror = m.newMirror()
	m.awaitCopy(ctx)
	m.drillSoon(ctx)
	m.awaitRandomPut(ctx)
	must.Do(first.Pause())
	index := m.current.appliedIndex(ctx)
	m.awaitCopyFloor(ctx, index)
	must.Do(first.Resume())
	m.drillSoon(ctx)
	must.Do(first.failure())
	first.Kill()
}

func (m *mirrored) awaitCopyFloor(ctx context.Context, index uint64) {
	must.RetryWithin(ctx, longPatience, "the copy's floor", func() {
		must.Sleep(ctx, mirrorInterval)
		floor := m.target.archiveOf(ctx, m.current.id).Floor
		must.Hold(floor > index, "it is at %d, and has not passed %d", floor, index)
	})
}

// troubles are errors, of some requests or of all, and timeouts.
var troubles = []s3sim.Trouble{
	{Unavailable: true}, {UnavailableShare: 0.85}, {ReadsDenied: true}, {Refused: true}, {SilentOld: true, SilentNew: true},
}

// breakDoor keeps a store broken for the mirror until that has noticed, and then for a drill.
func (m *mirrored) breakDoor(ctx context.Context, d *door) {
	if len(d.troubles) == 0 {
		d.troubles = slices.Clone(troubles)
	}
	i := m.Random.IntN(len(d.troubles))
	trouble := d.troubles[i]
	d.troubles = slices.Delete(d.troubles, i, i+1)
	m.Say("  %+v", trouble)
	m.awaitRandomPut(ctx)
	hits := d.Hits()
	m.mirror.awaitFailure(ctx, func() { must.Do(d.SetTrouble(trouble)) })
	must.Await(ctx, "a request to meet the trouble", func() bool { return d.Hits() > hits })
	m.drill(ctx)
	must.Do(d.SetTrouble(s3sim.Trouble{}))
}

// refusePuts has the target reject some keys, and take the segments that refer to them.
func (m *mirrored) refusePuts(ctx context.Context, matches func(key string) bool) {
	f := &refusal{matches: matches}
	m.mirror.awaitFailure(ctx, func() { m.target.refusal.Store(f) })
	must.Await(ctx, "a put to be refused", func() bool { return f.hits.Load() > 0 })
	m.drill(ctx)
	m.target.refusal.Store(nil)
}

func (m *mirrored) restoreNewest(ctx context.Context) {
	m.current.destroy()
	m.restoreSource(ctx)
	m.drillSoon(ctx)
}

// restoreOldest takes the source back to its floor, and so behind the copy.
func (m *mirrored) restoreOldest(ctx context.Context) {
	m.current.destroy()
	ranges := m.bucket.archiveOf(ctx, m.current.id).Ranges
	must.Hold(len(ranges) > 0, "the source cannot be restored")
	m.restoreSource(ctx, "--to", fmt.Sprint(ranges[0].First))
	m.drillSoon(ctx)
}

// restoreUnseen keeps the mirror down until the source has lost the archive of the cluster that it has copied.
func (m *mirrored) restoreUnseen(ctx context.Context) {
	m.awaitRandomPut(ctx)
	m.mirror.Kill()
	old := m.current
	old.destroy()
	m.restoreSource(ctx)
	must.RetryWithin(ctx, longPatience, "the deletion of the old archive", func() {
		must.Sleep(ctx, mirrorInterval)
		must.Hold(m.bucket.archiveOf(ctx, old.id).Bases == 0, "it has a base")
	})
	m.mirror.start()
	m.drillSoon(ctx)
}

// restoreSource replaces a destroyed cluster. The new one's history lacks what this restore has lost.
func (m *mirrored) restoreSource(ctx context.Context, flags ...string) {
	next := m.newSource()
	must.Do(m.restore(ctx, next, flags...))
	next.grow(ctx)
	m.acks = m.acks.fork()
	lost := must.Get(m.acks.settle(readAll(ctx, next, m.acks)))
	m.Say("  the source is restored to index %d, without %d acknowledgements", next.from.Index, lost.count)
	m.goOnWith(ctx, next)
}

// loseSource empties the source, and starts a new cluster there. Afterwards it puts the old objects back, so that the failover meets a
// mirror which is working.
func (m *mirrored) loseSource(ctx context.Context) {
	m.current.load.stop()
	m.awaitCopy(ctx)
	m.current.destroy()
	saved := newClone(m.Testbed, "source")
	saved.update(ctx, m.bucket)
	m.mirror.awaitFailure(ctx, func() { m.bucket.empty(ctx) })

	stranger := m.newSingleNode(m.StoreFlags)
	must.Do(stranger.Start(ctx))
	stranger.id = stranger.status(ctx).ClusterID
	m.mirror.awaitStop(ctx, "has no claim of the copied cluster", func() {
		for key := range sizesIn(ctx, m.target.objects) {
			must.Hold(!strings.Contains(key, stranger.id), "%s: the copy has %s", strangerFollowed, key)
		}
	})
	m.Say("the source was emptied, and the mirror has stopped at a new cluster")
	stranger.destroy()
	m.drill(ctx)

	m.mirror.Kill()
	m.bucket.empty(ctx)
	saved.putInto(ctx, m.bucket)
	m.mirror = m.newMirror()
	must.Await(ctx, "the mirror to resume", func() bool {
		must.Do(m.mirror.failure())
		return m.mirror.said("resuming the copy") != ""
	})
}

// failOver claims the copy beside the running mirror. Neither that one nor a new one may then change it.
func (m *mirrored) failOver(ctx context.Context) {
	const reason = "has claimed the target"
	g := m.newSingleNode(m.target.flags)
	must.Do(m.restore(ctx, g))
	m.mirror.awaitStop(ctx, reason, func() {})
	before := m.target.s3.Stats()
	m.newMirror().awaitStop(ctx, reason, func() {})
	after := m.target.s3.Stats()
	must.Hold(after.Deleted == before.Deleted && after.Puts == before.Puts, "%s: %d objects were deleted, and %d put",
		claimIgnored, after.Deleted-before.Deleted, after.Puts-before.Puts)
	m.Say("a restore has claimed the copy, and the mirror has stopped")
	m.checkRestored(ctx, g, m.target.objects)
	g.checkWritable(ctx)
}
