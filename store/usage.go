package store

import "cmp"

// From UsageLevel on, the state knows how much of each object is live, since when the rest is dead, and where its
// batches are (places.go). These rows only guide the workers: no entry depends on them, so the digest leaves them out.
//
//	file_usage   | file id 8 | -> Usage;   | metaKey | -> usageState
//	dead_files   | DeadClass 1 | dead since 8 | file id 8 | -> nothing

// UsageLevel is the feature level from which on new files get a Usage.
const UsageLevel = 8

const (
	deadFileKeySize = 1 + deletingKeySize
	// maxCountedSize keeps the totals from overflowing: commit-file accepts any size.
	maxCountedSize = 1 << 40
)

// Usage is what is known of the bytes of one object.
type Usage struct {
	Size int64
	Live int64 // sum over the batches in it

	unfilled  int64 // bytes that no batch has covered yet: rejected ones, or those of a swap that goes on
	createdAt int64
	diedAt    int64 // when a batch first lost bytes or records; 0 before
	chunks    int64 // rows of file_places
	counted   bool  // false while IndexFiles has only begun with it
	deleting  bool
}

// DeadSince is a time before which no byte of the object was dead; 0 if none is.
func (u *Usage) DeadSince() int64 {
	if u.unfilled > 0 {
		return min(cmp.Or(u.diedAt, u.createdAt), u.createdAt)
	}
	return u.diedAt
}

// bytes divides the object's size.
func (u *Usage) bytes() (live, dead int64) {
	size := min(max(u.Size, 0), maxCountedSize)
	live = min(max(u.Live, 0), size)
	return live, size - live
}

// DeadClass sorts the objects that have both live and dead bytes. The values are stored.
type DeadClass uint8

const (
	// MostlyDead objects are less than half live.
	MostlyDead DeadClass = 0
	// Sparse objects are less than four fifths live.
	Sparse DeadClass = 1
	// MostlyLive objects are the others.
	MostlyLive DeadClass = 2
)

// DeadFile is a position in the index of such objects.
type DeadFile struct {
	Class DeadClass
	Since int64
	ID    uint64
}

