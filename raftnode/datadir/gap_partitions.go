package datadir

import (
	"maps"
	"slices"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// addLaterPartitions creates the partitions that an earlier cluster added to a topic after the restored state, so that each gets an offset
// gap. Otherwise the operator would add them again, and they would start at offset 0.
func (k *KnownEnds) addLaterPartitions(s *store.Store) error {
	for keys := range slices.Chunk(k.sortedKeys(), rowsPerStep) {
		if err := s.Update(func(tx *store.WriteTx) error { return addMissingLogs(tx, keys) }); err != nil {
			return err
		}
	}
	return nil
}

// addMissingLogs creates an empty log for each key that has none, if the key's topic can get partitions.
func addMissingLogs(tx *store.WriteTx, keys []store.LogKey) error {
	for _, key := range keys {
		topic, hasTopic, err := tx.Topic(key.Topic)
		if err != nil {
			return err
		}
		_, hasLog, err := tx.Log(key)
		if err == nil && hasTopic && !hasLog && canAddPartitions(&topic) {
			err = ops.CreateEmptyLog(tx, key, &topic)
		}
		if err != nil {
			return err
		}
	}
	return tx.AmendLastEntry()
}

// canAddPartitions reports whether a restore may add partitions to a topic. The partitions of a classic topic belong to brokers with local
// logs.
func canAddPartitions(t *store.Topic) bool {
	return !t.Deleted && t.Origin != store.OriginClassic && assignsOffsets(t)
}

// sortedKeys returns the partitions that have a known end offset.
func (k *KnownEnds) sortedKeys() []store.LogKey {
	return slices.SortedFunc(maps.Keys(k.logs), store.LogKey.Compare)
}
