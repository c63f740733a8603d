package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync"

	"github.com/cpnode/cpnode/store/internal/boltfile"
)

// openRecorded recovers and opens the state file, then takes a sync point, since the one on disk is no longer
// pinned.
func (e *Engine) openRecorded() (err error) {
	var records []Record
	if e.records, records, err = openRecords(e.path, e.options.lockTimeout(), e.disk); err != nil {
		return fmt.Errorf("sync records: %w", err)
	}
	if err := e.disk.remove(InstallPath(e.path)); err != nil {
		return err
	}
	_, err = os.Stat(e.path)
	switch {
	case err == nil:
		err = e.recoverFile(records)
	case errors.Is(err, fs.ErrNotExist):
		records, err = e.create(records)
	}
	if err != nil {
		return err
	}
	if err := e.openFile(); err != nil {
		return err
	}
	return e.firstPoint(records)
}

// create atomically creates an empty state.
func (e *Engine) create(records []Record) ([]Record, error) {
	for _, r := range records {
		if r.Index > 0 {
			return nil, fmt.Errorf("%w: %s is missing, and held the state of index %d", ErrCorrupt, e.path, r.Index)
		}
	}
	if err := e.disk.notify(Change{Op: OpCreate, Path: InstallPath(e.path)}); err != nil {
		return nil, err
	}
	db, _, err := openDB(InstallPath(e.path), e.schema, e.options)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(e.disk.syncDB(InstallPath(e.path), db), db.Close()); err != nil {
		return nil, err
	}
	rec, err := e.putInPlace(Record{})
	return []Record{rec}, err
}

// putInPlace renames the temporary file to the state file. It first completes and writes rec for the new file; the
// other slot keeps the old file's record.
func (e *Engine) putInPlace(rec Record) (Record, error) {
	temp := InstallPath(e.path)
	f, err := os.Open(temp)
	if err != nil {
		return rec, err
	}
	metas, problem, err := boltfile.LoadMetas(f)
	if err := errors.Join(err, f.Close()); err != nil {
		return rec, err
	}
	if problem != "" {
		return rec, fmt.Errorf("%w: %s: %s", ErrCorrupt, temp, problem)
	}
	rec.metas, rec.boot, rec.synced = metas, e.boot, e.options.Sync == SyncAlways
	if err := e.records.write(&rec); err != nil {
		return rec, err
	}
	if err := e.disk.rename(temp, e.path); err != nil {
		return rec, err
	}
	return rec, e.disk.syncDir(e.path)
}

// recoverFile makes the state file safe for bbolt to open. Depending on the records it only checks the pages,
// verifies all rows, or rolls back.
func (e *Engine) recoverFile(records []Record) error {
	if len(records) == 0 {
		return e.verifyPresent("it has no sync record")
	}
	newest := records[0]
	switch {
	case newest.clean:
		if e.present(newest.metas) {
			return e.checkPresent()
		}
		return e.verifyPresent("it changed after the clean shutdown")
	case newest.synced, newest.boot != "" && newest.boot == e.boot:
		return e.checkPresent()
	}
	return e.rollBack(records)
}

// checkPresent checks the pages of a file that lost no writes: disk corruption would crash the process inside
// bbolt.
func (e *Engine) checkPresent() error {
	problem, err := boltfile.Check(e.path)
	if err == nil && problem != "" {
		err = fmt.Errorf("%w: %s: %s", ErrCorrupt, e.path, problem)
	}
	return err
}

// present reports whether the file has these meta pages.
func (e *Engine) present(metas boltfile.MetaPages) bool {
	f, err := os.Open(e.path)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // it was only read
	got, problem, err := boltfile.LoadMetas(f)
	return err == nil && problem == "" && got == metas
}

func (e *Engine) verifyPresent(why string) error {
	v, err := e.verifier.Verify(e.path, "")
	if err == nil && v.Problem != "" {
		err = fmt.Errorf("%w: %s (%s): %s", ErrCorrupt, e.path, why, v.Problem)
	}
	return err
}

// rollBack restores the meta pages of the newest record that verifies; the file is untouched until then. It then
// checks indexes and events, which the digest does not cover: a disk that lost synced writes can leave only those
// stale.
func (e *Engine) rollBack(records []Record) error {
	var problems []string
	for _, r := range records {
		v, err := e.verifier.Verify(e.path, r.metas.String())
		if err != nil {
			return err
		}
		if v.Problem == "" && (v.Index != r.Index || v.Term != r.Term || v.Digest != r.digest) {
			v.Problem = fmt.Sprintf("the file holds a different state, of index %d", v.Index)
		}
		if v.Problem == "" {
			if v.Problem, err = e.putAndRecount(r.metas); err != nil || v.Problem == "" {
				return err
			}
		}
		problems = append(problems, fmt.Sprintf("record of index %d: %s", r.Index, v.Problem))
	}
	return fmt.Errorf("%w: %s was not closed and writes to it are lost: %s", ErrCorrupt, e.path, strings.Join(problems, "; "))
}

func (e *Engine) putAndRecount(metas boltfile.MetaPages) (problem string, err error) {
	if err := e.putMetas(metas); err != nil {
		return "", err
	}
	return e.verifier.Check(e.path)
}

func (e *Engine) putMetas(metas boltfile.MetaPages) error {
	newest, problem := metas.Newest()
	if problem != "" {
		return fmt.Errorf("%w: %s", ErrCorrupt, problem)
	}
	f, err := os.OpenFile(e.path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	for i := range metas {
		page := make([]byte, newest.PageSize)
		copy(page, metas[i][:])
		if err := e.disk.writeAt(f, page, int64(i)*newest.PageSize); err != nil {
			return errors.Join(err, f.Close())
		}
	}
	return errors.Join(e.disk.sync(f), f.Close())
}

// firstPoint finds the open file's record and takes the next sync point, before any transaction.
func (e *Engine) firstPoint(records []Record) error {
	p, err := e.Point(nil)
	if err != nil {
		return err
	}
	defer p.Release()
	rec, err := matchingRecord(records, p)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrCorrupt, e.path, err)
	}
	e.records.keep(rec)
	e.record.Store(&rec)
	return p.Commit(nil)
}

// matchingRecord is the newest record that the file has reached. It skips the record of an interrupted install.
func matchingRecord(records []Record, p *Point) (Record, error) {
	present, problem := p.record.metas.Newest()
	if problem != "" {
		return Record{}, errors.New(problem)
	}
	for _, r := range records {
		recorded, problem := r.metas.Newest()
		same := r.Index < p.record.Index || r.Index == p.record.Index && r.digest == p.record.digest
		if problem == "" && same && recorded.TxID <= present.TxID {
			return r, nil
		}
	}
	if len(records) > 0 {
		return Record{}, fmt.Errorf("it holds the state of index %d, which is older than its records, or another", p.record.Index)
	}
	return Record{}, nil
}

// openFile opens the state file, whose pages are known to be valid.
func (e *Engine) openFile() (err error) {
	e.holders = new(sync.WaitGroup)
	e.db, e.file, err = openDB(e.path, e.schema, e.options)
	if err != nil {
		return err
	}
	return e.disk.notify(Change{Op: OpOpenDB, Path: e.path, DB: e.db})
}
