package tables

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/topicconfig"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/tables/internal/iceberg"
	"github.com/cpnode/cpnode/worker"
)

// Horizon describes which past states of the cluster can no longer be restored.
type Horizon struct {
	// Before is the time, in Unix ms, and Floor is the Raft log index, up to which states can no longer be restored.
	Before int64
	Floor  uint64
	// Inherits means that this cluster may delete the files that were written under an earlier cluster id.
	Inherits bool
}

// SweeperConfig configures a Sweeper.
type SweeperConfig struct {
	Plane Plane
	Store Store
	// View reads the node's state, and Propose appends an entry to the Raft log.
	View    func(context.Context, func(*store.ReadTx) error) error
	Propose func(context.Context, *ops.AdvanceTableMark) error
	// Horizon returns a horizon that is at least keep in the past, or an error if this cluster must not delete files.
	Horizon           func(ctx context.Context, keep time.Duration) (Horizon, error)
	ClusterID         func() string
	SnapshotRetention time.Duration
	Deps              worker.Deps
}

// SweepTotals counts the tables that one cycle has checked, the missing or corrupt files found, and the files deleted.
type SweepTotals struct{ Checked, Damaged, Deleted int64 }

// Sweeper is the leader's worker that deletes table files that are no longer needed, and detects missing or corrupt files.
type Sweeper struct {
	SweeperConfig
	worker    *worker.Worker
	checkedAt map[store.TableID]time.Time
}

// NewSweeper returns a sweeper, which does nothing until Run is called.
func NewSweeper(c SweeperConfig) *Sweeper {
	metrics := worker.Metrics{Prefix: "table_sweeper", Registerer: c.Deps.Registerer}
	return &Sweeper{SweeperConfig: c, worker: worker.New("table-sweeper", metrics, c.Deps)}
}

// Run sweeps until ctx ends.
func (s *Sweeper) Run(ctx context.Context) {
	s.worker.Repeat(ctx, func() (time.Duration, error) {
		_, err := s.runOnce(ctx, false)
		return min(s.SnapshotRetention/4, time.Minute), err
	})
}

// RunOnce runs one cycle, which checks every table.
func (s *Sweeper) RunOnce(ctx context.Context) (SweepTotals, error) {
	totals, err := s.runOnce(ctx, true)
	if errors.Is(err, errOtherLocation) { // the caller can fix this, so the caller must see the message
		err = ops.Errorf(ops.InvalidRequest, "%v", err)
	}
	return totals, err
}

// runOnce runs one cycle of the Sweeper, and returns the first error. The cycle deletes the unreferenced files of each table whose mark is
// old enough. Each table whose check is due, or every table if checkAll is set, is also checked for missing or corrupt files.
func (s *Sweeper) runOnce(ctx context.Context, checkAll bool) (totals SweepTotals, err error) {
	err = s.worker.Once(ctx, func(ctx context.Context) error {
		listed, err := list(ctx, s.Plane)
		if err != nil {
			return err
		}
		checkedAt := map[store.TableID]time.Time{}
		var first error
		for _, t := range listed.Tables {
			checkedAt[t.TableID] = s.checkedAt[t.TableID]
			err := s.advance(ctx, &t, &totals)
			if !isDropped(&t) && t.Version > 0 && (checkAll || s.worker.Clock.Since(checkedAt[t.TableID]) >= checkInterval(&t)) {
				checkedAt[t.TableID] = s.worker.Clock.Now()
				err = errors.Join(err, s.check(ctx, &t, &totals))
			}
			if err != nil && first == nil { // a failing table does not block the other tables
				first = fmt.Errorf("table %s: %w", t.Name, err)
			}
		}
		s.checkedAt = checkedAt
		return first
	})
	return totals, err
}

// checkInterval returns the time between two checks of a table: an hour for each page of a listing (1,000 files), and at most a day.
func checkInterval(t *ops.TableInfo) time.Duration {
	return time.Duration(min(1+t.Totals.Files/1000, 24)) * time.Hour
}

// check looks for a table's missing or corrupt files, and updates the table's Damage field.
func (s *Sweeper) check(ctx context.Context, t *ops.TableInfo, totals *SweepTotals) error {
	damaged, err := s.findDamage(ctx, t)
	if err != nil {
		return err
	}
	totals.Checked++
	totals.Damaged += int64(len(damaged))
	folder := s.Store.folderOf(t)
	for _, d := range damaged {
		folder.Suspect(d.Path)
	}
	text := describeDamage(damaged)
	if text == t.Damage {
		return nil
	}
	if text != "" {
		s.worker.Logger.Error("files of a table are missing or corrupt",
			"table", t.Name, "files", len(damaged), "first", damaged[0].Error())
	}
	_, err = s.Plane.ReportTable(ctx, &ops.ReportTableRequest{TableID: t.TableID, IsDamage: true, Text: text})
	return err
}

