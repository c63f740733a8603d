package ops

import (
	"maps"

	"github.com/cpnode/cpnode/store"
)

// From feature level 13 on, a topic remembers each erasure of its tables until the topic has deleted all records that the erasure
// covers. Brokers omit the matching records when they convert those offsets, for example for a table that replaces a dropped table.

const (
	// maxRememberedBytes bounds the erasures of one topic. It holds about 250,000 digests.
	maxRememberedBytes = 4 << 20
	// erasuresPerEntry bounds the erasures that one entry of forget-erasures removes.
	erasuresPerEntry = 500
)

// rememberErasure adds a table's pending erasure with the index i to the erasures of the table's topic.
func rememberErasure(tx *store.WriteTx, id store.TableID, t *store.Table, i int) error {
	return remember(tx, t.TopicID, pendingErasure(id, t, i))
}

func pendingErasure(id store.TableID, t *store.Table, i int) *store.TopicErasure {
	return &store.TopicErasure{TableErasure: t.Erasures[i], TableID: id, Number: t.Erased + 1 + int64(i), Config: t.Config}
}

// displacesNeededDigests reports whether remembering a table's newest erasure would fold an erasure whose records the table has not read.
// A floor applies only to a new table, so this table would convert the erased records.
func displacesNeededDigests(tx *store.ReadTx, id store.TableID, t *store.Table) (bool, error) {
	_, earlier, size, err := erasuresOfTopic(tx, t.TopicID)
	if err != nil {
		return false, err
	}
	size += pendingErasure(id, t, len(t.Erasures)-1).Size()
	for partition, end := range floorOf(earlier[:erasuresToFold(earlier, size)]).Ends {
		offset, err := tx.TableOffset(id, int32(partition))
		if err != nil {
			return false, err
		}
		l, exists, err := readableLog(tx, store.LogKey{Topic: t.TopicID, Partition: int32(partition)}, true)
		if err != nil || (exists && max(offset.Next, l.LogStartOffset) < end) {
			return true, err
		}
	}
	return false, nil
}

// erasuresOfTopic returns the erasures of a topic, oldest first, and their total size.
func erasuresOfTopic(tx *store.ReadTx, topic store.TopicID) (keys []store.ErasureKey, all []*store.TopicErasure, size int, _ error) {
	err := tx.ErasuresOfTopic(topic, func(k store.ErasureKey, e *store.TopicErasure) (bool, error) {
		keys = append(keys, k)
		all = append(all, e)
		size += e.Size()
		return true, nil
	})
	return keys, all, size, err
}

// erasuresToFold returns how many of the oldest erasures must lose their digests, so that size falls to maxRememberedBytes.
func erasuresToFold(earlier []*store.TopicErasure, size int) (folded int) {
	for ; folded < len(earlier) && size > maxRememberedBytes; folded++ {
		size -= earlier[folded].Size()
	}
	return folded
}

// rememberErasedKeys adds an erasure with the number 0, which covers all records that an upsert table has converted for some keys.
func rememberErasedKeys(tx *store.WriteTx, id store.TableID, t *store.Table, digests Bytes, nowMs int64) error {
	if len(digests) == 0 {
		return nil
	}
	e := &store.TopicErasure{RequestedAt: nowMs, Digests: string(digests), TableID: id, Config: t.Config}
	err := tx.LogsOfTopic(t.TopicID, -1, func(k store.LogKey, _ *store.Log) (bool, error) {
		offset, err := tx.TableOffset(id, k.Partition)
		e.Ends = append(e.Ends, offset.Next)
		return true, err
	})
	if err != nil {
		return err
	}
	return remember(tx, t.TopicID, e)
}

// remember adds an erasure to the erasures of a topic, within maxRememberedBytes.
func remember(tx *store.WriteTx, topic store.TopicID, e *store.TopicErasure) error {
	if isNeeded, err := hasErasedRecords(&tx.ReadTx, topic, e); err != nil || !isNeeded {
		return err
	}
	keys, earlier, size, err := erasuresOfTopic(&tx.ReadTx, topic)
	size += e.Size()
	// Erased keys only supplement a requested erasure, so a bulk erasure's keys must not displace requests.
	if isOptional := e.Number == 0; err != nil || (isOptional && size > maxRememberedBytes/2) {
		return err
	}
	next := store.ErasureKey{Topic: topic}
	if len(keys) > 0 {
		next.Sequence = keys[len(keys)-1].Sequence + 1
	}
	// An erasure is never forgotten early. If space runs out, the oldest erasures become one floor, which has no digests.
	// A new table begins at the floor, and so omits all records that those erasures cover.
	if folded := erasuresToFold(earlier, size); folded > 0 {
		if err := each(keys[:folded-1], tx.RemoveTopicErasure); err != nil {
			return err
		}
		if err := tx.PutTopicErasure(keys[folded-1], floorOf(earlier[:folded])); err != nil {
			return err
		}
	}
	return tx.PutTopicErasure(next, e)
}

