package tables

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/internal/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/maintain"
	"github.com/cpnode/cpnode/worker"
)

// passPause is the time until the next pass after one that has failed or changed nothing.
const passPause = time.Minute

// retentionPause is as long as clocks take to settle by default.
const retentionPause = 5 * time.Minute

// upkeep is what a follower remembers of a table's maintenance.
type upkeep struct {
	lastPass  time.Time
	notBefore time.Time
	// keepDaysUntil suspends retention after the leader has rejected it, as it does while it doubts the clocks. The rest goes on.
	keepDaysUntil time.Time
	more          bool
	// obstacle is why the work that a user has asked for has failed. It is tried again from retryAt on.
	obstacle error
	retryAt  time.Time
	damaged  map[string]bool
	damage   string // as the state had it when damaged was last in line with it
}

// noticeDamage has the table read again once its damage changes: a file may be back, or the metadata may need its repair.
func (f *follower) noticeDamage(t *ops.DescribeTableResponse) {
	u := &f.upkeep
	if t.Damage == u.damage {
		return
	}
	u.damage = t.Damage
	u.notBefore = time.Time{}
	u.retryAt = time.Time{}
	f.table = nil
	if t.Damage == "" {
		clear(u.damaged)
	}
}

// maintain runs a pass if one is due, and reports whether that has made a commit. Its failures do not hold up new rows.
func (f *follower) maintain(ctx context.Context, t *ops.DescribeTableResponse) (committed bool) {
	u := &f.upkeep
	if f.serveRequests(ctx, t) {
		return true
	}
	if f.table.Path == "" || f.now().Before(u.notBefore) || (!u.more && !f.rules(t).IsDue(f.folder, f.table, u.lastPass)) {
		return false
	}
	err := f.withMemory(ctx, f.passBytes(t), func() (err error) {
		committed, err = f.pass(ctx)
		return err
	})
	waitsForCommit := err == nil && isKeyed(&t.TableInfo) // nothing else makes the pass of an upsert table due
	if !committed && !waitsForCommit && !f.passOver(ctx, t, err) {
		u.notBefore = f.now().Add(min(passPause, f.SnapshotRetention))
	}
	if isFailure(ctx, err) {
		f.failures.Inc()
		f.lines.Say("maintain", func() { f.logger.Warn("the maintenance of a table has failed", "error", err) })
	}
	return committed
}

// serveRequests runs a pass of the work that users have asked for, and reports whether that has made a commit.
func (f *follower) serveRequests(ctx context.Context, t *ops.DescribeTableResponse) (committed bool) {
	u := &f.upkeep
	if f.nextTask(t) == nil {
		u.obstacle = nil
		return false
	}
	if f.now().Before(u.retryAt) {
		return false
	}
	err := f.withMemory(ctx, f.passBytes(t), func() error {
		current, err := f.current(ctx)
		if err != nil {
			return err
		}
		if task := f.nextTask(current); task != nil {
			return task(ctx, current)
		}
		return errOvertaken
	})
	switch {
	case err == nil:
		u.obstacle = nil
	case isFailure(ctx, err):
		f.failures.Inc()
		f.passOver(ctx, t, err)
		u.obstacle = fmt.Errorf("a rewrite or an erasure waits: %w", err)
		u.retryAt = f.now().Add(retries.Max)
	}
	return err == nil
}

// nextTask returns nil if there is none. One that has begun ends before the next, since they share Tasks.RedoBelow.
func (f *follower) nextTask(t *ops.DescribeTableResponse) func(context.Context, *ops.DescribeTableResponse) error {
	switch tasks := &f.table.Tasks; {
	case f.table.Path == "":
	case tasks.Erased < tasks.Erasing:
		return f.erase
	case tasks.RedoBelow != 0:
		return f.rewrite
	case tasks.Erased < t.Erasures:
		return f.erase
	case tasks.Rewritten < t.Rewrites:
		return f.rewrite
	}
	return nil
}

// passBytes is the memory of a pass.
func (f *follower) passBytes(t *ops.DescribeTableResponse) int64 {
	return min(t.Totals.Bytes, f.fileBytes) + min(t.Totals.Bytes, workBytes)
}

// isFailure is false for an error that only means that it is not this broker's turn.
func isFailure(ctx context.Context, err error) bool {
	return err != nil && ctx.Err() == nil && !errors.Is(err, errOvertaken) && !worker.Unavailable(err)
}

func (f *follower) maintenance(t *ops.DescribeTableResponse, origin iceberg.Origin) *maintain.Job {
	return &maintain.Job{Rules: *f.rules(t), Folder: f.folder, Table: f.table, Totals: t.Totals, Cores: f.cores, Origin: origin}
}

func (f *follower) rules(t *ops.DescribeTableResponse) *maintain.Rules {
	now := f.now()
	rules := &maintain.Rules{Now: now, FileBytes: f.fileBytes, ExpireBefore: now.Add(-f.SnapshotRetention), Damaged: f.upkeep.damaged}
	rules.RedoBelow = f.table.RedoBelow
	if retentionMs := topicconfig.TableRetentionMs.Of(t.Config); retentionMs >= 0 && !now.Before(f.upkeep.keepDaysUntil) {
		rules.FirstDay = iceberg.DayOf(max(now.UnixMilli()-retentionMs, 0))
	}
	return rules
}

func (f *follower) pass(ctx context.Context) (committed bool, _ error) {
	t, err := f.current(ctx)
	if err != nil {
		return false, err
	}
	job := f.maintenance(t, iceberg.NewOrigin(t.Version+1, f.now(), f.ClusterID()))
	result, err := maintain.Run(ctx, job)
	if err != nil {
		return false, f.confirmDamage(ctx, t, err)
	}
	if result.Change != nil {
		request := &ops.CommitTableRequest{}
		if result.Change.Operation == iceberg.Delete {
			request.DropsBefore = iceberg.StartOf(job.FirstDay)
		}
		err := f.commit(ctx, t, result.Change, request)
		if request.DropsBefore != 0 && errors.Is(err, errOvertaken) {
			f.upkeep.keepDaysUntil = f.now().Add(retentionPause)
		}
		if err != nil {
			return false, err
		}
	}
	f.upkeep.lastPass = job.Now
	f.upkeep.more = result.More
	return result.Change != nil, nil
}

// passOver makes the next pass go without the file that err is about, and names that file in the table's description. It reports
// whether there is such a file, and it is new.
func (f *follower) passOver(ctx context.Context, t *ops.DescribeTableResponse, err error) bool {
	damage, ok := errors.AsType[*iceberg.Damage](err)
	if !ok || f.upkeep.damaged[damage.Path] {
		return false
	}
	f.upkeep.damaged[damage.Path] = true
	if t.Location == f.folder.URL { // otherwise this broker looks in the wrong place
		report := &ops.ReportTableRequest{TableID: f.id, IsDamage: true, Text: withDamage(t.Damage, damage)}
		_, _ = f.Plane.ReportTable(ctx, report) // the leader's check finds a lost file too
	}
	return true
}
