package store

// A row of files describes one object, or one set of inline records (see FileState). A replay lets the commit that created
// the file be retried.
//
//	files          | file id 8 |                            -> File
//	file_keys      | object key ... |                       -> file id
//	deleting_files | marked_for_deletion_at 8 | file id 8 | -> nothing
//	replays        | file id 8 |                            -> Replay
//
// Invariants:
//   - File.BatchCount equals the number of batches that refer to the file. If it were too low, a live object would be
//     deleted; if it were too high, the object would never be deleted.
//   - A file is in deleting_files exactly while its state is FileDeleting.
//   - Every file but a marker file has a row in file_keys, so an object key belongs to at most one file.
//   - A replay never outlives its file, but may expire before it.

// File returns the file with the given id, and whether it exists.
func (tx *ReadTx) File(id uint64) (File, bool, error) { return readRow(tx, &tx.files, id) }

// FileByKey returns the file with the given object key, and whether it exists.
func (tx *ReadTx) FileByKey(objectKey string) (File, bool, error) {
	key := []byte(objectKey)
	payload, ok, err := tx.get(bucketFileKeys, key)
	if err != nil || !ok {
		return File{}, false, err
	}
	if len(payload) != fileKeySize {
		return File{}, false, corrupt(bucketFileKeys, key, "not a file id")
	}
	f, err := readReferencedRow(tx, &tx.files, decodeID(payload), bucketFileKeys, key, "file is missing")
	return f, err == nil, err
}

