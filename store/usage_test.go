package store

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// sampleUsage indexes all files, and has one hold deleted records.
func sampleUsage(t testing.TB, tx *WriteTx, k LogKey) {
	level := tx.meta.FeatureLevel
	tx.meta.FeatureLevel = usageLevel
	for left := int64(1); left > 0; {
		require.NoError(t, tx.IndexFiles(100))
		bytes, err := tx.ObjectBytes()
		require.NoError(t, err)
		left = bytes.Unindexed
	}
	l, _, err := tx.Log(k)
	require.NoError(t, err)
	if c := tx.Batches(&l, 0); c.Next() {
		require.NoError(t, tx.NoteDeletedRecords(c.Batch(), 5))
	}
	tx.meta.FeatureLevel = level
}

func TestCheckRecountsUsage(t *testing.T) {
	whole, _ := variedState(t, 20)
	for says, damage := range map[string]func(tx *WriteTx, id uint64){
		"its places lead to 0": func(tx *WriteTx, id uint64) { tx.deleteRaw(bucketFilePlaces, placesKey(id, 0)) },
		"bytes of objects":     func(tx *WriteTx, _ uint64) { tx.deleteRaw(bucketFileUsage, metaKey) },
		"bucket dead_files":    func(tx *WriteTx, id uint64) { tx.putRaw(bucketDeadFiles, DeadFile{Sparse, 77, id}.key(), nil) },
	} {
		path := filepath.Join(t.TempDir(), "state.db")
		copyFile(t, whole, path)
		s, err := Open(path, Options{Sync: SyncNever})
		require.NoError(t, err)
		update(t, s, func(tx *WriteTx) { damage(tx, 20) })
		require.NoError(t, s.Close())
		report, err := Check(path)
		require.NoError(t, err)
		require.ErrorContains(t, report.Err(), says)
	}
}
