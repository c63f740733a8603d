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

// bootIDPath names a number that the kernel makes at each boot.
const bootIDPath = "/proc/sys/kernel/random/boot_id"

// BootID is the number of the present boot of this machine, empty when it cannot
// be told.
func BootID() string {
	b, err := os.ReadFile(bootIDPath)
	if err != nil {
		return ""
	}
	id := strings.TrimSpace(string(b))
	return id[:min(len(id), recordBootSize)]
}

// openRecorded opens the state file by what its records say about it, and takes a
// sync point: the one on disk is not pinned any more.
func (e *Engine) openRecorded() (err error) {
	var records []Record
	if e.records, records, err = openRecords(e.path, e.options.lockTimeout(), e.disk); err != nil {
		return fmt.Errorf("records of the state: %w", err)
	}
	if err := e.disk.remove(InstallPath(e.path)); err != nil {
		return err
	}
	_, err = os.Stat(e.path)
	switch {
	case err == nil:
		err = e.settle(records)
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

// create makes an empty state, which appears under its name only when it is whole.
func (e *Engine) create(records []Record) ([]Record, error) {
	for _, r := range records {
		if r.Index > 0 {
			return nil, fmt.Errorf("%w: %s is missing, and held the state of index %d", ErrCorrupt, e.path, r.Index)
		}
	}
	if err := e.disk.saw(Change{Op: OpCreate, Path: InstallPath(e.path)}); err != nil {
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

// putInPlace makes the file beside the state file. rec is completed and
// made durable first: it belongs to the new file, and the one before it, which
// stays, to the old.
func (e *Engine) putInPlace(rec Record) (Record, error) {
	beside := InstallPath(e.path)
	f, err := os.Open(beside)
	if err != nil {
		return rec, err
	}
	metas, problem, err := boltfile.LoadMetas(f)
	if err := errors.Join(err, f.Close()); err != nil {
		return rec, err
	}
	if problem != "" {
		return rec, fmt.Errorf("%w: %s: %s", ErrCorrupt, beside, problem)
	}
	rec.metas, rec.boot, rec.synced = metas, e.boot, e.options.Sync == SyncAlways
	if err := e.records.write(&rec); err != nil {
		return rec, err
	}
	if err := e.disk.rename(beside, e.path); err != nil {
		return rec, err
	}
	return rec, e.disk.syncDir(e.path)
}

// settle makes the state file one that bbolt can open: as it is, when its records
// say that nothing can have been lost; verified; or set back to a record that
// verifies.
func (e *Engine) settle(records []Record) error {
	if len(records) == 0 {
		return e.verifyPresent("it has no record")
	}
	newest := records[0]
	switch {
	case newest.clean:
		if e.present(newest.metas) {
			return e.checkPresent()
		}
		return e.verifyPresent("it is not the one that was closed")
	case newest.synced, newest.boot != "" && newest.boot == e.boot:
		return e.checkPresent()
	}
	return e.setBack(records)
}

// checkPresent reads the pages of a file from which no write is lost: what a bad
// disk did to them would end the process within bbolt.
func (e *Engine) checkPresent() error {
	problem, err := boltfile.Check(e.path)
	if err == nil && problem != "" {
		err = fmt.Errorf("%w: %s: %s", ErrCorrupt, e.path, problem)
	}
	return err
}

// present says whether the file's meta pages are these.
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

// setBack puts the meta pages of the newest record that verifies back into the
// file, which is not touched before. What the digest does not cover, indexes and
// events, is recounted then: a disk that has lost what it said was durable can have
// left an earlier state of those alone.
func (e *Engine) setBack(records []Record) error {
	var problems []string
	for _, r := range records {
		v, err := e.verifier.Verify(e.path, r.metas.String())
		if err != nil {
			return err
		}
		if v.Problem == "" && (v.Index != r.Index || v.Term != r.Term || v.Digest != r.digest) {
			v.Problem = fmt.Sprintf("another state is there, of index %d", v.Index)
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

// firstPoint finds the record that belongs to the open file, and takes a sync point
// that goes on from it, before any transaction.
func (e *Engine) firstPoint(records []Record) error {
	p, err := e.Point(nil)
	if err != nil {
		return err
	}
	defer p.Release()
	rec, err := belonging(records, p)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrCorrupt, e.path, err)
	}
	e.records.keep(rec)
	e.record.Store(&rec)
	return p.Commit(nil)
}

// belonging is the newest record that the file has reached. A record of an install
// that did not come to its end is of a state that is not there.
func belonging(records []Record, p *Point) (Record, error) {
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

// openFile opens the state file, whose pages nothing is wrong with.
func (e *Engine) openFile() (err error) {
	e.holders = new(sync.WaitGroup)
	e.db, e.file, err = openDB(e.path, e.schema, e.options)
	if err != nil {
		return err
	}
	return e.disk.saw(Change{Op: OpOpenDB, Path: e.path, DB: e.db})
}