// indexed is the row of a file in dead_files, or the zero value.
func (u *Usage) indexed(id uint64) DeadFile {
	if !u.counted || u.deleting || u.DeadSince() == 0 {
		return DeadFile{}
	}
	class := MostlyLive
	if live, dead := u.bytes(); live < dead {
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

// ObjectBytes divides the size of all objects, except for those of unindexed files.
type ObjectBytes struct {
	Live     int64 `json:"live_bytes" doc:"Of batches, those of deleted topics included until they are purged."`
	Dead     int64 `json:"dead_bytes" doc:"The rest of the objects that have a batch."`
	Deleting int64 `json:"deleting_bytes" doc:"Of objects that have none, and wait for the end of their grace period."`
	// Unindexed is not stored.
	Unindexed int64 `json:"unindexed_files" doc:"Objects from before feature level 8 that these numbers do not include yet."`
}

// usageState is the totals, and how far IndexFiles has come.
type usageState struct {
	bytes ObjectBytes
	files int64 // that are counted, and have batches
	walk  indexWalk
}

// add counts a file once, or with a sign of -1 takes that back.
func (s *usageState) add(u *Usage, sign int64) {
	live, dead := u.bytes()
	switch {
	case !u.counted:
	case u.deleting:
		s.bytes.Deleting += sign * (live + dead)
	default:
		s.bytes.Live = s.bytes.Live + sign*live
		s.bytes.Dead = s.bytes.Dead + sign*dead
		s.files = s.files + sign
	}
}

// ObjectBytes reads one row.
func (tx *ReadTx) ObjectBytes() (ObjectBytes, error) {
	s, _, err := tx.usageState.read(tx, struct{}{})
	s.bytes.Unindexed = tx.meta.Totals.FilesUploaded - s.files
	return s.bytes, err
}

// Usage is that of a file with an object; false if it is not indexed yet.
func (tx *ReadTx) Usage(fileID uint64) (Usage, bool, error) {
	u, _, err := tx.usage.read(tx, fileID)
	return u, u.counted, err
}

// DeadFiles calls fn for the files of a class behind a position, those that are dead longest first, until it returns false.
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

// OldestDead is since when an object that has batches has had dead bytes, at the earliest; 0 if none has.
func (tx *ReadTx) OldestDead() (since int64, err error) {
	for class := MostlyDead; class <= MostlyLive && err == nil; class++ {
		err = tx.DeadFiles(DeadFile{Class: class}, func(d DeadFile) (bool, error) {
			since = min(cmp.Or(since, d.Since), d.Since)
			return false, nil
		})
	}
	return since, err
}

// NewBatches is what one entry has put into a file.
type NewBatches struct {
	Places []Place
	Bytes  int64
	// DeadSince is since when one of them has held deleted records; 0 if none does.
	DeadSince int64
}

// Add notes bytes that end at an offset of a log.
func (n *NewBatches) Add(log LogKey, lastOffset, bytes int64) {
	n.Places = append(n.Places, Place{log, lastOffset})
	n.Bytes = n.Bytes + bytes
}

// TrackFile gives a file that CreateFile has just written its Usage.
func (tx *WriteTx) TrackFile(f *File, n *NewBatches) error {
	if tx.meta.FeatureLevel < UsageLevel {
		return nil
	}
	u := Usage{Size: f.Size, unfilled: f.Size, createdAt: max(f.CommittedAt, 1), counted: true, deleting: f.BatchCount == 0}
	return tx.addBatches(f.ID, Usage{}, u, n)
}

// TrackMore is TrackFile after ExtendFile.
func (tx *WriteTx) TrackMore(fileID uint64, n *NewBatches) error {
	if tx.meta.FeatureLevel < UsageLevel || len(n.Places) == 0 {
		return nil
	}
	u, _, err := tx.usage.read(&tx.ReadTx, fileID)
	if err != nil {
		return err
	}
	return tx.addBatches(fileID, u, u, n)
}

func (tx *WriteTx) addBatches(id uint64, old, u Usage, n *NewBatches) error {
	if err := tx.addPlaces(id, &u, n.Places); err != nil {
		return err
	}
	u.Live = u.Live + n.Bytes
	u.unfilled = u.unfilled - n.Bytes
	if n.DeadSince != 0 {
		u.diedAt = min(cmp.Or(u.diedAt, n.DeadSince), n.DeadSince)
	}
	return tx.putUsage(id, &old, &u)
}

// NoteDeletedRecords says that a batch, which stays, begins with records that were deleted.
func (tx *WriteTx) NoteDeletedRecords(b *Batch, nowMs int64) error {
	return tx.noteDead(b.FileID, 0, false, nowMs)
}

// noteDead takes bytes from a file; last says that no batch is left in it.
func (tx *WriteTx) noteDead(id uint64, bytes int64, last bool, nowMs int64) error {
	if tx.meta.FeatureLevel < UsageLevel {
		return nil
	}
	old, ok, err := tx.usage.read(&tx.ReadTx, id)
	if err != nil || !ok {
		return err
	}
	u := old
	u.Live = u.Live - bytes
	u.diedAt = cmp.Or(u.diedAt, max(nowMs, 1))
	u.deleting = last
	if last {
		tx.dropPlaces(id, &u)
	}
	return tx.putUsage(id, &old, &u)
}

// forgetUsage removes that of a file without batches.
func (tx *WriteTx) forgetUsage(id uint64) error {
	old, ok, err := tx.usage.read(&tx.ReadTx, id)
	if err != nil || !ok {
		return err
	}
	if err := tx.putUsage(id, &old, &Usage{}); err != nil {
		return err
	}
	return tx.usage.remove(tx, id)
}

// putUsage keeps the totals and the index in step.
func (tx *WriteTx) putUsage(id uint64, old, u *Usage) error {
	before := old.indexed(id)
	now := u.indexed(id)
	if before != now {
		if before.ID != 0 {
			tx.deleteRaw(bucketDeadFiles, before.key())
		}
		if now.ID != 0 {
			tx.putRaw(bucketDeadFiles, now.key(), nil)
		}
	}
	s, err := tx.usageState.slot(&tx.ReadTx, struct{}{})
	if err != nil {
		return err
	}
	s.value.add(old, -1)
	s.value.add(u, 1)
	s.exists = true
	tx.usageState.touch(struct{}{}, s)
	return tx.usage.write(tx, id, *u)
}