// floorOf returns the floor that covers all offsets of some erasures.
func floorOf(erasures []*store.TopicErasure) *store.TopicErasure {
	floor := &store.TopicErasure{}
	for _, e := range erasures {
		floor.RequestedAt = e.RequestedAt
		for partition, end := range e.Ends {
			if partition == len(floor.Ends) {
				floor.Ends = append(floor.Ends, 0)
			}
			floor.Ends[partition] = max(floor.Ends[partition], end)
		}
	}
	return floor
}

// rememberPendingErasures remembers the pending erasures of a cluster that reaches feature level 13.
func rememberPendingErasures(tx *store.WriteTx, all []tableRow) error {
	return each(all, func(t tableRow) (err error) {
		for i := 0; i < len(t.Erasures) && err == nil && t.PurgeAt == 0; i++ {
			err = rememberErasure(tx, t.id, &t.Table, i)
		}
		return err
	})
}

// erasureFloor returns the offsets below which a new table of a topic must convert no record, by partition, or nil.
func erasureFloor(tx *store.ReadTx, topic store.TopicID) (ends []int64, _ error) {
	err := tx.ErasuresOfTopic(topic, func(_ store.ErasureKey, oldest *store.TopicErasure) (bool, error) {
		if oldest.IsFloor() {
			ends = oldest.Ends
		}
		return false, nil
	})
	return ends, err
}

// hasErasedRecords reports whether a live or restorable topic still has offsets that an erasure covers.
func hasErasedRecords(tx *store.ReadTx, topic store.TopicID, e *store.TopicErasure) (bool, error) {
	for partition, end := range e.Ends {
		l, exists, err := readableLog(tx, store.LogKey{Topic: topic, Partition: int32(partition)}, true)
		if err != nil || (exists && l.LogStartOffset < end) {
			return true, err
		}
	}
	return false, nil
}

// obsoleteErasures returns up to limit erasures whose records are deleted. A later request covers all offsets of an earlier
// erasure, so the search of a topic ends at the first erasure that is still needed.
func obsoleteErasures(tx *store.ReadTx, limit int64) (obsolete []store.ErasureKey, _ error) {
	var topic store.TopicID
	for int64(len(obsolete)) < limit {
		var err error
		if topic, err = tx.NextTopicWithErasures(topic); err != nil || topic.IsZero() {
			return obsolete, err
		}
		err = tx.ErasuresOfTopic(topic, func(k store.ErasureKey, e *store.TopicErasure) (bool, error) {
			isNeeded, err := hasErasedRecords(tx, topic, e)
			if !isNeeded {
				obsolete = append(obsolete, k)
			}
			return !isNeeded && int64(len(obsolete)) < limit, err
		})
		if err != nil {
			return nil, err
		}
	}
	return obsolete, nil
}

// forgetErasures is the log command with which a purge removes the erasures whose records are deleted.
type forgetErasures struct{ limit int64 }

// forgottenErasures is the result of forgetErasures: the number of erasures that it has removed.
type forgottenErasures int64

func (*forgetErasures) Op() string { return "forget-erasures" }

func (c *forgetErasures) fields() []any { return []any{&c.limit} }

// Apply removes up to c.limit erasures, and reads one more for each topic that has any.
func (c *forgetErasures) Apply(tx *store.WriteTx, _ int64) (any, error) {
	obsolete, err := obsoleteErasures(&tx.ReadTx, c.limit)
	if err != nil {
		return nil, err
	}
	return forgottenErasures(len(obsolete)), each(obsolete, tx.RemoveTopicErasure)
}

// RememberedErasure is an erasure that covers records which a table has not converted yet.
type RememberedErasure struct {
	TableErasure
	TableID store.TableID     `json:"table_id" doc:"The table for which the erasure was requested. The digests and the number are of that table. The number 0 marks the erased_keys of a commit."`
	Config  map[string]string `json:"config" doc:"That table's configs at the time of the request."`
}

// erasuresAhead returns the erasures of a table's topic that cover offsets which the table has not passed.
func erasuresAhead(tx *store.ReadTx, id store.TableID, topic store.TopicID) (ahead []RememberedErasure, _ error) {
	var offsets []int64
	err := tx.ErasuresOfTopic(topic, func(_ store.ErasureKey, e *store.TopicErasure) (bool, error) {
		isAhead := false
		for partition, end := range e.Ends {
			if partition == len(offsets) {
				offset, err := tx.TableOffset(id, int32(partition))
				if err != nil {
					return false, err
				}
				offsets = append(offsets, offset.Next)
			}
			isAhead = isAhead || offsets[partition] < end
		}
		if isAhead && !e.IsFloor() {
			remembered := RememberedErasure{listedErasure(e.Number, &e.TableErasure), e.TableID, map[string]string{}}
			maps.Copy(remembered.Config, e.Config)
			ahead = append(ahead, remembered)
		}
		return true, nil
	})
	return ahead, err
}
