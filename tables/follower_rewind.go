package tables

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
)

// A table that has lost the files of a commit is rewound to the newest intact version, and the records since the intact version are
// converted again. The leader allows a rewind only while the topic still has all these records, so a rewind loses no rows.

// maxRewindChecks limits the versions that one rewind attempt checks for missing files.
const maxRewindChecks = 16

// The reasons for a failed rewind that a retry is unlikely to fix.
var (
	errNoCommitLost    = errors.New("the table is rewound only for a lost commit, not for a single lost file")
	errNoIntactVersion = errors.New("no intact earlier version was found")
	errRecordsGone     = errors.New("the table cannot be rewound, because its topic has deleted or compacted later records")
	errErased          = errors.New("the table cannot be rewound, because the earlier versions have rows that were erased")
)

// hasLostLastCommit reports whether the loaded version's metadata file is missing from the store. The check keeps a round from building on
// a version that exists only in this broker's memory.
func (f *follower) hasLostLastCommit(ctx context.Context) bool {
	wasIntact := f.table.Path != "" && f.table.Repaired == nil
	return wasIntact && isDamage(f.folder.CheckExists(ctx, f.table.Path))
}

// runRewind attempts a rewind. An attempt reads all manifests, so after a failure that a retry is unlikely to fix, the task pauses for as
// long as the Sweeper waits between checks for lost files.
func (f *follower) runRewind(ctx context.Context, v *view) {
	err := f.rewind(ctx)
	f.upkeep.rewindFailure = err
	switch {
	case err == nil:
		f.schedule.wasRewound = true
		f.resume(converting)
	case slices.Contains([]error{errNoCommitLost, errNoIntactVersion, errRecordsGone, errErased}, err):
		f.pause(rewinding, checkInterval(&v.TableInfo))
	default:
		f.pause(rewinding, passPause)
	}
}

// addRemedy adds advice for the operator to an error from loading the table, if files are lost and no automatic rewind will help.
func (f *follower) addRemedy(t *ops.DescribeTableResponse, failure error) error {
	switch {
	case !isDamage(failure) || t.Location != f.folder.URL:
		return failure
	case t.State != ops.TableActive:
		return fmt.Errorf("restore the lost files, or make the table active, so that it can be rewound to an earlier version: %w", failure)
	case f.upkeep.rewindFailure == nil: // a rewind is about to be attempted
		return failure
	}
	return fmt.Errorf("restore the lost files from a copy of the bucket: %w: %w", f.upkeep.rewindFailure, failure)
}

// rewind finds the newest intact version from before the lost commit, and commits the intact version's content and offsets as a new
// version.
func (f *follower) rewind(ctx context.Context) error {
	t, err := f.current(ctx)
	if err != nil && !isDamage(err) {
		return err
	}
	current := f.table
	if err != nil {
		current = nil
	}
	versions, err := f.versionsBeforeLoss(ctx, t, current != nil)
	if err != nil {
		return err
	}
	earlier, err := f.newestIntact(ctx, t, versions)
	if err != nil {
		return err
	}
	// Expire the earlier snapshots, so that an engine that reads the table incrementally notices the break instead of getting rows twice.
	now := f.now()
	change := &iceberg.Change{
		Origin: iceberg.NewOrigin(t.Version+1, now, f.ClusterID()), Operation: iceberg.Replace, Schema: earlier.Schema(),
		Kept: earlier.Manifests, Totals: earlier.Progress.Totals, Now: now, ExpireThrough: earlier.Current().SequenceNumber,
		Rewinds: true,
	}
	// If the current version is readable, do not reuse the column ids and row ids that it has assigned.
	if current != nil {
		change.Schema = earlier.Schema().Continuing(current.Schema())
		change.MinRowID = current.NextRowID()
	}
	if err := f.commitOn(ctx, earlier, t, change, rewindRequest(t, earlier.Progress)); err != nil {
		return f.explainRewind(ctx, t, err)
	}
	f.logger.Warn("a table has lost a commit; it was rewound to an earlier version, and the later records are converted again",
		"lost", t.Damage, "rows_before", t.Totals.Rows, "rows", change.Totals.Rows)
	_, _ = f.Plane.ReportTable(ctx, &ops.ReportTableRequest{TableID: f.id, IsDamage: true}) // the leader's next check also clears the field
	return nil
}

