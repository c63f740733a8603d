package store

// File is the row of a file id.
func (tx *ReadTx) File(id uint64) (File, bool, error) { return tx.files.read(tx, id) }

// FileByKey is the file of an object key.
func (tx *ReadTx) FileByKey(objectKey string) (File, bool, error) {
	key := []byte(objectKey)
	payload, ok, err := tx.get(bucketFileKeys, key)
	if err != nil || !ok {
		return File{}, false, err
	}
	if len(payload) != fileKeySize {
		return File{}, false, corrupt(bucketFileKeys, key, "not a file id")
	}
	f, err := tx.files.referred(tx, decodeID(payload), bucketFileKeys, key, "file is missing")
	return f, err == nil, err
}

// ObjectKey is the object key of a file that a batch refers to.
func (tx *ReadTx) ObjectKey(fileID uint64) (string, error) {
	key := appendID(tx.key[:0], fileID)
	if tx.write != nil {
		f, err := tx.files.referred(tx, fileID, bucketFiles, key, "file of a batch is missing")
		return f.ObjectKey, err
	}
	payload, ok, err := tx.get(bucketFiles, key)
	if err != nil {
		return "", err
	}
	if !ok {
		return "", corrupt(bucketFiles, key, "file of a batch is missing")
	}
	r := rowReader{buf: payload}
	objectKey := r.string()
	if r.bad {
		return "", corrupt(bucketFiles, key, "row does not decode")
	}
	return objectKey, nil
}

// FileOf is the file that a batch refers to.
func (tx *ReadTx) FileOf(b *Batch) (File, error) {
	var room [fileKeySize]byte
	return tx.files.referred(tx, b.FileID, bucketFiles, appendID(room[:0], b.FileID), "file of a batch is missing")
}

// Files calls fn for each file with an id above after, in order of id, until it
// returns false.
func (tx *ReadTx) Files(after uint64, fn func(*File) bool) error {
	return tx.files.scan(tx, appendID(nil, after+1), 0, func(_ []byte, f *File) (bool, error) { return fn(f), nil })
}

// NextFileID takes the next file id.
func (tx *WriteTx) NextFileID() uint64 {
	tx.meta.LastFileID++
	return tx.meta.LastFileID
}

// CreateFile writes a new file, with its replay, under an id from NextFileID.
// One without batches is marked for deletion at its commit.
func (tx *WriteTx) CreateFile(f File, p Replay) error {
	f.State = FileUploaded
	tx.meta.Totals.FilesUploaded++
	if f.BatchCount == 0 {
		if err := tx.markFile(&f, f.CommittedAt); err != nil {
			return err
		}
	}
	tx.putFile(&f, &p)
	return nil
}

func (tx *WriteTx) putFile(f *File, p *Replay) {
	tx.meta.Totals.Replays++
	id := tx.putFileRow(f)
	tx.putNew(bucketReplays, id, appendReplay(tx.arena.Buf(160), p))
	tx.putRaw(bucketFileKeys, []byte(f.ObjectKey), id)
}

// putFileRow writes the row of a new file, and returns its key.
func (tx *WriteTx) putFileRow(f *File) []byte {
	tx.changes++
	delete(tx.files.slots, f.ID) // it may have been looked for
	delete(tx.files.older, f.ID)
	id := appendID(tx.arena.Buf(fileKeySize), f.ID)
	tx.putNew(bucketFiles, id, appendFile(tx.arena.Buf(128), f))
	return id
}

// ExtendFile adds batches to a file that has some, or none to any, and replaces its replay, which must exist.
func (tx *WriteTx) ExtendFile(id uint64, batches int64, p Replay) error {
	f, ok, err := tx.File(id)
	if err != nil {
		return err
	}
	if !ok || (f.State != FileUploaded && batches > 0) {
		return corrupt(bucketFiles, appendID(nil, id), "file to extend is missing or has no batch")
	}
	f.BatchCount += batches
	if err := tx.files.write(tx, id, f); err != nil {
		return err
	}
	return tx.put(bucketReplays, appendID(tx.arena.Buf(fileKeySize), id), appendReplay(tx.arena.Buf(160), &p))
}

