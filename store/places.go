package store

import (
	"bytes"
	"encoding/binary"
)

// The places of a file lead to its batches. They are only added to, and go with the file's last batch, so that removing
// a batch costs nothing here: a place whose offset lies in another file by now, or in none, is passed over.
//
//	file_places  | file id 8 | chunk 8 | -> place ...
//	place        | partition * 2, plus 1 if the topic follows | topic id 16 | offset |
const (
	placesKeySize = 16
	// smallChunk is the size up to which a chunk is extended. IndexFiles finds a file's places one by one.
	smallChunk = 512
)

// Place is an offset that a batch covered when it came into a file.
type Place struct {
	Log    LogKey
	Offset int64
}

func placesKey(fileID uint64, chunk int64) []byte {
	return appendID(appendID(make([]byte, 0, placesKeySize), fileID), uint64(chunk))
}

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

// addPlaces changes u, which the caller puts.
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
		if len(last) < smallChunk {
			chunk = bytes.Clone(last)
			u.chunks = u.chunks - 1
		}
	}
	tx.putRaw(bucketFilePlaces, placesKey(id, u.chunks), appendPlaces(chunk, places))
	u.chunks++
	return nil
}

func (tx *WriteTx) dropPlaces(id uint64, u *Usage) {
	for ; u.chunks > 0; u.chunks-- {
		tx.deleteRaw(bucketFilePlaces, placesKey(id, u.chunks-1))
	}
}

// Places are those of all batches that a file has had, while it has any. Unindexed files lack some or all.
func (tx *ReadTx) Places(fileID uint64) (places []Place, err error) {
	err = tx.scanPrefix(bucketFilePlaces, appendID(nil, fileID), func(key, payload []byte) (_ bool, err error) {
		places, err = readPlaces(places, key, payload)
		return true, err
	})
	return places, err
}

// BatchAt is the batch of a log that covers an offset.
func (tx *ReadTx) BatchAt(l *Log, offset int64) (Batch, bool, error) {
	c := tx.Batches(l, offset)
	if !c.Next() || c.Batch().BaseOffset > offset {
		return Batch{}, false, c.Err()
	}
	return *c.Batch(), true, nil
}

// BatchesInFile calls fn for each batch that the places of a file lead to, those of deleted logs too.
func (tx *ReadTx) BatchesInFile(fileID uint64, fn func(LogKey, *Log, *Batch) error) error {
	places, err := tx.Places(fileID)
	if err != nil {
		return err
	}
	seen := map[uint64]bool{} // a batch that grew has several places
	for _, p := range places {
		l, _, err := tx.Log(p.Log) // one that was purged has no batches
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
