package store

import "cmp"

// From usageLevel on, the state tracks how many bytes of each object are live (covered by a batch), since when the rest
// has been dead, and where its batches are (places.go). Workers use this to choose objects to rewrite. No log entry's
// outcome depends on these rows, so they are not part of the digest. putUsage keeps the totals and dead_files in step.
//
//	file_usage   | file id 8 | -> Usage;   | metaKey | -> usageState
//	dead_files   | DeadClass 1 | dead since 8 | file id 8 | -> nothing

const (
	deadFileKeySize = 1 + deletingKeySize
	// maxCountedSize keeps the totals from overflowing: commit-file accepts any size.
	maxCountedSize = 1 << 40
)

// Usage is the accounting of the live and dead bytes of one object.
type Usage struct {
	Size int64
	Live int64 // sum over the batches in it

	unfilled  int64 // bytes that no batch has covered yet: of rejected batches, or of a swap in progress
	createdAt int64
	diedAt    int64 // when a batch first lost bytes or records; 0 if none has
	chunks    int64 // number of rows in file_places
	counted   bool  // Live is known; false while IndexFiles is still collecting the file's places
	deleting  bool  // the file has lost its last batch
}

// DeadSince returns the earliest time at which the object may have had dead bytes, or 0 if it has none.
func (u *Usage) DeadSince() int64 {
	if u.unfilled > 0 {
		return min(cmp.Or(u.diedAt, u.createdAt), u.createdAt)
	}
	return u.diedAt
}

// liveAndDead splits the object's size into live and dead bytes, clamped so that both are in range.
func (u *Usage) liveAndDead() (live, dead int64) {
	size := min(max(u.Size, 0), maxCountedSize)
	live = min(max(u.Live, 0), size)
	return live, size - live
}

// DeadClass classifies an object that has both live and dead bytes by its live fraction. The values are stored.
type DeadClass uint8

const (
	// MostlyDead objects are less than half live.
	MostlyDead DeadClass = 0
	// Sparse objects are less than four fifths live.
	Sparse DeadClass = 1
	// MostlyLive objects are the others.
	MostlyLive DeadClass = 2
)

// DeadFile is a key of dead_files, the index of objects that have both live and dead bytes.
type DeadFile struct {
	Class DeadClass
	Since int64
	ID    uint64
}

// deadFileEntry returns the key that file id must have in dead_files, or the zero value if it does not belong there.
func (u *Usage) deadFileEntry(id uint64) DeadFile {
	if !u.counted || u.deleting || u.DeadSince() == 0 {
		return DeadFile{}
	}
	class := MostlyLive
	if live, dead := u.liveAndDead(); live < dead {
		class = MostlyDead
	} else if live < 4*dead {
		class = Sparse
	}
	return DeadFile{class, u.DeadSince(), id}
}

func (d DeadFile) key() []byte {
	return appendDeletingKey(append(make([]byte, 0, deadFileKeySize), byte(d.Class)), d.Since, d.ID)
}

func decodeDeadFile(key []byte) DeadFile {
	return DeadFile{DeadClass(key[0]), decodeTime(key[1:]), decodeID(key[9:])}
}

// ObjectBytes splits the total size of all objects by use. It omits files that IndexFiles has not counted yet.
type ObjectBytes struct {
	Live     int64 `json:"live_bytes" doc:"Size of the batches, including the batches of deleted topics until they are purged."`
	Dead     int64 `json:"dead_bytes" doc:"Unreferenced bytes in objects that still have a batch."`
	Deleting int64 `json:"deleting_bytes" doc:"Size of the objects that have no batches, and await the end of their grace period."`
	// Unindexed is not stored.
	Unindexed int64 `json:"unindexed_files" doc:"Objects from before feature level 8 that these numbers do not include yet."`
}

// usageState is the single row with the totals of all Usage rows and the progress of IndexFiles.
type usageState struct {
	bytes ObjectBytes
	files int64 // number of files that are counted and have batches
	walk  indexWalk
}

// add adds a file's usage to the totals if sign is 1, and subtracts it if sign is -1.
func (s *usageState) add(u *Usage, sign int64) {
	live, dead := u.liveAndDead()
	switch {
	case !u.counted:
	case u.deleting:
		s.bytes.Deleting += sign * (live + dead)
	default:
		s.bytes.Live += sign * live
		s.bytes.Dead += sign * dead
		s.files += sign
	}
}

// ObjectBytes returns the totals of live and dead bytes. It reads only one row.
func (tx *ReadTx) ObjectBytes() (ObjectBytes, error) {
	s, _, err := readRow(tx, &tx.usageState, struct{}{})
	s.bytes.Unindexed = tx.meta.Totals.FilesUploaded - s.files
	return s.bytes, err
}

// Usage returns the usage of a file that has an object. It returns false if the file is not indexed yet.
func (tx *ReadTx) Usage(fileID uint64) (Usage, bool, error) {
	u, _, err := readRow(tx, &tx.usage, fileID)
	return u, u.counted, err
}

