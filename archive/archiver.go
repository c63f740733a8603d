package archive

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cpnode/cpnode/archive/internal/layout"
	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/store"
)

// Config configures an Archiver.
type Config struct {
	// Enable makes the leader claim the prefix and write the archive. Even if Enable is false, the archiver checks whether a cluster
	// with a claim has been ended, and looks up the prefix's owner for a restored cluster.
	Enable bool
	// Interval is the maximum time between a change and the upload of the segment containing the change.
	Interval time.Duration
	// A new base is due once the segments after the last base are larger than both the last base and BaseBytes, or once there are
	// BaseSegments such segments.
	BaseBytes    int64
	BaseSegments int
	// ListInterval is how often the archive is listed and new objects are read back, to find missing or corrupt objects. 0 means one hour.
	ListInterval time.Duration
	// MaxBaseAge makes a new base due once the last base is this old and is followed by segments. Older bases and segments, which contain
	// inline records, can then be deleted one window later. 0 means no limit.
	MaxBaseAge time.Duration
}

// DefaultConfig returns the defaults of docs/configuration.md.
func DefaultConfig() Config {
	return Config{Enable: true, Interval: 5 * time.Second, BaseBytes: 64 << 20, BaseSegments: 10_000}
}

// Validate returns an error identifying the first invalid field.
func (c *Config) Validate() error {
	return cmp.Or(configerr.AtLeast("Interval", c.Interval, time.Millisecond), configerr.AtLeast("BaseBytes", c.BaseBytes, 1), configerr.AtLeast("BaseSegments", c.BaseSegments, 1))
}

const (
	// pollInterval is how often the Raft log is read. Under load, Raft keeps entries for only a few seconds.
	pollInterval = 100 * time.Millisecond
	retryPause   = time.Second
	// finalTimeout limits the last upload of a leader that steps down.
	finalTimeout = 3 * time.Second
	// turnTimeout limits how long a caller waits for the archiver, which may not be running.
	turnTimeout = time.Minute
)

// Archiver writes the archive while the local node is the leader. The methods are safe for concurrent use.
type Archiver struct {
	config  Config
	node    *raftnode.Node
	bucket  layout.Bucket
	logger  *slog.Logger
	metrics *metrics
	health  health
	start   startCheck

	// terms acts as a lock. The channel holds the current term while Run is between steps and no caller is using the term.
	terms chan *term
}

// term is the archiver's state during one term of leadership.
type term struct {
	*Archiver
	ctx           context.Context // canceled when leadership ends
	at            layout.Location
	writer        *writer   // nil until the archive has been listed
	claimAt       time.Time // when to retry a first claim that found another owner
	claimErr      error
	endCheckedAt  time.Time // when lookForEnd last ran
	endCheckErr   error
	hasForkMarker bool // recordFork has written the marker
	cleared       bool // the abandoned archive has been deleted

	claimReplay *claimReplay // nil unless a claim has started a replay and has not used its result
}

// NewArchiver returns an archiver that does nothing until Run is called. config must be valid; r may be nil.
func NewArchiver(config Config, node *raftnode.Node, objects objectstore.Store, logger *slog.Logger, r prometheus.Registerer) *Archiver {
	a := &Archiver{config: config, node: node, bucket: layout.Bucket{Objects: objects}, logger: logger.With("worker", "archiver"), terms: make(chan *term, 1)}
	a.metrics = newMetrics(a, r)
	return a
}

// Run archives until ctx is canceled, and then uploads the entries collected so far. Pass Run to Node.WhileLeading, and also run
// CompareAsFollower.
func (a *Archiver) Run(ctx context.Context) {
	t := &term{Archiver: a, ctx: ctx, at: layout.Location(a.node.Status().ClusterID)}
	for ctx.Err() == nil {
		pause := min(pollInterval, a.config.Interval/2)
		// A failed step is followed by a longer pause. errCopied is exempt: it only reports that the other side of a fork has run, and
		// uploads continue. With a backlog of log entries, there is no pause.
		if err := t.step(ctx, false); err != nil && !errors.Is(err, errCopied) {
			pause = min(retryPause, a.config.Interval)
		} else if t.writer != nil && t.writer.backlog {
			pause = 0
		}
		a.terms <- t
		// While Run sleeps, inTerm can borrow the term.
		sleep.For(ctx, pause)
		<-a.terms
	}
	if w := t.writer; w != nil {
		final, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalTimeout)
		defer cancel()
		w.close(final)
	}
	if t.claimReplay != nil {
		<-t.claimReplay.done
	}
	a.health.reset()
}

