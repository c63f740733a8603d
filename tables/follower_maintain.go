package tables

import (
	"context"
	"errors"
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
	damaged       map[string]bool
	damage        string // as the state had it when damaged was last in line with it
}

// noticeDamage has the table read again once its damage changes: a file may be back, or the metadata may need its repair.
func (f *follower) noticeDamage(t *ops.DescribeTableResponse) {
	u := &f.upkeep
	if t.Damage == u.damage {
		return
	}
	u.damage = t.Damage
	u.notBefore = time.Time{}
	f.table = nil
	if t.Damage == "" {
		clear(u.damaged)
	}
}

// maintain runs a pass if one is due, and reports whether that has made a commit. Its failures do not hold up new rows.
func (f *follower) maintain(ctx context.Context, t *ops.DescribeTableResponse) (committed bool) {
	u := &f.upkeep
	if f.table.Path == "" || f.now().Before(u.notBefore) || (!u.more && !f.rules(t).IsDue(f.folder, f.table, u.lastPass)) {
		return false
	}
	err := f.withMemory(ctx, min(t.Totals.Bytes, f.fileBytes)+min(t.Totals.Bytes, workBytes), func() (err error) {
		committed, err = f.pass(ctx)
		return err
	})
	if !committed && !f.passOver(ctx, t, err) {
		u.notBefore = f.now().Add(min(passPause, f.SnapshotRetention))
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, errOvertaken) && !worker.Unavailable(err) {
		f.failures.Inc()
		f.lines.Say("maintain", func() { f.logger.Warn("the maintenance of a table has failed", "error", err) })
	}
	return committed
}

func (f *follower) rules(t *ops.DescribeTableResponse) *maintain.Rules {
	now := f.now()
	rules := &maintain.Rules{Now: now, FileBytes: f.fileBytes, ExpireBefore: now.Add(-f.SnapshotRetention), Damaged: f.upkeep.damaged}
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
	rules := f.rules(t)
	result, err := maintain.Run(ctx, &maintain.Job{
		Rules: *rules, Folder: f.folder, Table: f.table, Totals: t.Totals, Cores: f.cores,
		Origin: iceberg.NewOrigin(t.Version+1, rules.Now, f.ClusterID()),
	})
	if err != nil {
		return false, f.confirmDamage(ctx, t, err)
	}
	if result.Change != nil {
		request := &ops.CommitTableRequest{}
		if result.Change.Operation == iceberg.Delete {
			request.DropsBefore = iceberg.StartOf(rules.FirstDay)
		}
		err := f.commit(ctx, t, result.Change, request)
		if request.DropsBefore != 0 && errors.Is(err, errOvertaken) {
			f.upkeep.keepDaysUntil = f.now().Add(retentionPause)
		}
		if err != nil {
			return false, err
		}
	}
	f.upkeep.lastPass = rules.Now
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
