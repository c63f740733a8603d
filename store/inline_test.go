package store

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

var sampleContent = bytes.Repeat([]byte("records"), 150)

// sampleInline writes an inline file of two chunks, whose id it returns, and one without a batch.
func sampleInline(t testing.TB, tx *WriteTx) uint64 {
	k, id := LogKey{Topic: TopicID{0xef, 15: 6}}, tx.NextFileID()
	require.NoError(t, tx.PutTopic(k.Topic, Topic{Name: "small", Origin: OriginDiskless}))
	require.NoError(t, tx.CreateLog(k, NewLog(0, 0)))
	l, _, err := tx.Log(k)
	require.NoError(t, err)
	require.NoError(t, tx.AppendBatch(&l, Batch{FileID: id, ByteSize: int64(len(sampleContent)), Magic: 2}, 1))
	require.NoError(t, tx.PutLog(k, l))
	tx.CreateInlineFile(File{ID: id, ObjectKey: "inline/one", Reason: FileReasonProduce, BatchCount: 1}, Replay{}, sampleContent, []LogKey{k})
	tx.CreateInlineFile(File{ID: tx.NextFileID(), ObjectKey: "inline/none", Reason: FileReasonProduce, CommittedAt: 5}, Replay{}, sampleContent, nil)
	return id
}

func TestInlineBytesAreReadAcrossChunks(t *testing.T) {
	update(t, openTest(t), func(tx *WriteTx) {
		id, size := sampleInline(t, tx), int64(len(sampleContent))
		edges := []int64{0, 1, chunkBytes - 1, chunkBytes, chunkBytes + 1, size}
		for i, from := range edges {
			for _, to := range edges[i+1:] {
				got, err := tx.AppendInline(nil, &Batch{FileID: id, ByteOffset: from, ByteSize: to - from})
				require.NoError(t, err)
				require.Equal(t, sampleContent[from:to], got)
			}
		}
		_, err := tx.AppendInline(nil, &Batch{FileID: id, ByteSize: size + 1})
		require.ErrorIs(t, err, ErrCorrupt)
	})
}

func TestLargeFilesHaveLargeChunksFromTheirLevelOn(t *testing.T) {
	content := bytes.Repeat([]byte("0123456"), largeChunkBytes/3)
	update(t, openTest(t), func(tx *WriteTx) {
		before := tx.Meta().Digest
		var files []File
		for _, level := range []uint64{largeChunkLevel - 1, largeChunkLevel} {
			tx.SetFeatureLevel(level)
			files = append(files, File{ID: level, Size: int64(len(content))})
			tx.putInline(&files[len(files)-1], content, []LogKey{{}})
		}
		for i, expected := range []chunking{smallChunks, largeChunks} {
			cut, err := tx.chunkingOf(files[i].ID)
			require.NoError(t, err)
			require.Equal(t, expected, cut)
			got, err := tx.AppendInline(nil, &Batch{FileID: files[i].ID, ByteOffset: 5, ByteSize: files[i].Size - 5})
			require.NoError(t, err)
			require.Equal(t, content[5:], got)
			require.NoError(t, tx.dropInline(&files[i]))
		}
		require.Equal(t, before, tx.Meta().Digest, "no chunk is left")
	})
}

func TestCheckFindsLostInlineBytes(t *testing.T) {
	s, err := Open(t.TempDir()+"/state.db", Options{Sync: SyncNever})
	require.NoError(t, err)
	update(t, s, func(tx *WriteTx) {
		require.NoError(t, tx.delete(bucketInlineBytes, appendChunkKey(nil, sampleInline(t, tx), 1)))
	})
	require.NoError(t, s.Close())
	report, err := Check(s.Path())
	require.NoError(t, err)
	require.ErrorContains(t, report.Err(), "is outside its inline file")
}
