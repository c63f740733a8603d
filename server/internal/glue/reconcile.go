package glue

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

const (
	// maxSteps bounds a job. Replacing the entry of a dropped table takes three steps, and each lost race takes another.
	maxSteps = 6
	// metadataTimeout bounds how long reading the metadata file can delay a pointer update.
	metadataTimeout = 5 * time.Second
)

// errBlocked ends a job after the job has recorded a problem that the operator must resolve.
var errBlocked = errors.New("the table cannot be published")

// successorError means that a cluster which was restored from this cluster has taken over.
type successorError struct{ cluster string }

func (e *successorError) Error() string { return describeSuccessor(e.cluster) }

// reconciler runs one job.
type reconciler struct {
	*Publisher
	*job
	situation
	// holders are the job's tables whose records still have the name, but that must release the name.
	holders []*table
	readAt  time.Time // when the state was last read
	// changes counts the successful writes to Glue.
	changes int64
	// hasUnconfirmedCreation means that a CreateTable has failed, but may still take effect.
	hasUnconfirmedCreation bool
}

// run repeats the steps of reading, deciding and acting until the entry matches the state and the records match the entry. run returns
// ErrChanged after maxSteps.
func (r *reconciler) run(ctx context.Context) error {
	needsEntry := true
	for range maxSteps {
		if needsEntry {
			if err := r.readEntry(ctx); err != nil {
				return err
			}
		}
		if err := r.readState(ctx); err != nil {
			return err
		}
		r.noteRegistration()
		next := r.decide()
		isDone, err := r.perform(ctx, next)
		if !errors.Is(err, ErrChanged) && (isDone || err != nil) {
			return err
		}
		// The step expose changes only the table's record, so the entry need not be read again.
		needsEntry = next != expose
	}
	return ErrChanged
}

func (r *reconciler) readEntry(ctx context.Context) error {
	return r.pacer.do(ctx, getOperation, func(ctx context.Context) (err error) {
		r.entry, err = r.Catalog.Get(ctx, r.name)
		return err
	})
}

// readState refreshes the job's view of the state. The read is linearizable, and therefore fails on a deposed leader.
func (r *reconciler) readState(ctx context.Context) error {
	r.readAt = r.worker.Clock.Now()
	return r.ViewCurrent(ctx, func(tx *store.ReadTx) (err error) {
		r.cluster, err = readCluster(tx, r.cluster)
		if err != nil {
			return err
		}
		return errors.Join(r.readWanted(tx), r.readHolders(tx), r.lookUpEntry(tx))
	})
}

// readWanted sets r.wanted to the table that should have the job's name in Glue, or to nil. A renamed table does not count while its record
// still has the old name.
func (r *reconciler) readWanted(tx *store.ReadTx) error {
	r.wanted = nil
	id, exists, err := tx.TableByName(r.name)
	if err != nil || !exists {
		return err
	}
	t, err := readTable(tx, id)
	if t == nil || !t.belongsInGlue() || t.hasObsoleteRecord() {
		return err
	}
	r.wanted = t
	return err
}

// readHolders sets r.holders to the job's tables that must release the job's name: their records still have the name, although the tables
// were dropped, renamed or opted out of Glue.
func (r *reconciler) readHolders(tx *store.ReadTx) error {
	r.holders = nil
	for _, planned := range r.tables {
		t, err := readTable(tx, planned.id)
		if err != nil {
			return err
		}
		if t != nil && t.Glue.Name == r.name && t.hasObsoleteRecord() {
			r.holders = append(r.holders, t)
		}
	}
	return nil
}

// lookUpEntry sets r.knowsEntry, which is true if the table in the entry's stamp exists in the state.
func (r *reconciler) lookUpEntry(tx *store.ReadTx) (err error) {
	r.knowsEntry = false
	if r.entry == nil {
		return nil
	}
	if written, isStamped := r.entry.stamp(); isStamped {
		_, r.knowsEntry, err = tx.Table(written.table)
	}
	return err
}

// perform carries out next, the step that decide chose, and reports whether the job is done. r.wanted is the table that should have the
// job's name. Holders are tables whose records still have the name, but that were dropped, renamed or opted out of Glue.
func (r *reconciler) perform(ctx context.Context, next action) (isDone bool, _ error) {
	switch {
	case !r.mayPublish:
		return true, nil
	case next == remove:
		return false, r.removeEntry(ctx)
	case next == yield:
		written, _ := r.entry.stamp()
		return true, r.yieldTo(written)
	}
	// The entry is now absent, or is not an entry that this cluster wrote for a holder, so the holders can release the name.
	for _, t := range r.holders {
		if err := r.record(ctx, t.id, r.releasedRecord(t)); err != nil {
			return true, err
		}
	}
	if next == leave {
		return true, nil
	}
	// This leader must not publish the table, for example because the leader's Glue settings differ from the record's.
	if _, isHeld := r.holdBack(r.wanted); isHeld {
		return true, nil
	}
	switch next {
	case expose:
		record := r.recordOf(r.wanted)
		record.Exposed = true
		return false, r.record(ctx, r.wanted.id, record)
	case conflict:
		return true, r.reportConflict(ctx)
	case confirm:
		return true, r.record(ctx, r.wanted.id, r.currentRecord())
	}
	return true, r.publish(ctx)
}