// versionsBeforeLoss returns the table versions that are older than all missing or corrupt files, as candidates for a rewind. isReadable
// indicates whether the current version could be loaded. The error is errNoCommitLost if only individual files are lost, and no whole
// commit.
func (f *follower) versionsBeforeLoss(ctx context.Context, t *ops.DescribeTableResponse, isReadable bool) (iceberg.Versions, error) {
	versions, err := f.folder.VersionsUpTo(ctx, t.Metadata)
	if err != nil || !isReadable {
		return versions.Before(t.Metadata), err
	}
	damaged, err := f.checkVersion(ctx, t, t.Metadata)
	if err != nil {
		return nil, err
	}
	// Repaired is a lost metadata file or manifest list that was rebuilt in memory. check lists the repaired file first.
	if f.table.Repaired != nil && len(damaged) > 0 {
		damaged = damaged[1:] // the next commit replaces the repaired file
	}
	// A whole commit is lost only if the metadata file of the commit that wrote a missing or corrupt file is missing too.
	if !slices.ContainsFunc(damaged, func(d *iceberg.Damage) bool { return !versions.HasCommitOf(d.Path) }) {
		return nil, errNoCommitLost
	}
	return beforeAll(versions, damaged), nil
}

// beforeAll returns the versions that are older than all missing or corrupt files, and therefore cannot refer to any such file.
func beforeAll(versions iceberg.Versions, damaged []*iceberg.Damage) iceberg.Versions {
	for _, d := range damaged {
		versions = versions.Before(d.Path)
	}
	return versions
}

// checkVersion returns the missing or corrupt files of the table version whose metadata file is at path. The manifest lists of the
// version's earlier snapshots are omitted, because a rewind expires those snapshots.
func (f *follower) checkVersion(ctx context.Context, t *ops.DescribeTableResponse, path string) ([]*iceberg.Damage, error) {
	damaged, err := check(ctx, f.folder, &ops.TableInfo{Location: f.folder.URL, Metadata: path, Damage: t.Damage})
	return slices.DeleteFunc(damaged, func(d *iceberg.Damage) bool { return iceberg.IsEarlierList(d.Path, path) }), err
}

// newestIntact returns the newest of the versions that has no missing or corrupt file. The error is errErased if the version predates an
// erasure, because a rewind would bring erased rows back. versions holds metadata paths, the newest first. A version whose offsets are
// ahead of the table's offsets was never committed, and is skipped.
func (f *follower) newestIntact(ctx context.Context, t *ops.DescribeTableResponse, versions iceberg.Versions) (*iceberg.Table, error) {
	for checks := 0; checks < maxRewindChecks && len(versions) > 0; checks++ {
		path := versions[0]
		damaged, err := f.checkVersion(ctx, t, path)
		if err != nil {
			return nil, err
		}
		versions = beforeAll(versions[1:], damaged)
		if len(damaged) > 0 {
			continue
		}
		earlier, err := f.folder.Load(ctx, path)
		if err == nil && earlier.Erased < t.Erased {
			return nil, errErased
		}
		if err != nil || isBehind(earlier.Progress, t) {
			return earlier, err
		}
	}
	return nil, errNoIntactVersion
}

// isBehind reports whether an earlier version's offsets are at or below the table's offsets. The result can be false for a version that was
// never committed.
func isBehind(earlier *iceberg.Progress, t *ops.DescribeTableResponse) bool {
	if earlier == nil || len(earlier.Offsets) > len(t.Partitions) {
		return false
	}
	for i, offset := range earlier.Offsets {
		if offset > t.Partitions[i].Offset {
			return false
		}
	}
	return true
}

// rewindRequest returns the commit request that moves the table's offsets back to the offsets of an earlier version.
func rewindRequest(t *ops.DescribeTableResponse, earlier *iceberg.Progress) *ops.CommitTableRequest {
	request := &ops.CommitTableRequest{Rewinds: true}
	for i, p := range t.Partitions {
		if from := earlier.OffsetOf(i); from != p.Offset {
			request.Ranges = append(request.Ranges, ops.TableRange{Partition: p.Partition, From: from, To: p.Offset})
		}
	}
	return request
}

// explainRewind determines why a rewind's commit was rejected. If the table is unchanged, the topic no longer has the records to convert
// again, and the result is errRecordsGone. Otherwise, as when another broker committed first, the result is the original error.
func (f *follower) explainRewind(ctx context.Context, t *ops.DescribeTableResponse, failure error) error {
	if !errors.Is(failure, errTableChanged) {
		return failure
	}
	current, err := f.Plane.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: f.id})
	if err != nil {
		return failure
	}
	if current.Version != t.Version || current.State != ops.TableActive {
		return failure
	}
	return errRecordsGone
}
