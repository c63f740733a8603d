package tables

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/convert"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/maintain"
)

// A widening replaces the columns of some fields with wider columns, by rewriting the files that have values in the old columns. Each pass
// commits its progress in the table's metadata, so any broker can continue. No round runs meanwhile, and queries see the old columns until
// the last pass. follower_splits.go decides when new rows need a widening.

// errWideningUnfinished means that a cluster below feature level 13 would have to commit a running widening, which 0.8.0 cannot continue.
var errWideningUnfinished = errors.New("the table has more files than its totals report")

// newWidening returns the initial state of a widening of the loaded table.
func (f *follower) newWidening(ctx context.Context, t *ops.DescribeTableResponse, joins []*columns.Join) (*iceberg.Widening, error) {
	schema, err := convert.WithoutLegacyRules(ctx, f.conversion(t))
	if err != nil {
		return nil, err
	}
	return &iceberg.Widening{Schema: schema.BeginWidening(joins), Below: f.table.Current().SequenceNumber + 1, Files: t.Totals.Files}, nil
}

// A table within both limits is widened in a moment, so a commit that only announces the widening is not worth its cost.
const (
	maxUnannouncedBytes = 1 << 20
	maxUnannouncedFiles = 100
)

// beginWidening makes the first commit of a widening. The first pass over a large table takes long, and users see only committed progress,
// so such a table first commits the initial state alone. Below feature level 13, no version may contain a running widening.
func (f *follower) beginWidening(ctx context.Context, t *ops.DescribeTableResponse, widening *iceberg.Widening) error {
	isSmall := t.Totals.Bytes <= maxUnannouncedBytes && t.Totals.Files <= maxUnannouncedFiles
	if isSmall || !t.HasLevel13 {
		return f.widenFrom(ctx, t, widening)
	}
	tasks := f.table.Tasks
	tasks.Widening = widening
	return f.commitTasks(ctx, t, &tasks)
}

// widen runs the next pass of the running widening.
func (f *follower) widen(ctx context.Context, t *ops.DescribeTableResponse) error {
	err := f.widenFrom(ctx, t, f.table.Widening)
	if !isDamage(err) || !f.table.Widening.JoinsStored {
		return err
	}
	// No new row needs this widening, so the rows must not wait for a repair. The join begins again once the file is back.
	f.skipDamagedFile(ctx, t, err)
	tasks := f.table.Tasks
	tasks.Widening = nil
	return f.commitTasks(ctx, t, &tasks)
}

// widenFrom runs and commits the pass of a widening that follows the given state.
func (f *follower) widenFrom(ctx context.Context, t *ops.DescribeTableResponse, from *iceberg.Widening) error {
	at := *from
	job := f.conversion(t)
	visible := job.Schema
	job.Schema = new(*at.Schema)
	job.Schema.OneColumnPerField = t.HasLevel13
	var widened *convert.Result
	replace := func(ctx context.Context, old []iceberg.Entry, areLast bool) (_ []iceberg.Entry, err error) {
		if !areLast && !t.HasLevel13 {
			return nil, errWideningUnfinished
		}
		job.Fill = fillStageOf(from, areLast)
		widened, err = convert.Widen(ctx, job, old, areLast)
		if err != nil {
			return nil, err
		}
		return widened.Entries, nil
	}
	isAffected := convert.AffectedFiles(f.folder, job.Schema)
	switch {
	case at.IsRenewal() && job.Schema.IsFilling():
		isAffected = func(_ context.Context, e *iceberg.Entry) (bool, error) { return from.Renews(e.SequenceNumber), nil }
	case at.IsRenewal():
		isAffected = convert.RenewedFiles(f.folder, from)
	}
	result, err := maintain.Widen(ctx, f.maintenance(t, job.Origin), &at, isAffected, replace)
	if err != nil {
		return f.confirmDamage(ctx, t, err)
	}
	f.chargeWidening(widened.Entries)
	change := result.Change
	change.Tasks = new(f.table.Tasks)
	change.Tasks.Widening = &at
	if widened.ChangesRows {
		change.Operation = iceberg.Overwrite
	}
	if job.Schema.IsFilling() {
		change.Missed = new(f.table.Missed)
		change.Missed.Written.Add(widened.NewMisfits())
		change.Totals.Undecoded += widened.Undecoded
	}
	switch {
	case !result.More:
		f.endWidening(change, widened.Schema.After(visible))
	// The round that needs the fill may also have promoted columns, and the files now have the promoted types.
	case job.Schema.IsFilling() && visible.LastColumnID < at.Schema.LastColumnID:
		change.Schema = at.Schema.After(visible)
	// The files now have the ids of the new columns, so no other column may get these ids, even if the widening is abandoned.
	case visible.LastColumnID < at.Schema.LastColumnID:
		change.Schema = visible.After(at.Schema)
	}
	return f.commit(ctx, t, change, &ops.CommitTableRequest{})
}

// endWidening makes a change the last change of its widening. schema has the new columns in place of the old columns.
func (f *follower) endWidening(change *iceberg.Change, schema *columns.Schema) {
	ended := change.Tasks.Widening
	change.Schema = schema
	change.Tasks.Widening = nil
	if ended.JoinsStored {
		change.Tasks.CheckedID = ended.CheckedID
		change.Missed = new(f.table.Missed)
		change.Missed.ForgetJoined(slices.Collect(maps.Keys(ended.Schema.Joining())), schema.SplitPaths())
	}
	hadEarlierPasses := f.table.Widening != nil && f.table.Widening.Done > 0
	switch {
	case !hadEarlierPasses, ended.IsRenewal():
	case ended.Schema.IsFilling():
		change.Tasks.Widening = f.table.NewRepetition(ended, change)
	case len(ended.Schema.Changing()) > 0:
		change.Tasks.Widening = f.table.NewRenewal(ended.Below, change)
	}
}