// releaseFile takes one batch from a file and says whether its object may be deleted now.
func (tx *WriteTx) releaseFile(b *Batch, nowMs int64) (marked bool, err error) {
	id := b.FileID
	s, err := tx.files.slot(&tx.ReadTx, id)
	if err != nil {
		return false, err
	}
	if !s.exists || s.value.BatchCount <= 0 {
		return false, corrupt(bucketFiles, appendID(nil, id), "file of a batch is missing or has a batch count of 0")
	}
	if s.value.State == FileUploaded {
		if err := tx.noteDead(id, b.ByteSize, s.value.BatchCount == 1, nowMs); err != nil {
			return false, err
		}
	}
	tx.files.touch(id, s)
	if s.value.BatchCount--; s.value.BatchCount > 0 {
		return false, nil
	}
	switch {
	case s.value.State != FileInline:
		return true, tx.markFile(&s.value, nowMs)
	case s.value.Reason == FileReasonMarker:
		s.exists = false
	default:
		tx.markGathered(&s.value, nowMs)
	}
	return false, tx.dropInline(&s.value)
}

func (tx *WriteTx) markFile(f *File, nowMs int64) error {
	lineage, err := tx.Lineage()
	if err != nil {
		return err
	}
	if lineage.Archive == ArchiveOwned {
		f.MarkedAtIndex = tx.EntryIndex()
	}
	f.State = FileDeleting
	f.MarkedForDeletionAt = nowMs
	tx.meta.Totals.FilesUploaded--
	tx.meta.Totals.FilesDeleting++
	tx.putRaw(bucketDeletingFiles, appendDeletingKey(tx.arena.Buf(deletingKeySize), nowMs, f.ID), nil)
	return nil
}

// DeletingFiles calls fn for each file marked for deletion before ms, oldest
// mark first, then by file id, until it returns false.
func (tx *ReadTx) DeletingFiles(beforeMs int64, fn func(*File) bool) error {
	return tx.markedFiles(bucketDeletingFiles, beforeMs, fn)
}

func (tx *ReadTx) markedFiles(index bucket, beforeMs int64, fn func(*File) bool) error {
	return tx.scan(index, nil, func(k, _ []byte) (bool, error) {
		if due := decodeTime(k) < beforeMs; !due {
			return false, nil
		}
		f, err := tx.files.referred(tx, decodeID(k[8:]), index, k, "file is missing")
		return err == nil && fn(&f), err
	})
}

// ForgetFile removes a file in state deleting or gathered, and its replay.
func (tx *WriteTx) ForgetFile(f *File) error {
	if err := tx.files.remove(tx, f.ID); err != nil {
		return err
	}
	if err := tx.delete(bucketFileKeys, []byte(f.ObjectKey)); err != nil {
		return err
	}
	index := bucketDeletingFiles
	total := &tx.meta.Totals.FilesDeleting
	if f.State == FileGathered {
		index = bucketGatheredFiles
		total = &tx.meta.Totals.FilesGathered
	}
	if err := tx.delete(index, appendDeletingKey(tx.arena.Buf(deletingKeySize), f.MarkedForDeletionAt, f.ID)); err != nil {
		return err
	}
	*total--
	if f.State == FileDeleting {
		if err := tx.forgetUsage(f.ID); err != nil {
			return err
		}
	}
	_, ok, err := tx.Replay(f.ID)
	if err != nil || !ok {
		return err
	}
	return tx.DropReplay(f.ID)
}

// Replay is what was kept of the commit that made a file.
func (tx *ReadTx) Replay(fileID uint64) (Replay, bool, error) {
	return getRow(tx, bucketReplays, appendID(tx.key[:0], fileID), decodeReplay)
}

// Replays calls fn with the file id and time of each replay, oldest first, until
// it returns false. fn must not drop any.
func (tx *ReadTx) Replays(fn func(fileID uint64, clockMs int64) bool) error {
	return tx.ReplaysFrom(0, fn)
}

// ReplaysFrom is Replays of the files from an id on.
func (tx *ReadTx) ReplaysFrom(from uint64, fn func(fileID uint64, clockMs int64) bool) error {
	return tx.scan(bucketReplays, appendID(nil, from), func(key, payload []byte) (bool, error) {
		p, err := decodeReplay(key, payload)
		return err == nil && fn(decodeID(key), p.ClockMs), err
	})
}

// DropReplay removes the replay of a file, which must exist.
func (tx *WriteTx) DropReplay(fileID uint64) error {
	tx.changes++
	tx.meta.Totals.Replays--
	return tx.delete(bucketReplays, appendID(tx.arena.Buf(fileKeySize), fileID))
}
