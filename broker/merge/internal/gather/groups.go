package gather

import (
	"cmp"
	"maps"
	"slices"

	"github.com/cpnode/cpnode/broker/merge/internal/rewrite"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// logGroup is the partitions of one gathered object, in order.
type logGroup struct {
	logs  []store.LogKey
	bytes int64 // about
}

// groupByLifetime groups the logs by class of lifetime. size is their inline bytes in the files between after and upTo. A
// busy gatherer writes several objects a second, so there a class with less than an eighth of the bytes joins the largest:
// merging or reclaiming later separates it with a GET, which costs a twelfth of a PUT.
func groupByLifetime(tx *store.ReadTx, after, upTo map[store.LogKey]uint64, size int64) ([]logGroup, error) {
	classes, err := classify(tx, slices.SortedFunc(maps.Keys(upTo), store.LogKey.Compare))
	if err != nil {
		return nil, err
	}
	var groups []logGroup
	for _, class := range slices.Sorted(maps.Keys(classes)) {
		group := logGroup{classes[class], size}
		if len(classes) > 1 {
			if group.bytes, err = inlineBytes(tx, group.logs, after, upTo); err != nil {
				return nil, err
			}
		}
		groups = append(groups, group)
	}
	slices.SortStableFunc(groups, func(a, b logGroup) int { return cmp.Compare(b.bytes, a.bytes) })
	for n := len(groups) - 1; n > 0 && size >= rewrite.RowBytes && groups[n].bytes < size/8; n-- {
		logs := slices.SortedFunc(slices.Values(slices.Concat(groups[0].logs, groups[n].logs)), store.LogKey.Compare)
		groups[0] = logGroup{logs, groups[0].bytes + groups[n].bytes}
		groups = groups[:n]
	}
	return groups, nil
}

// classify returns the logs of each class of lifetime. logs must be sorted.
func classify(tx *store.ReadTx, logs []store.LogKey) (map[rewrite.LifeClass][]store.LogKey, error) {
	classes := map[rewrite.LifeClass][]store.LogKey{}
	var retention ops.Retention
	for i, k := range logs {
		if i == 0 || k.Topic != logs[i-1].Topic {
			t, _, err := tx.Topic(k.Topic)
			if err != nil {
				return nil, err
			}
			retention = ops.RetentionOf(&t)
		}
		l, _, err := tx.Log(k)
		if err != nil {
			return nil, err
		}
		class := rewrite.ClassOf(retention.Lifetime(&l, tx.Meta().LastClockMs))
		classes[class] = append(classes[class], k)
	}
	return classes, nil
}

func inlineBytes(tx *store.ReadTx, logs []store.LogKey, after, upTo map[store.LogKey]uint64) (bytes int64, err error) {
	for _, k := range logs {
		l, _, err := tx.Log(k)
		if err != nil {
			return 0, err
		}
		c := tx.LevelBatches(&l, 0)
		for read := 0; read < maxFilesPerObject && c.Next() && c.Batch().FileID <= upTo[k]; read++ {
			if c.Batch().FileID <= after[k] {
				continue
			}
			inline, err := tx.IsInline(c.Batch())
			if err != nil {
				return 0, err
			}
			if inline {
				bytes += c.Batch().ByteSize
			}
		}
		if c.Err() != nil {
			return 0, c.Err()
		}
	}
	return bytes, nil
}
