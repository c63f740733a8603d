package store

// indexWalk is the stored progress of IndexFiles, which has two phases. The first walks all logs and records a Place
// for each batch of an unindexed file. The second walks all files and computes each one's live bytes from its places. A
// single phase that counted as it went would have to know which of the batches removed meanwhile it had already
// counted.
type indexWalk struct {
	next    Place  // where the first phase continues
	located bool   // the first phase is complete
	file    uint64 // the last file that the second phase has counted
}

// IndexFiles does one bounded step of computing the Usage of files that were created below usageLevel. It reads about
// the given number of rows, but in the second phase at least all batches of one file.
func (tx *WriteTx) IndexFiles(rows int64) error {
	s, _, err := readRow(&tx.ReadTx, &tx.usageState, struct{}{})
	if err != nil {
		return err
	}
	walk := s.walk
	if walk.located {
		err = tx.countFiles(&walk, rows)
	} else {
		err = tx.locateBatches(&walk, rows)
	}
	if err != nil {
		return err
	}
	// The step has changed the totals in the same row, so the row is read again before the progress is stored.
	if s, _, err = readRow(&tx.ReadTx, &tx.usageState, struct{}{}); err != nil {
		return err
	}
	s.walk = walk
	return writeRow(tx, &tx.usageState, struct{}{}, s)
}

// locateBatches is a step of the first phase: it records the places of up to rows batches, starting at w.next.
func (tx *WriteTx) locateBatches(w *indexWalk, rows int64) error {
	found := map[uint64][]Place{}
	from := w.next
	w.located = true
	err := scanRows(&tx.ReadTx, &tx.logs, appendLogKey(nil, from.Log), 0, func(key []byte, l *Log) (bool, error) {
		w.next.Log = decodeLogKey(key)
		if w.next.Log != from.Log {
			w.next.Offset = 0
			rows-- // so that many empty logs cannot make the step unbounded
		}
		c := tx.Batches(l, w.next.Offset)
		for ; rows > 0 && c.Next(); rows-- {
			b := c.Batch()
			w.next.Offset = b.LastOffset + 1
			found[b.FileID] = append(found[b.FileID], Place{w.next.Log, b.LastOffset})
		}
		w.located = rows > 0
		return w.located, c.Err()
	})
	if err != nil {
		return err
	}
	// The files are sorted because map order would differ between replicas.
	for _, id := range sortedKeys(found) {
		if err := tx.addFoundPlaces(id, found[id]); err != nil {
			return err
		}
	}
	return nil
}

// addFoundPlaces records places for a file, unless it has no live object or is indexed already.
func (tx *WriteTx) addFoundPlaces(id uint64, places []Place) error {
	f, _, err := tx.File(id)
	if err != nil || f.State != FileUploaded {
		return err
	}
	if _, counted, err := tx.Usage(id); err != nil || counted {
		return err
	}
	return tx.TrackMore(id, &NewBatches{Places: places})
}

// countFiles is a step of the second phase: it counts the files after w.file until about rows rows are used up. After
// the last file it resets the walk.
func (tx *WriteTx) countFiles(w *indexWalk, rows int64) error {
	var files []File
	err := tx.Files(w.file, func(f *File) bool {
		files = append(files, *f)
		rows -= 1 + f.BatchCount
		return rows > 0
	})
	for i := 0; i < len(files) && err == nil; i++ {
		err = tx.countFile(&files[i])
		w.file = files[i].ID
	}
	if rows > 0 {
		*w = indexWalk{}
	}
	return err
}

// countFile computes the Usage of an unindexed file from its places. It cannot know when bytes became dead, so it
// assumes the earliest possible time, the file's commit.
func (tx *WriteTx) countFile(f *File) error {
	old, counted, err := tx.Usage(f.ID)
	if err != nil || counted || f.State != FileUploaded {
		return err
	}
	u := Usage{Size: f.Size, createdAt: max(f.CommittedAt, 1), chunks: old.chunks, counted: true}
	err = tx.BatchesInFile(f.ID, func(_ LogKey, l *Log, b *Batch) error {
		u.Live += b.ByteSize
		if b.BaseOffset < l.LogStartOffset {
			u.diedAt = u.createdAt
		}
		return nil
	})
	if err != nil {
		return err
	}
	u.unfilled = u.Size - u.Live
	return tx.putUsage(f.ID, &old, &u)
}
