package ops

import "github.com/cpnode/cpnode/store"

// From feature level 13 on, a table stays active while its topic is in the trash, until the table has all records. The topic does not
// leave the trash before then, unless a user deletes the topic permanently or drops the table.

// tableNeedsRecords reports whether a topic has an enabled table that is missing some of the topic's records. The records of open
// transactions count, because a transaction can still commit after the topic was deleted.
func tableNeedsRecords(tx *store.ReadTx, id store.TopicID, topic *store.Topic) (needs bool, _ error) {
	if !rulesOf(tx).finishesTables() || topic.Migration != nil {
		return false, nil
	}
	table, t, exists, err := tableOfTopic(tx, id)
	if err != nil || !exists || t.EnabledAt == 0 {
		return false, err
	}
	err = tx.LogsOfTopic(id, -1, func(k store.LogKey, l *store.Log) (bool, error) {
		offset, err := tx.TableOffset(table, k.Partition)
		needs = max(offset.Next, l.LogStartOffset) < l.HighWatermark
		return !needs, err
	})
	return needs, err
}

// readableLog returns the row of a live log. With inTrash, it also returns the row of a log whose topic is in the trash.
func readableLog(tx *store.ReadTx, k store.LogKey, inTrash bool) (store.Log, bool, error) {
	if inTrash {
		if isKept, err := isLiveOrInTrash(tx, k.Topic); err != nil || !isKept {
			return store.Log{}, false, err
		}
		return tx.Log(k)
	}
	return tx.LiveLog(k)
}