// DeadFiles calls fn for the files of the class after.Class that follow after, those with the oldest dead bytes first,
// until fn returns false.
func (tx *ReadTx) DeadFiles(after DeadFile, fn func(DeadFile) (bool, error)) error {
	return tx.scan(bucketDeadFiles, append(after.key(), 0), func(key, _ []byte) (bool, error) {
		if len(key) != deadFileKeySize {
			return false, corrupt(bucketDeadFiles, key, "wrong length of key")
		}
		if d := decodeDeadFile(key); d.Class == after.Class {
			return fn(d)
		}
		return false, nil
	})
}

// OldestDead returns the earliest DeadSince of all objects that still have batches, or 0 if none has dead bytes.
func (tx *ReadTx) OldestDead() (since int64, err error) {
	for class := MostlyDead; class <= MostlyLive && err == nil; class++ {
		err = tx.DeadFiles(DeadFile{Class: class}, func(d DeadFile) (bool, error) {
			since = min(cmp.Or(since, d.Since), d.Since)
			return false, nil
		})
	}
	return since, err
}

// NewBatches describes the batches that one log entry has added to a file.
type NewBatches struct {
	Places []Place
	Bytes  int64
	// DeadSince is since when one of the batches has contained deleted records, or 0 if none does.
	DeadSince int64
}

// Add records a batch of the given size that ends at lastOffset of a log.
func (n *NewBatches) Add(log LogKey, lastOffset, bytes int64) {
	n.Places = append(n.Places, Place{log, lastOffset})
	n.Bytes += bytes
}

// TrackFile creates the Usage of a file that CreateFile has just written. Below usageLevel it does nothing.
func (tx *WriteTx) TrackFile(f *File, n *NewBatches) error {
	if tx.meta.FeatureLevel < usageLevel {
		return nil
	}
	u := Usage{Size: f.Size, unfilled: f.Size, createdAt: max(f.CommittedAt, 1), counted: true, deleting: f.BatchCount == 0}
	return tx.addBatches(f.ID, Usage{}, u, n)
}

// TrackMore adds batches to a file's Usage after ExtendFile. Below usageLevel it does nothing.
func (tx *WriteTx) TrackMore(fileID uint64, n *NewBatches) error {
	if tx.meta.FeatureLevel < usageLevel || len(n.Places) == 0 {
		return nil
	}
	u, _, err := readRow(&tx.ReadTx, &tx.usage, fileID)
	if err != nil {
		return err
	}
	return tx.addBatches(fileID, u, u, n)
}

// addBatches adds the places and bytes of n to u, and writes it in place of old.
func (tx *WriteTx) addBatches(id uint64, old, u Usage, n *NewBatches) error {
	if err := tx.addPlaces(id, &u, n.Places); err != nil {
		return err
	}
	u.Live += n.Bytes
	u.unfilled -= n.Bytes
	if n.DeadSince != 0 {
		u.diedAt = min(cmp.Or(u.diedAt, n.DeadSince), n.DeadSince)
	}
	return tx.putUsage(id, &old, &u)
}

// NoteDeletedRecords records that a retained batch begins with deleted records. No bytes are counted as dead, but the
// file enters dead_files, so that workers find it.
func (tx *WriteTx) NoteDeletedRecords(b *Batch, nowMs int64) error {
	return tx.recordDeadBytes(b.FileID, 0, false, nowMs)
}

// recordDeadBytes moves bytes of file id from live to dead at nowMs. last means that the file has lost its last batch.
func (tx *WriteTx) recordDeadBytes(id uint64, bytes int64, last bool, nowMs int64) error {
	if tx.meta.FeatureLevel < usageLevel {
		return nil
	}
	old, ok, err := readRow(&tx.ReadTx, &tx.usage, id)
	if err != nil || !ok {
		return err
	}
	u := old
	u.Live -= bytes
	u.diedAt = cmp.Or(u.diedAt, max(nowMs, 1))
	u.deleting = last
	if last {
		tx.dropPlaces(id, &u)
	}
	return tx.putUsage(id, &old, &u)
}

// dropUsage removes the Usage of a file without batches, and takes it out of the totals.
func (tx *WriteTx) dropUsage(id uint64) error {
	old, ok, err := readRow(&tx.ReadTx, &tx.usage, id)
	if err != nil || !ok {
		return err
	}
	if err := tx.putUsage(id, &old, &Usage{}); err != nil {
		return err
	}
	return removeRow(tx, &tx.usage, id)
}

// putUsage replaces a file's usage old with u, and updates dead_files and the totals by the difference. Every change of
// a Usage must go through it.
func (tx *WriteTx) putUsage(id uint64, old, u *Usage) error {
	before := old.deadFileEntry(id)
	now := u.deadFileEntry(id)
	if before != now {
		if before.ID != 0 {
			tx.deleteRaw(bucketDeadFiles, before.key())
		}
		if now.ID != 0 {
			tx.putRaw(bucketDeadFiles, now.key(), nil)
		}
	}
	s, err := loadSlot(&tx.ReadTx, &tx.usageState, struct{}{})
	if err != nil {
		return err
	}
	s.value.add(old, -1)
	s.value.add(u, 1)
	s.exists = true
	markDirty(tx.usageState.staged, struct{}{}, s)
	return writeRow(tx, &tx.usage, id, *u)
}
