// Package mirror keeps a copy of a cluster's object store in another one, from which the cluster can be restored at every moment.
// DESIGN.md gives the protocol.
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
	"github.com/cpnode/cpnode/internal/backoff"
	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/store"
)

// Config is archive.MirrorConfig, which describes its fields.
type Config struct {
	Source, Target objectstore.Store
	SourceLocation string
	SourceTables   objectstore.Store
	TableFiles     func(_ context.Context, _ objectstore.Store, _ *store.Table, after int64, visit func(key string) bool) (bool, error)

	Window, Interval time.Duration
	BytesPerSecond   int64
	Once             bool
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
}

// ErrStopped begins the error of a mirror that must not go on.
var ErrStopped = errors.New("the mirror has stopped")

func stop(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrStopped}, args...)...)
}

// onceAttempts is after how many failures in a row a mirror with Config.Once gives up.
const onceAttempts = 5

// mirror is in one of three states:
//
//   - It has no scratch state and no backlog, and must find out where the copy ends.
//   - It is in step: the scratch state is the copy's newest one, or will be once the pending batch is copied.
//   - It has a backlog: the scratch state, if there is one, is ahead of the copy, which lacks some of its objects.
type mirror struct {
	Config
	source, target layout.Bucket
	dir            *scratchDir
	metrics        *metrics

	upstream upstream
	// mirrored are the claims in the copy that are known to be a mirror's.
	mirrored map[layout.Owner]bool

	scratch *replay.Replayer
	refs    *references // of the scratch state, while it is in step
	pending *batch
	backlog *backlog
	// baseIndex is that of the copy's newest base.
	baseIndex uint64

	notedAt time.Time
	sweeps  sweeps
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
	m := &mirror{
		Config: c, source: layout.Bucket{Objects: c.Source}, target: layout.Bucket{Objects: c.Target}, dir: dir,
		metrics: newMetrics(c.Registerer), mirrored: map[layout.Owner]bool{},
	}
	defer func() { m.dir.remove() }()
	defer m.forget()
	err = m.run(ctx)
	m.metrics.stopped.Store(errors.Is(err, ErrStopped))
	report := Report{Objects: m.metrics.objects.Load(), Bytes: m.metrics.bytes.Load(), Lost: m.metrics.lost.Load()}
	if err == nil {
		report.ClusterID = m.scratch.Point.ClusterID
		report.Index = m.scratch.Point.Index
		report.TimeMs = m.scratch.Point.TimeMs
	}
	return report, err
}

// named makes the errors of a store say which one it is, since both sides have the same keys.
func named(s objectstore.Store, name string) objectstore.Store {
	return objectstore.Intercept(s, func(_ context.Context, _ objectstore.Request, do func() error) error {
		if err := do(); err != nil {
			return fmt.Errorf("at %s: %w", name, err)
		}
		return nil
	})
}

func (m *mirror) run(ctx context.Context) error {
	pauses := backoff.Policy{First: m.Interval, Max: 5 * m.Interval}
	for failures := 0; ; {
		began := time.Now()
		hasCaughtUp, err := m.step(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, ErrStopped) || (err != nil && m.Once && failures+1 == onceAttempts):
			return err
		case err != nil:
			m.metrics.failures.Add(1)
			m.upstream.reviewedAt = time.Time{}
			if failures&(failures-1) == 0 { // ever more seldom
				m.Logger.Warn("the mirror is delayed, and tries again", "error", err, "failures", failures+1)
			}
			_ = pauses.Wait(ctx, failures) // the next step ends with ctx
			failures++
			continue
		case hasCaughtUp && m.Once:
			return m.finishOnce(ctx)
		case m.backlog == nil && len(m.upstream.listed.Chain(m.scratch.Last)) == 0:
			_ = sleep.For(ctx, m.Interval-time.Since(began))
		}
		if failures > 0 {
			m.Logger.Info("the mirror goes on")
		}
		failures = 0
	}
}

// step copies a part of what the copy lacks. It reports whether that was all that the source had.
func (m *mirror) step(ctx context.Context) (hasCaughtUp bool, _ error) {
	if err := m.keepScratchDir(); err != nil {
		return false, err
	}
	if err := m.look(ctx); err != nil {
		return false, err
	}
	if m.scratch == nil && m.backlog == nil {
		if err := m.resume(ctx); err != nil {
			return false, err
		}
	}
	if m.backlog == nil && m.isLeftBehind() {
		if err := m.fallBehind(); err != nil {
			return false, err
		}
	}
	if m.backlog != nil {
		return false, m.catchUp(ctx)
	}
	if err := m.follow(ctx); err != nil || m.backlog != nil {
		return false, err
	}
	if hasAll, err := m.upstream.endsAt(m.scratch.Last); !hasAll {
		return false, err
	}
	return true, m.noteProgress(ctx)
}

// noteProgress records that the copy has all that the last listing showed. Only then may it lose old states.
func (m *mirror) noteProgress(ctx context.Context) error {
	m.metrics.caughtUpAt.Store(m.upstream.listedAt.UnixMilli())
	if time.Since(m.notedAt) < m.reviewInterval() {
		return nil
	}
	putAt, err := m.putNote(ctx)
	if err != nil {
		return err
	}
	m.notedAt = time.Now()
	// The copy is known to have had all that the source had at the last review, which is long ago if this process was stalled.
	m.sweepIfDue(ctx, putAt.Add(-max(m.Window, time.Since(m.upstream.reviewedAt))))
	return nil
}

// putNote describes the cluster's own store, also if the source is a copy of that. A failover must end the cluster there.
func (m *mirror) putNote(ctx context.Context) (putAt time.Time, _ error) {
	note := layout.Note{
		Format: layout.Format, Source: m.SourceLocation, CaughtUpAt: m.upstream.listedAt.UnixMilli(), LostObjects: m.metrics.lost.Load(),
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
	return m.target.PutNote(ctx, note)
}

// finishOnce notes what the sweep has found, which has counted the lost objects anew.
func (m *mirror) finishOnce(ctx context.Context) error {
	if err := m.sweeps.wait(); err != nil {
		return err
	}
	_, err := m.putNote(ctx)
	return err
}

// forget returns to the first state.
func (m *mirror) forget() {
	m.sweeps.cancel()
	m.closeScratch()
	m.pending = nil
	m.backlog = nil
}

func (m *mirror) closeScratch() {
	if m.scratch != nil {
		_ = m.scratch.State.Close() // its file is replaced or removed
		m.scratch = nil
	}
}
