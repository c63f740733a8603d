// Package mirror keeps a copy of a cluster's object store in another store. The cluster can be restored from the copy at any time.
//
// The source is the cluster's store, and the target holds the copy. The mirror replays the source's archive into a local scratch state, to
// learn which objects each Raft log segment needs. The mirror is in step while copying segment by segment, behind while catching up from a
// whole state, and searching until the end of the copy is known. A sweep periodically deletes from the copy what has left the window, and
// copies missing objects again. The survivors are the objects that a sweep must keep. The note is a small status object in the copy.
// DESIGN.md describes the protocol.
//
// Other terms:
//   - Package archive defines base, segment, claim, window and floor. A state is the cluster's metadata at one Raft log index, and a file
//     is the state's entry for a data object. A base is a backup of the whole state, the window is the restorable period, the floor is the
//     oldest restorable log index, and a claim records which cluster owns a store.
//   - A need (walk.Need) is a data object or an Iceberg table file that a state refers to. A need is lost if neither store has the object
//     intact. A transfer copies a set of needs in parallel.
//   - A batch is a group of segments copied together. A review lists the source's whole archive, and checks the claims. The field upstream
//     holds the mirror's latest listing of the source's archive.
//   - A row is the state's entry for adjacent record batches in an object. A merge copies rows from input objects into a merged object.
//   - With Config.Rebuild, the mirror rebuilds a merged object, the output, from the inputs in the copy instead of downloading the object.
//     The recipe lists the output's rows, which are called pieces. An inline row's bytes are stored in the state instead of an object.
//     Block checksums, recorded at each upload, verify what is read back from the inputs.
package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/archive/internal/replay"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

// Config is archive.MirrorConfig, which describes the fields.
type Config struct {
	Source, Target objectstore.Store
	SourceLocation string
	TargetLocation string
	SourceTables   objectstore.Store
	TableFiles     func(
		_ context.Context, _ objectstore.Store, _ *store.Table, after int64, visit func(key string, size int64) bool,
	) (bool, error)
	CheckTableFile func(key string, content []byte) error

	Window, Interval time.Duration
	BytesPerSecond   int64
	Once             bool
	ReadData         bool
	Rebuild          bool
	ScratchDir       string
	Logger           *slog.Logger
	Registerer       prometheus.Registerer
}

// Report is archive.MirrorReport.
type Report struct {
	ClusterID            string
	Index                uint64
	TimeMs               int64
	Objects, Bytes, Lost int64
	HasEnded             bool
	RebuiltBytes         int64
}

// ErrStopped means that the mirror must not continue. The text begins the error message.
var ErrStopped = errors.New("the mirror has stopped")

// stop returns an ErrStopped with the given reason, which terminates the mirror.
func stop(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrStopped}, args...)...)
}

// onceAttempts is the number of consecutive failures after which a mirror with Config.Once returns the error.
const onceAttempts = 5

// state is the mirror's mode of operation, which depends on how far the copy is behind the source.
type state uint8

const (
	// searching means that the mirror must find out where the copy ends. There is no scratch state.
	searching state = iota
	// inStep means that the scratch state equals the copy's newest state, or will once the pending batch is copied.
	inStep
	// behind means that the scratch state, if any, is ahead of the copy, and the copy is missing some of the scratch state's objects.
	behind
)

// sides holds the source, the target and everything else that the mirror's steps and sweeps share. A sweep gets a separate copy of the
// struct. The values behind the pointers are safe for concurrent use.
type sides struct {
	Config
	source, target layout.Bucket
	tables         walk.Tables
	dir            *scratchDir
	metrics        *metrics
	// checksums is empty unless the mirror rebuilds.
	checksums *checksums
	// mirrored caches the target's claims known to be mirrored. A sweep has a separate map.
	mirrored map[layout.Owner]bool
}