// ObjectKey returns the object key of a file that a batch refers to. A missing file is corruption.
func (tx *ReadTx) ObjectKey(fileID uint64) (string, error) {
	key := appendID(tx.key[:0], fileID)
	// A write transaction must look at its staged rows. A reader decodes only the key, which is the row's first field.
	if tx.write != nil {
		f, err := readReferencedRow(tx, &tx.files, fileID, bucketFiles, key, "file of a batch is missing")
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

// FileOf returns the file that a batch refers to. A missing file is corruption.
func (tx *ReadTx) FileOf(b *Batch) (File, error) {
	var room [fileKeySize]byte
	return readReferencedRow(tx, &tx.files, b.FileID, bucketFiles, appendID(room[:0], b.FileID), "file of a batch is missing")
}

// Files calls fn for each file with an id above after, in order of id, until fn returns false.
func (tx *ReadTx) Files(after uint64, fn func(*File) bool) error {
	return scanRows(tx, &tx.files, appendID(nil, after+1), 0, func(_ []byte, f *File) (bool, error) { return fn(f), nil })
}

// NextFileID allocates a file id. Ids are never reused.
func (tx *WriteTx) NextFileID() uint64 {
	tx.meta.LastFileID++
	return tx.meta.LastFileID
}

// CreateFile writes a new file and its replay. f.ID must come from NextFileID, and f.BatchCount must be the number of
// batches that the caller appends for it. A file without batches is marked for deletion at once.
func (tx *WriteTx) CreateFile(f File, p Replay) error {
	f.State = FileUploaded
	tx.meta.Totals.FilesUploaded++
	if f.BatchCount == 0 {
		if err := tx.markForDeletion(&f, f.CommittedAt); err != nil {
			return err
		}
	}
	tx.putFile(&f, &p)
	return nil
}

// putFile writes a new file's row, its replay and its row in file_keys.
func (tx *WriteTx) putFile(f *File, p *Replay) {
	tx.meta.Totals.Replays++
	id := tx.putFileRow(f)
	tx.putNew(bucketReplays, id, appendReplay(tx.arena.Buf(160), p))
	tx.putRaw(bucketFileKeys, []byte(f.ObjectKey), id)
}

// putFileRow writes the row of a new file, and returns its key.
func (tx *WriteTx) putFileRow(f *File) []byte {
	tx.changes++
	// The row bypasses the cache, which may remember from an earlier lookup that it does not exist.
	delete(tx.files.slots, f.ID)
	delete(tx.files.older, f.ID)
	id := appendID(tx.arena.Buf(fileKeySize), f.ID)
	tx.putNew(bucketFiles, id, appendFile(tx.arena.Buf(128), f))
	return id
}

// ExtendFile adds batches to a file's reference count, and replaces its replay, which must exist. Unless batches is 0,
// the file must be in the state FileUploaded: a file that is marked for deletion never gets batches again.
func (tx *WriteTx) ExtendFile(id uint64, batches int64, p Replay) error {
	f, ok, err := tx.File(id)
	if err != nil {
		return err
	}
	if !ok || (f.State != FileUploaded && batches > 0) {
		return corrupt(bucketFiles, appendID(nil, id), "file to extend is missing or has no batch")
	}
	f.BatchCount += batches
	if err := writeRow(tx, &tx.files, id, f); err != nil {
		return err
	}
	return tx.put(bucketReplays, appendID(tx.arena.Buf(fileKeySize), id), appendReplay(tx.arena.Buf(160), &p))
}

// releaseFile decrements the reference count of a removed batch's file. If that was the file's last batch, it marks the
// object for deletion and returns true, or, for an inline file, drops the content and returns false.
func (tx *WriteTx) releaseFile(b *Batch, nowMs int64) (marked bool, err error) {
	id := b.FileID
	s, err := loadSlot(&tx.ReadTx, &tx.files, id)
	if err != nil {
		return false, err
	}
	if !s.exists || s.value.BatchCount <= 0 {
		return false, corrupt(bucketFiles, appendID(nil, id), "file of a batch is missing or has a batch count of 0")
	}
	if s.value.State == FileUploaded {
		if err := tx.recordDeadBytes(id, b.ByteSize, s.value.BatchCount == 1, nowMs); err != nil {
			return false, err
		}
	}
	markDirty(tx.files.staged, id, s)
	s.value.BatchCount--
	if s.value.BatchCount > 0 {
		return false, nil
	}
	switch {
	case s.value.State != FileInline:
		return true, tx.markForDeletion(&s.value, nowMs)
	case s.value.Reason == FileReasonMarker: // it has no replay for which to keep the row
		s.exists = false
	default:
		tx.markGathered(&s.value, nowMs)
	}
	return false, tx.dropInline(&s.value)
}

// markForDeletion moves an uploaded file to the state FileDeleting, and queues it for the file cleaner. The caller
// writes the row.
func (tx *WriteTx) markForDeletion(f *File, nowMs int64) error {
	lineage, err := tx.Lineage()
	if err != nil {
		return err
	}
	// A restore from the archive to an earlier index needs this object. The index lets the file be kept until the archive's floor,
	// the oldest index that can be restored, has passed it.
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

// DeletingFiles calls fn for each file that was marked for deletion before beforeMs, in order of that time and then of
// id, until fn returns false.
func (tx *ReadTx) DeletingFiles(beforeMs int64, fn func(*File) bool) error {
	return tx.markedFiles(bucketDeletingFiles, beforeMs, fn)
}

// markedFiles implements DeletingFiles and GatheredFiles, whose indexes have the same layout.
func (tx *ReadTx) markedFiles(index bucket, beforeMs int64, fn func(*File) bool) error {
	return tx.scan(index, nil, func(k, _ []byte) (bool, error) {
		if due := decodeTime(k) < beforeMs; !due {
			return false, nil
		}
		f, err := readReferencedRow(tx, &tx.files, decodeID(k[8:]), index, k, "file is missing")
		return err == nil && fn(&f), err
	})
}

// ForgetFile removes a file in the state FileDeleting or FileGathered, with its index rows, usage and replay.
func (tx *WriteTx) ForgetFile(f *File) error {
	if err := removeRow(tx, &tx.files, f.ID); err != nil {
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
		if err := tx.dropUsage(f.ID); err != nil {
			return err
		}
	}
	_, ok, err := tx.Replay(f.ID)
	if err != nil || !ok {
		return err
	}
	return tx.DropReplay(f.ID)
}

// Replay returns the replay of the commit that created a file, and whether it is still stored.
func (tx *ReadTx) Replay(fileID uint64) (Replay, bool, error) {
	return getRow(tx, bucketReplays, appendID(tx.key[:0], fileID), decodeReplay)
}

// ReplaysFrom calls fn with the file id and time of each replay from the given file id on, oldest first, until fn returns false.
// fn must not drop replays.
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
