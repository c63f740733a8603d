package store

// indexWalk is how far IndexFiles has come. It first gives each batch of an unindexed file a place, and then counts each
// file by its places. Counting as it goes would have to know which of the batches that are removed meanwhile it has seen.
type indexWalk struct {
	next    Place // to look at
	located bool  // all logs are walked
	file    uint64
}

// IndexFiles goes on giving the files from before UsageLevel their Usage. It reads about so many rows, and at least
// those of one file.
func (tx *WriteTx) IndexFiles(rows int64) error {
	s, _, err := tx.usageState.read(&tx.ReadTx, struct{}{})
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
	if s, _, err = tx.usageState.read(&tx.ReadTx, struct{}{}); err != nil {
		return err
	}
	s.walk = walk
	return tx.usageState.write(tx, struct{}{}, s)
}

func (tx *WriteTx) locateBatches(w *indexWalk, rows int64) error {
	found := map[uint64][]Place{}
	from := w.next
	w.located = true
	err := tx.logs.scan(&tx.ReadTx, appendLogKey(nil, from.Log), 0, func(key []byte, l *Log) (bool, error) {
		if w.next.Log = decodeLogKey(key); w.next.Log != from.Log {
			w.next.Offset = 0
			rows = rows - 1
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
	for _, id := range sortedKeys(found) {
		if err := tx.locate(id, found[id]); err != nil {
			return err
		}
	}
	return nil
}

func (tx *WriteTx) locate(id uint64, places []Place) error {
	f, _, err := tx.File(id)
	if err != nil || f.State != FileUploaded {
		return err
	}
	if _, counted, err := tx.Usage(id); err != nil || counted {
		return err
	}
	return tx.TrackMore(id, &NewBatches{Places: places})
}

func (tx *WriteTx) countFiles(w *indexWalk, rows int64) error {
	var files []File
	err := tx.Files(w.file, func(f *File) bool {
		files = append(files, *f)
		rows = rows - 1 - f.BatchCount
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

// countFile cannot know when bytes died, and takes the earliest time at which they may have.
func (tx *WriteTx) countFile(f *File) error {
	old, counted, err := tx.Usage(f.ID)
	if err != nil || counted || f.State != FileUploaded {
		return err
	}
	u := Usage{Size: f.Size, createdAt: max(f.CommittedAt, 1), chunks: old.chunks, counted: true}
	err = tx.BatchesInFile(f.ID, func(_ LogKey, l *Log, b *Batch) error {
		if u.Live += b.ByteSize; b.BaseOffset < l.LogStartOffset {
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