type mirror struct {
	sides
	upstream upstream

	state   state
	scratch *replay.Replayer
	// In the state inStep, refs tracks the scratch state's references, and pending is the batch being copied, or nil. backlog is used
	// in the state behind.
	refs    *walk.References
	pending *batch
	backlog backlog
	// baseIndex is the index of the copy's newest base.
	baseIndex uint64
	// spareGets is the remainder of the budget that the constant spareGets defines.
	spareGets int64

	retryQueue retryQueue
	noted      layout.Note
	notedAt    time.Time
	sweeps     sweeps
}

// Run mirrors until ctx ends, or with Config.Once until the copy has caught up.
func Run(ctx context.Context, c Config) (Report, error) {
	dir, err := newScratchDir(c.ScratchDir)
	if err != nil {
		return Report{}, err
	}
	c.Source = named(c.Source, "the source")
	c.Target = named(c.Target, "the target")
	if c.SourceTables != nil {
		c.SourceTables = named(c.SourceTables, "table.store.url")
	}
	m := &mirror{spareGets: spareGets,
		Config: c, source: layout.Bucket{Objects: c.Source}, target: layout.Bucket{Objects: c.Target}, dir: dir,
		tables:  walk.Tables{EachFile: c.TableFiles, CheckFile: c.CheckTableFile},
		metrics: newMetrics(c.Registerer), checksums: newChecksums(), mirrored: map[layout.Owner]bool{}}
	defer func() { m.dir.remove() }()
	defer m.forget()
	err = m.run(ctx)
	m.metrics.stopped.Store(errors.Is(err, ErrStopped))
	report := Report{
		Objects: m.metrics.objects.Load(), Bytes: m.metrics.bytes.Load(), Lost: m.metrics.lost.count(),
		RebuiltBytes: m.metrics.rebuilt.Load(),
	}
	if err == nil {
		report.ClusterID = m.scratch.Point.ClusterID
		report.Index = m.scratch.Point.Index
		report.TimeMs = m.scratch.Point.TimeMs
		report.HasEnded = m.upstream.listed.Ended
	}
	return report, err
}

// named wraps a store so that the store's errors include the given name, because the source and the target have the same keys.
func named(s objectstore.Store, name string) objectstore.Store {
	return objectstore.Intercept(s, func(_ context.Context, _ objectstore.Request, do func() error) error {
		if err := do(); err != nil {
			return fmt.Errorf("at %s: %w", name, err)
		}
		return nil
	})
}

// run repeats step until ctx is canceled or the mirror must stop, and backs off after failures. With Config.Once, run also returns when
// the copy has caught up, or after onceAttempts consecutive failures.
func (m *mirror) run(ctx context.Context) error {
	pauses := backoff.Policy{First: m.Interval, Max: 5 * m.Interval}
	for failures := 0; ; {
		began := time.Now()
		hasCaughtUp, err := m.step(ctx)
		isLastAttempt := m.Once && failures+1 == onceAttempts
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, ErrStopped), err != nil && isLastAttempt:
			return err
		case err != nil:
			m.metrics.failures.Add(1)
			m.upstream.isReviewDue = true
			if failures&(failures-1) == 0 { // log exponentially less often
				m.Logger.Warn("a step of the mirror failed, and will be retried", "error", err, "failures", failures+1)
			}
			_ = pauses.Wait(ctx, failures) // the next step notices a canceled ctx
			failures++
			continue
		case hasCaughtUp && m.Once:
			return m.finishOnce(ctx)
		// Wait for the next poll only if no listed segment remains to be copied.
		case m.state == inStep && len(m.upstream.listed.Chain(m.scratch.Last)) == 0:
			_ = sleep.For(ctx, m.Interval-time.Since(began))
		}
		if failures > 0 {
			m.Logger.Info("the mirror has resumed")
		}
		failures = 0
	}
}

