package tables

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/columns"
	"github.com/cpnode/cpnode/tables/internal/convert"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/tables/internal/maintain"
)

// A round is not committed if the round would split an integer field, by adding a second column for fractional values. The table's files
// are first rewritten with a single column of doubles, in one commit that adds no rows. This is called a join. The round then runs again,
// so no snapshot contains the split.

const (
	// maxJoinedFiles limits the files of a table that is joined. One rewrite pass handles this many files, with a total size of up to half
	// a data file.
	maxJoinedFiles = 1000
	// joinedBytesPerSecond limits the rate of rewriting for joins, in case one field after another gets its first fractional value.
	joinedBytesPerSecond = 1 << 20
)

// errJoinWaits ends a round whose join must wait, either for the pause after the previous join, or for a rewrite or an erasure.
var errJoinWaits = errors.New("the join of two columns must wait")

// numberJoin describes a join that must be committed before a round.
type numberJoin struct {
	job    *convert.Job // the job of that round
	split  *columns.Schema
	joined *columns.Schema
}

// runWithoutSplits runs a round, and returns the result. If the round would split an integer field by adding a column for fractions,
// runWithoutSplits instead returns a join, which rewrites the stored files with one column of doubles. If the round itself added the
// integer column, no stored file has the column, so the round is simply repeated with the joined schema.
func (f *follower) runWithoutSplits(ctx context.Context, job *convert.Job) (*convert.Result, *numberJoin, error) {
	for {
		result, err := convert.Run(ctx, job)
		if err != nil {
			return nil, nil, err
		}
		splits, err := f.splitsToJoin(ctx, job, result)
		if err != nil || len(splits) == 0 {
			return result, nil, err
		}
		joined := result.Schema.JoinNumbers(splits)
		if slices.ContainsFunc(splits, f.isStored) {
			return nil, &numberJoin{job, result.Schema, joined}, nil
		}
		job.Schema = joined
		job.Origin = iceberg.NewOrigin(job.Origin.Version, f.now(), f.ClusterID())
	}
}

// isStored reports whether the integer column of a split is already in the committed schema.
func (f *follower) isStored(split columns.NumberSplit) bool {
	return split.Whole.ID <= f.table.Schema().LastColumnID
}

// splitsToJoin returns the fields that a round has split into an integer column and a double column, and that can be joined into one column
// of doubles automatically without rounding an integer. Any other split is committed, and the affected rows count as missed. splitsToJoin
// returns errJoinWaits if a join is needed but cannot run yet.
func (f *follower) splitsToJoin(ctx context.Context, job *convert.Job, result *convert.Result) ([]columns.NumberSplit, error) {
	t := job.Table
	// Only tables that infer their types, and were created or rewritten at feature level 11 or later, join columns automatically.
	if !job.Schema.IsRevised || !convert.Infers(t.Config) {
		return nil, nil
	}
	splits := result.Schema.NumberSplitsSince(job.Schema)
	isSmall := t.Totals.Bytes <= f.fileBytes/2 && t.Totals.Files <= maxJoinedFiles
	isIntact := t.Damage == "" && len(f.upkeep.damaged) == 0 && f.upkeep.requestFailure == nil
	mayRewrite := isSmall && isIntact
	// A requested rewrite or erasure is running.
	isBusy := f.table.RedoBelow != 0
	// If the stored files cannot be rewritten, keep only the splits whose integer column is not yet stored, and none while a request is
	// running.
	if !mayRewrite {
		splits = slices.DeleteFunc(splits, func(split columns.NumberSplit) bool { return isBusy || f.isStored(split) })
	}
	needsRewrite := slices.ContainsFunc(splits, f.isStored)
	isPaused := needsRewrite && !f.mayRun(joiningNumbers)
	switch {
	case len(splits) == 0:
		return nil, nil
	case isBusy || isPaused:
		return nil, errJoinWaits
	}
	files := slices.Clone(result.Entries)
	var err error
	if needsRewrite {
		err = f.folder.EachFile(ctx, f.table, 0, func(e *iceberg.Entry) error {
			files = append(files, *e)
			return nil
		})
	}
	if err == nil {
		splits, err = convert.ExactSplits(ctx, f.folder, result.Schema, splits, files)
	}
	return splits, f.abandonJoinOnDamage(ctx, t, err)
}

// abandonJoinOnDamage returns err, checked by confirmDamage. If a file is missing or corrupt, abandonJoinOnDamage records the file. The
// next round then commits its split instead of joining it, so that new rows do not wait for a repair.
func (f *follower) abandonJoinOnDamage(ctx context.Context, t *ops.DescribeTableResponse, err error) error {
	err = f.confirmDamage(ctx, t, err)
	f.skipDamagedFile(ctx, t, err)
	return err
}

// joinNumbers rewrites all files of the table in one commit, so that each split numeric field has a single column of doubles. Further joins
// then pause for a time proportional to the table's size. join.split is the schema with both the integer and the double columns, and
// join.joined is the resulting schema.
func (f *follower) joinNumbers(ctx context.Context, join *numberJoin) error {
	t := join.job.Table
	return f.withMemory(ctx, f.passBytes(t), func() error {
		job := *join.job
		job.Schema = join.split
		job.Origin = iceberg.NewOrigin(t.Version+1, f.now(), f.ClusterID())
		pass := f.maintenance(t, job.Origin)
		// Select all existing files for the rewrite.
		pass.RedoBelow = f.table.Current().SequenceNumber + 1
		result, err := maintain.Redo(ctx, pass, func(ctx context.Context, old []iceberg.Entry, areAll bool) ([]iceberg.Entry, error) {
			if !areAll {
				return nil, errors.New("the table has more files than its totals report")
			}
			return convert.Retype(ctx, &job, old, join.joined)
		})
		if err != nil {
			return f.abandonJoinOnDamage(ctx, t, err)
		}
		result.Change.Schema = join.joined
		f.pause(joiningNumbers, time.Duration(t.Totals.Bytes)*time.Second/joinedBytesPerSecond)
		return f.commit(ctx, t, result.Change, &ops.CommitTableRequest{})
	})
}