// yieldTo returns the error for an entry that was written from a later state, and that this cluster therefore must not change. A stamp with
// a later epoch and the same owner comes from a successor, and yields a successorError, which stops all publishing. Any other stamp affects
// one table.
func (r *reconciler) yieldTo(written stamp) error {
	if written.epoch > r.epoch && written.owner == r.owner {
		return &successorError{written.cluster}
	}
	return errors.New(describeSuccessor(written.cluster))
}

// removeEntry deletes the job's entry from Glue.
func (r *reconciler) removeEntry(ctx context.Context) error {
	err := r.pacer.do(ctx, deleteOperation, func(ctx context.Context) error { return r.Catalog.Delete(ctx, r.name) })
	if err == nil {
		r.changes++
		r.worker.Logger.Info("removed a table from Glue", "database", r.target.Database, "name", r.name)
	}
	return err
}

// reportConflict records that the table's name is taken by another writer's entry, and returns errBlocked. The table's erasures may
// complete, unless another writer's entry points to the table's files. A Version of 0 records the table as not published.
func (r *reconciler) reportConflict(ctx context.Context) error {
	record := r.recordOf(r.wanted)
	record.Exposed = r.pointsToFilesOf(r.wanted) || r.isRegistered(r.wanted)
	record.Version = 0
	if err := r.recordProblem(ctx, r.wanted, record, r.describeConflict()); err != nil {
		return err
	}
	return errBlocked
}

// currentRecord returns the record that marks the entry as current with the last read version of r.wanted, the table being published.
func (r *reconciler) currentRecord() store.TableGlue {
	record := r.recordOf(r.wanted)
	record.Version = r.wanted.Version
	// Copying the erasure count completes the waiting erasures. The erasures must keep waiting while a registration points to the table's
	// files.
	if !r.isRegistered(r.wanted) {
		record.Erased = r.wanted.Erased
	}
	// Glue can have fallen behind again no earlier than the last read of the state.
	record.BehindSince = r.readAt.UnixMilli()
	record.Problem = r.persistentProblem(r.wanted)
	return record
}

// publish writes the entry of the table r.wanted to Glue, and only then records the published version. Storing the record completes the
// waiting erasures. If Glue rejects the entry as invalid, publish retries without the columns.
func (r *reconciler) publish(ctx context.Context) error {
	next := newEntry(r.entry, r.wanted, r.newStamp())
	if err := r.addColumns(ctx, next); err != nil {
		return err
	}
	err := r.write(ctx, next)
	if errors.Is(err, ErrInvalid) && len(next.Columns) > 0 { // engines need only the pointer
		next.Columns = nil
		next.Parameters[columnsParameter] = columnsTruncated
		err = r.write(ctx, next)
	}
	if err != nil {
		return err
	}
	r.changes++
	record := r.currentRecord()
	if r.entry != nil && r.entry.wasMoved() {
		record.RestoredAt = r.readAt.UnixMilli()
		r.metrics.restored.Inc()
		r.worker.Logger.Warn("restored the pointer of a Glue table, which another writer had moved; that writer's changes are discarded",
			"database", r.target.Database, "name", r.name, "found", truncate(r.entry.Pointer(), maxProblemBytes))
	}
	return r.record(ctx, r.wanted.id, record)
}

// addColumns sets the entry's columns from the table's metadata file. If the file cannot be read, an existing entry keeps its old columns,
// so that the pointer update is not delayed. A new entry has no old columns, so an unreadable file makes the creation fail.
func (r *reconciler) addColumns(ctx context.Context, next *Entry) error {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	t := r.wanted
	metadata, err := r.ReadMetadata(ctx, &ops.TableInfo{Folder: t.Folder, Location: t.Location, Metadata: t.Metadata})
	isComplete := false
	if err == nil {
		next.Columns, isComplete, err = columnsOf(metadata, next.Columns)
	}
	switch {
	case err != nil && r.entry == nil:
		return fmt.Errorf("the table's metadata file cannot be read: %s", rootCause(err))
	case err != nil:
		next.Columns = r.entry.Columns
		next.Parameters[columnsParameter] = columnsOutdated
	case !isComplete:
		next.Parameters[columnsParameter] = columnsTruncated
	}
	return nil
}

// write creates the entry in Glue, or updates the existing entry. After a failed creation, hasUnconfirmedCreation records whether the
// request may still take effect.
func (r *reconciler) write(ctx context.Context, next *Entry) error {
	if r.entry == nil {
		err := r.pacer.do(ctx, createOperation, func(ctx context.Context) error { return r.Catalog.Create(ctx, next) })
		r.hasUnconfirmedCreation = mayHaveTakenEffect(err)
		return err
	}
	return r.pacer.do(ctx, updateOperation, func(ctx context.Context) error { return r.Catalog.Update(ctx, next) })
}
