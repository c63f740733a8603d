package datadir

import (
	"fmt"
	"math"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/store"
)

// One inline file holds the gaps of many logs. These limits are near the size of a broker's largest inline commit.
const (
	logsPerGapFile  = 1000
	bytesPerGapFile = 1 << 20
)

// gapFile is an inline file with the empty record batches of several gaps, while the gaps' rows are being appended.
type gapFile struct {
	id      uint64
	content []byte
	logs    []store.LogKey
}

// appendGaps appends an offset gap to the logs from the key from on, until one inline file is full. It returns the key at which to
// continue, or nil after the last log. The logs must have begun the new leader epoch.
func (z *gapSizer) appendGaps(tx *store.WriteTx, from store.LogKey) (next *store.LogKey, _ error) {
	var keys []store.LogKey
	err := tx.Logs(from, func(key store.LogKey, _ *store.Log) (bool, error) {
		keys = append(keys, key)
		return len(keys) <= logsPerGapFile, nil
	})
	var file gapFile
	for i := 0; i < len(keys) && err == nil; i++ {
		if i == logsPerGapFile || len(file.content) >= bytesPerGapFile {
			next = &keys[i]
			break
		}
		err = z.appendGap(tx, keys[i], &file)
	}
	if err != nil || len(file.logs) == 0 {
		return next, err
	}
	// The key names no object. It has the format of a broker's keys, by which merging and compaction recognize Kafka record batches.
	key := fmt.Sprintf("%x/%013d-%016x/%010d", tx.Meta().ClusterID, z.nowMs, file.id, 0)
	row := store.File{
		ID: file.id, ObjectKey: key, Format: 1, Reason: store.FileReasonProduce, UploaderBrokerID: -1, CommittedAt: z.nowMs,
		BatchCount: int64(len(file.logs)),
	}
	tx.CreateInlineFile(row, store.Replay{ClockMs: z.nowMs}, file.content, file.logs)
	return next, nil
}

// appendGap appends the gap of one log, if the log needs one, and adds the gap's bytes to file.
func (z *gapSizer) appendGap(tx *store.WriteTx, key store.LogKey, file *gapFile) error {
	l, _, err := tx.Log(key)
	if err != nil {
		return err
	}
	topic, _, err := tx.Topic(key.Topic)
	if err != nil || !assignsOffsets(&topic) {
		return err
	}
	offsets := z.sizeOf(key, &l, &topic)
	if l.HighWatermark >= math.MaxInt64-offsets { // the log has exhausted its offsets
		return nil
	}
	if file.id == 0 {
		file.id = tx.NextFileID()
	}
	start := len(file.content)
	file.content = recordbatch.AppendGap(file.content, offsets)
	file.logs = append(file.logs, key)
	// The row has no record timestamp, so retention counts from the restore. If retention removed the gap of an empty log immediately, the
	// offset that a job has stored would be out of range.
	row := store.Batch{
		FileID: file.id, ByteOffset: int64(start), ByteSize: int64(len(file.content) - start), Magic: 2,
		LogAppendTimestamp: z.nowMs, BatchMaxTimestamp: recordbatch.NoTimestamp,
	}
	z.restoredEnds[key] = l.HighWatermark
	if err := tx.AppendOffsetGap(&l, row, offsets); err != nil {
		return err
	}
	if err := moveTable(tx, key, store.OffsetGap{From: z.restoredEnds[key], To: l.HighWatermark}); err != nil {
		return err
	}
	return tx.PutLog(key, l)
}

// assignsOffsets reports whether the cluster can append new records to a topic, now or after an undelete. Until a migration's copy is
// sealed, the source assigns the offsets, and the copy must keep them.
func assignsOffsets(t *store.Topic) bool {
	isPurged := t.Deleted && !t.InTrash()
	return !isPurged && (t.Migration == nil || t.Migration.Sealed())
}