// step polls the source, and copies the next batch of segments or, if the mirror is behind, the objects of the source's newest state. The
// result reports whether the copy then has everything that the source listed.
func (m *mirror) step(ctx context.Context) (hasCaughtUp bool, _ error) {
	if err := m.keepScratchDir(); err != nil {
		return false, err
	}
	if err := m.pollSource(ctx); err != nil {
		return false, err
	}
	if m.state == searching {
		if err := m.resume(ctx); err != nil {
			return false, err
		}
	}
	if m.state == inStep && m.isLeftBehind() {
		if err := m.fallBehind(); err != nil {
			return false, err
		}
	}
	if m.state == behind {
		return false, m.catchUp(ctx)
	}
	if err := m.follow(ctx); err != nil || m.state != inStep {
		return false, err
	}
	// The rest of the step runs only once the copy has reached the end of the source's archive.
	if hasAll, err := m.upstream.endsAt(m.scratch.Last); !hasAll {
		return false, err
	}
	if err := m.retryLosses(ctx); err != nil {
		return false, err
	}
	if err := m.forgetUnneededLosses(); err != nil {
		return false, err
	}
	return true, m.noteProgress(ctx)
}

// noteProgress records that the copy has caught up with the last listing, in the metrics and periodically in the note. noteProgress also
// starts a due sweep, because old states may be deleted only from a copy that has caught up.
func (m *mirror) noteProgress(ctx context.Context) error {
	// If the cluster writes data objects but no segments, a copy of the whole archive is still not up to date.
	if !m.upstream.hasStalled {
		m.metrics.caughtUpAt.Store(m.upstream.listedAt.UnixMilli())
	}
	if time.Since(m.notedAt) < m.reviewInterval() {
		return nil
	}
	putAt, err := m.putNote(ctx)
	if err != nil {
		return err
	}
	m.notedAt = time.Now()
	if err := m.checkForStall(ctx); err != nil {
		return err
	}
	// The sweep keeps whatever arrived within the window, measured on the target's clock. The sweep also keeps whatever arrived since the
	// last review, because the copy is only known to have been complete then. The last review may be long ago if this process was stalled.
	m.sweepIfDue(ctx, putAt.Add(-max(m.Window, time.Since(m.upstream.reviewedAt))))
	return nil
}

// putNote writes the mirror's note to the target, and returns the upload time by the target's clock. If the source is itself a copy, the
// note still identifies the cluster's own store, because a failover must end the cluster there. In such a chain of mirrors, this copy is
// also no more up to date than the source's own note reports.
func (m *mirror) putNote(ctx context.Context) (putAt time.Time, _ error) {
	note := layout.Note{
		Format: layout.Format, Source: m.SourceLocation, CaughtUpAt: m.upstream.listedAt.UnixMilli(), LostObjects: m.metrics.lost.count(),
	}
	isChained, err := m.source.IsMirrored(ctx, m.upstream.owner)
	if isChained {
		var earlier layout.Note
		earlier, err = m.source.ReadNote(ctx)
		note.Source = earlier.Source
		note.CaughtUpAt = min(note.CaughtUpAt, earlier.CaughtUpAt)
	}
	if err != nil {
		return time.Time{}, err
	}
	m.noted = note
	return m.target.PutNote(ctx, note)
}

// finishOnce completes a run with Config.Once. finishOnce waits for the sweep, which recounts the lost objects. The note is then rewritten
// if the last written note (m.noted) has a different count, or predates the last listing of the source.
func (m *mirror) finishOnce(ctx context.Context) error {
	if err := m.sweeps.wait(); err != nil {
		return err
	}
	isCurrent := m.noted.LostObjects == m.metrics.lost.count() && !m.notedAt.Before(m.upstream.listedAt)
	if isCurrent {
		return nil
	}
	_, err := m.putNote(ctx)
	return err
}

// forget discards the scratch state and any work in progress, and returns to the state searching.
func (m *mirror) forget() {
	m.sweeps.cancel()
	m.closeScratch()
	m.pending = nil
	m.state = searching
}

// enterBehind switches to the state behind. predecessor describes the copy's cluster, and is nil if the copy has no state.
func (m *mirror) enterBehind(predecessor *ancestry) {
	m.state = behind
	m.pending = nil
	m.backlog = backlog{predecessor: predecessor}
}

func (m *mirror) closeScratch() {
	if m.scratch != nil {
		_ = m.scratch.State.Close() // the file is about to be replaced or deleted
		m.scratch = nil
	}
}