// storedJoins returns the fields that an earlier release has stored in several columns, and that the table should try to join. The audit
// comes first, because the audit finds the spellings that are different fields.
func (f *follower) storedJoins(t *ops.DescribeTableResponse) []*columns.Join {
	if !t.HasLevel13 || !f.table.Missed.IsAudited || f.hasDamage(t) {
		return nil
	}
	if f.hasNoJoins { // every step of an idle table gets here, and the search visits all columns
		return nil
	}
	joins := f.table.Schema().StoredJoins(f.table.CheckedID, f.table.Missed.Written.Spellings.AreSeparate)
	f.hasNoJoins = len(joins) == 0
	return joins
}

func (f *follower) hasDamage(t *ops.DescribeTableResponse) bool {
	return t.Damage != "" || len(f.upkeep.damaged) > 0
}

// joinStored begins a widening for those storedJoins that change no value. The other fields keep their columns, and are not checked again.
func (f *follower) joinStored(ctx context.Context, t *ops.DescribeTableResponse) error {
	job := f.conversion(t)
	joins, surveyed := f.upkeep.survey.resume(f.table, f.storedJoins(t))
	if err := convert.Survey(ctx, job, job.Schema, joins, nil, surveyed); err != nil {
		return f.confirmDamage(ctx, t, err)
	}
	f.upkeep.survey = storedSurvey{slices.Clone(joins), *f.table.Current()}
	joins = slices.DeleteFunc(joins, func(j *columns.Join) bool { return !j.IsExact() })
	if len(joins) == 0 {
		tasks := f.table.Tasks
		tasks.CheckedID = job.Schema.LastColumnID
		return f.commitTasks(ctx, t, &tasks)
	}
	widening, err := f.newWidening(ctx, t, joins)
	if err != nil {
		return err
	}
	widening.JoinsStored = true
	widening.CheckedID = job.Schema.LastColumnID
	return f.beginWidening(ctx, t, widening)
}

// storedSurvey holds the findings of the last attempt of joinStored. The survey of a large table can take so long that another broker takes
// over and commits a round first. Without the findings, every attempt would lose that race.
type storedSurvey struct {
	joins    []*columns.Join
	snapshot iceberg.Snapshot // the snapshot whose files were read
}

// resume returns the surveyed joins and the sequence number through which their findings hold, if the findings apply to the wanted joins of
// a table. Otherwise the result is the wanted joins and 0.
func (s *storedSurvey) resume(table *iceberg.Table, wanted []*columns.Join) (_ []*columns.Join, surveyed int64) {
	isSameColumn := func(a, b *columns.Column) bool { return a.ID == b.ID && a.TypeName() == b.TypeName() }
	isSameJoin := func(a, b *columns.Join) bool { return slices.EqualFunc(a.Columns, b.Columns, isSameColumn) }
	// A rewind expires all snapshots, and may bring back files that the survey has not read.
	isAncestor := slices.ContainsFunc(table.Snapshots, func(other iceberg.Snapshot) bool { return other.ID == s.snapshot.ID })
	if !isAncestor || !slices.EqualFunc(s.joins, wanted, isSameJoin) {
		return wanted, 0
	}
	return slices.Clone(s.joins), s.snapshot.SequenceNumber
}

// commitTasks commits a version that differs from the loaded version only in its tasks.
func (f *follower) commitTasks(ctx context.Context, t *ops.DescribeTableResponse, tasks *iceberg.Tasks) error {
	now := f.now()
	return f.commit(ctx, t, &iceberg.Change{
		Origin: iceberg.NewOrigin(t.Version+1, now, f.ClusterID()), Operation: iceberg.Replace, Schema: f.table.Schema(),
		Kept: f.table.Manifests, Totals: t.Totals, Tasks: tasks, Now: now, ExpireBefore: now.Add(-f.SnapshotRetention),
	}, &ops.CommitTableRequest{})
}

// A producer could make one field after another widen, and each widening may rewrite the whole table. A broker therefore rewrites a table
// at most burstWidenings times in a row, and after that no more than widenedBytesPerSecond on average.
const (
	widenedBytesPerSecond = 4 << 20
	burstWidenings        = 3
)

func wideningTime(bytes int64) time.Duration {
	return time.Duration(float64(bytes) / widenedBytesPerSecond * float64(time.Second))
}

// chargeWidening counts the files that a pass has written towards the limit on the rate of widenings.
func (f *follower) chargeWidening(written []iceberg.Entry) {
	u := &f.upkeep
	if now := f.now(); u.widenedUntil.Before(now) {
		u.widenedUntil = now
	}
	for i := range written {
		u.widenedUntil = u.widenedUntil.Add(wideningTime(written[i].File.Bytes))
	}
}

// wideningDelay returns how long the next widening must wait. The result is not positive if the widening may begin.
func (f *follower) wideningDelay(t *ops.DescribeTableResponse) time.Duration {
	return max(f.upkeep.widenedUntil.Sub(f.now()), 0) - wideningTime((burstWidenings-1)*t.Totals.Bytes)
}