// RunOnce waits until every change committed before the call can be restored from the archive, and returns the newest restorable index.
// RunOnce runs steps without waiting for Config.Interval, and fails if the cluster does not write an archive.
func (a *Archiver) RunOnce(ctx context.Context) (index uint64, err error) {
	committed, err := a.node.Committed(ctx)
	for done := false; err == nil && !done; {
		var awaited <-chan struct{}
		err = a.inTerm(ctx, func(t *term) error {
			if err := t.step(ctx, true); err != nil {
				return err
			}
			if t.writer == nil {
				return t.whyNoArchive()
			}
			index, done, awaited = t.writer.end, t.writer.canRestore(committed.AppliedIndex), t.writer.awaited()
			return nil
		})
		// Wait for the background scrub or base upload outside inTerm, so that Run can continue.
		if awaited != nil && !done {
			err = wake.Wait(ctx, awaited)
		}
	}
	return index, err
}

// Flush uploads the committed entries that are not yet archived, if this node is writing the archive. Flush does not wait for a base. The
// server calls Flush during shutdown.
func (a *Archiver) Flush(ctx context.Context) error {
	// Committed fails on any node but the leader. Flush then does nothing, and returns no error.
	if _, err := a.node.Committed(ctx); err != nil || a.node.Lineage().Archive != store.ArchiveOwned {
		return nil
	}
	return a.inTerm(ctx, func(t *term) error {
		if t.writer == nil {
			return nil
		}
		return t.writer.upload(ctx, true)
	})
}

// inTerm calls fn with exclusive access to the current term, between two steps of Run.
func (a *Archiver) inTerm(ctx context.Context, fn func(*term) error) error {
	timeout := time.NewTimer(turnTimeout)
	defer timeout.Stop()
	select {
	case t := <-a.terms:
		defer func() { a.terms <- t }()
		return fn(t)
	case <-timeout.C:
		return ops.Errorf(ops.NoLeader, "the archiver is busy, or this node is no longer the leader")
	case <-ctx.Done():
		return ctx.Err()
	}
}

// step does the work that is due for the cluster's archive state (store.Lineage), and reports the outcome. If now is set, step does not
// wait for intervals to elapse.
func (t *term) step(ctx context.Context, now bool) error {
	err := t.compareAtStart(ctx)
	if err == nil {
		err = t.settleOwnership(ctx, now)
	}
	lineage := t.node.Lineage()
	switch {
	case err != nil && lineage.Archive == store.ArchiveOwned:
		t.health.fallBehind()
	case err != nil:
	case lineage.Archive == store.ArchiveOwned && t.config.Enable:
		err = t.write(ctx, lineage, now)
	case lineage.Archive == store.ArchiveOwned:
		err = errDisabled
	case lineage.Archive == store.ArchiveAbandoned:
		err = t.clearAbandoned(ctx)
	}
	if errors.Is(err, errForked) {
		t.node.MarkForked()
	}
	if t.node.Lineage().Forked() {
		err = t.recordFork(ctx)
	}
	// A cluster that has ever claimed the prefix checks once per interval whether another cluster has written the ended marker.
	if lineage.Claim > 0 && lineage.Archive != store.ArchiveEnded && (now || time.Since(t.endCheckedAt) >= t.config.Interval) {
		t.endCheckErr = t.lookForEnd(ctx)
	}
	// Read the lineage again, because this step may have found that the cluster has ended.
	if t.node.Lineage().Archive != store.ArchiveOwned {
		t.stopWriting()
	}
	err = cmp.Or(err, t.endCheckErr)
	if ctx.Err() == nil && !errors.Is(err, raftnode.ErrNotLeader) {
		t.report(err)
	}
	return err
}

// write runs one step of the writer, and creates the writer if necessary. The error is errForked if the writer detects a fork. If now is
// set, the step does not wait for intervals to elapse.
func (t *term) write(ctx context.Context, lineage store.Lineage, now bool) (err error) {
	if t.writer == nil {
		// Nothing is known to be restorable until the archive has been listed, so start measuring the lag.
		t.health.fallBehind()
		if t.writer, err = newWriter(ctx, t, layout.Owner{Number: lineage.Claim, ClusterID: string(t.at)}); err != nil {
			return err
		}
	}
	return t.writer.step(ctx, now)
}

// stopWriting cancels the writer's background work, and discards the writer without uploading the pending segment. The next writer starts
// from a new listing of the archive.
func (t *term) stopWriting() {
	if t.writer != nil {
		t.writer.cancel()
		t.writer = nil
	}
}

// update commits a change to the cluster's lineage, and waits until this node has applied the change.
func (t *term) update(ctx context.Context, u ops.UpdateArchive) error {
	result, err := t.node.Propose(ctx, &u)
	if err == nil {
		// The empty read only waits for the entry's index.
		_, err = t.node.View(ctx, raftnode.ReadOptions{Level: raftnode.Stale, MinIndex: result.Index}, func(*store.ReadTx) error { return nil })
	}
	return err
}