// findDamage returns the missing or corrupt files of a table. If the checked version has such files but is no longer current, findDamage
// checks the current version instead. This node may have been stalled for so long that another leader has deleted the old files.
func (s *Sweeper) findDamage(ctx context.Context, t *ops.TableInfo) ([]*iceberg.Damage, error) {
	folder := s.Store.folderOf(t)
	damaged, err := check(ctx, folder, t)
	if err != nil || len(damaged) == 0 {
		return nil, err
	}
	current, err := s.Plane.DescribeTable(ctx, &ops.DescribeTableRequest{TableID: t.TableID})
	switch {
	case err != nil || current.Error != ops.None || isDropped(&current.TableInfo):
		return nil, err
	case current.Metadata == t.Metadata:
		return damaged, nil
	}
	return check(ctx, folder, &current.TableInfo)
}

// advance deletes the unneeded files up to a table's mark once the mark is old enough, and then moves the mark. A dropped table is released
// from the trash once PurgeAt has passed.
func (s *Sweeper) advance(ctx context.Context, info *ops.TableInfo, totals *SweepTotals) error {
	var t store.Table
	var lineage store.Lineage
	err := s.View(ctx, func(tx *store.ReadTx) (err error) {
		lineage, err = tx.Lineage()
		if err == nil {
			t, _, err = tx.Table(info.TableID)
		}
		return err
	})
	if err != nil || !ops.OwnsTables(lineage) {
		return err
	}
	now := s.worker.Clock.Now()
	update := &ops.AdvanceTableMark{TableID: info.TableID, Version: t.Mark.Version}
	// The table is in the trash. Release the table for deletion once PurgeAt has passed and the leader can trust the clock.
	if t.PurgeAt != 0 && !t.Purging() {
		update.Release = t.PurgeAt <= now.UnixMilli() && s.worker.KnowsAge(now.Sub(time.UnixMilli(t.PurgeAt))+time.Minute)
		if !update.Release {
			return nil
		}
		return s.Propose(ctx, update)
	}
	// There is no mark, or queries may still read the snapshots from before the mark.
	if t.Mark.Version == 0 || t.Mark.At >= now.Add(-s.SnapshotRetention).UnixMilli() {
		return nil
	}
	if awaitsGlue(&t) {
		return nil
	}
	horizon, err := s.Horizon(ctx, s.SnapshotRetention)
	// Keep the files while the cluster can still be restored to a state from before the mark.
	if err != nil || t.Mark.At >= horizon.Before || t.Mark.Index > horizon.Floor {
		return err
	}
	sweep := sweep{folder: s.Store.folderOf(info), table: &t, clusterID: s.ClusterID(), inherits: horizon.Inherits}
	err = sweep.run(ctx)
	totals.Deleted += sweep.deleted
	// If the marked version is unreadable, the files that the version needs are unknown, so the mark moves without a deletion. A later mark
	// covers the same files.
	if err != nil && (!isDamage(err) || t.Location != sweep.folder.URL) {
		return explainLoad(sweep.folder, info, err)
	}
	// Some files were kept. If an erasure awaits their deletion (Purged is below the mark's count of erasures), the files may still hold
	// erased rows.
	if err != nil || sweep.keptForeignFile {
		update.Incomplete = t.Purged < t.Mark.Erased
	}
	return s.Propose(ctx, update)
}

// awaitsGlue reports whether a sweep must wait for AWS Glue. A sweep waits if Glue's metadata pointer may need files below the mark, and
// the leader has not yet tried to move the pointer, as after a long cluster downtime. The leader either moves the pointer or records a
// problem, so a Glue outage does not delay deletion.
func awaitsGlue(t *store.Table) bool {
	isUnwanted := t.PurgeAt != 0 || !topicconfig.TableGlueEnable.Of(t.Config)
	if isUnwanted && t.Glue.Version == 0 { // the record only tracks a user's own Glue table, which the leader never updates
		return false
	}
	return t.Glue.Exposed && t.Glue.Version < t.Mark.Version && t.Glue.Problem == ""
}
