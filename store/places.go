package store

import (
	"bytes"
	"encoding/binary"
)

// The table file_places is the reverse index from a file to its batches. A row holds a chunk of the file's places.
// Places are only ever added, and are all removed with the file's last batch, so removing any other batch costs nothing
// here. In return, a reader must skip a place whose offset is now in another file, or in none.
//
//	file_places  | file id 8 | chunk 8 | -> place ...
//	place        | partition * 2, plus 1 if the topic follows | topic id 16 | offset |
const (
	placesKeySize = 16
	// placesChunkBytes is the size below which the last chunk is extended instead of starting a new one. It matters
	// because IndexFiles may find a file's places one at a time.
	placesChunkBytes = 512
)

// Place locates a batch by its log and an offset that it covered when it was written to a file.
type Place struct {
	Log    LogKey
	Offset int64
}

// placesKey returns a key of the table file_places.
func placesKey(fileID uint64, chunk int64) []byte {
	return appendID(appendID(make([]byte, 0, placesKeySize), fileID), uint64(chunk))
}

// appendPlaces encodes places. The topic id is omitted where it equals that of the previous place.
func appendPlaces(b []byte, places []Place) []byte {
	for i := range places {
		p := &places[i]
		if i > 0 && p.Log.Topic == places[i-1].Log.Topic {
			b = binary.AppendUvarint(b, uint64(p.Log.Partition)<<1)
		} else {
			b = append(binary.AppendUvarint(b, uint64(p.Log.Partition)<<1|1), p.Log.Topic[:]...)
		}
		b = binary.AppendUvarint(b, uint64(p.Offset))
	}
	return b
}

// readPlaces decodes a chunk, and appends its places to places.
func readPlaces(places []Place, key, payload []byte) ([]Place, error) {
	var p Place
	r := rowReader{buf: payload}
	for len(r.buf) > 0 {
		head := r.uint()
		if head&1 == 1 {
			copy(p.Log.Topic[:], r.bytes(topicKeySize))
		}
		p.Log.Partition = int32(head >> 1)
		p.Offset = int64(r.uint())
		places = append(places, p)
	}
	return places, r.done(bucketFilePlaces, key)
}

// addPlaces stores further places of file id. It updates u.chunks; the caller must write u with putUsage.
func (tx *WriteTx) addPlaces(id uint64, u *Usage, places []Place) error {
	if len(places) == 0 {
		return nil
	}
	chunk := tx.arena.Buf(topicKeySize + 8*len(places))
	if u.chunks > 0 {
		last, _, err := tx.get(bucketFilePlaces, placesKey(id, u.chunks-1))
		if err != nil {
			return err
		}
		if len(last) < placesChunkBytes {
			chunk = bytes.Clone(last)
			u.chunks--
		}
	}
	tx.putRaw(bucketFilePlaces, placesKey(id, u.chunks), appendPlaces(chunk, places))
	u.chunks++
	return nil
}

// dropPlaces removes all places of file id. It updates u.chunks; the caller must write u with putUsage.
func (tx *WriteTx) dropPlaces(id uint64, u *Usage) {
	for ; u.chunks > 0; u.chunks-- {
		tx.deleteRaw(bucketFilePlaces, placesKey(id, u.chunks-1))
	}
}

// Places returns the places of all batches that a file has ever had, as long as it still has one. For a file that
// IndexFiles has not finished, some or all are missing.
func (tx *ReadTx) Places(fileID uint64) (places []Place, err error) {
	err = tx.scanPrefix(bucketFilePlaces, appendID(nil, fileID), func(key, payload []byte) (_ bool, err error) {
		places, err = readPlaces(places, key, payload)
		return true, err
	})
	return places, err
}

// BatchAt returns the batch of a log that covers an offset, and whether there is one.
func (tx *ReadTx) BatchAt(l *Log, offset int64) (Batch, bool, error) {
	c := tx.Batches(l, offset)
	if !c.Next() || c.Batch().BaseOffset > offset {
		return Batch{}, false, c.Err()
	}
	return *c.Batch(), true, nil
}

// BatchesInFile calls fn once for each batch that is still in a file, including those of soft-deleted logs. It finds
// them through the file's places.
func (tx *ReadTx) BatchesInFile(fileID uint64, fn func(LogKey, *Log, *Batch) error) error {
	places, err := tx.Places(fileID)
	if err != nil {
		return err
	}
	seen := map[uint64]bool{} // a batch that grew has several places
	for _, p := range places {
		l, _, err := tx.Log(p.Log) // a purged log reads as the zero Log, which has no batches
		if err != nil {
			return err
		}
		b, ok, err := tx.BatchAt(&l, p.Offset)
		if ok && b.FileID == fileID && !seen[b.ID] {
			seen[b.ID] = true
			err = fn(p.Log, &l, &b)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
