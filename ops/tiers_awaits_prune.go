package ops

import "github.com/cpnode/cpnode/store"

// AwaitsPrune reports whether a log has batches that are to be pruned once tiered storage holds them. forOperator means that
// pruning is also blocked until an operator confirms that remote storage was cleaned.
func AwaitsPrune(tx *store.ReadTx, t *store.Topic, key store.LogKey, l *store.Log) (waits, forOperator bool, err error) {
	if l.Deleted || l.Batches() == 0 {
		return false, false, nil
	}
	state := StateBornDiskless
	if t.Origin == store.OriginClassic {
		r, registered, err := tx.Registration(key)
		if err != nil {
			return false, false, err
		}
		if registered {
			state = stateOf(t, &r)
		}
	}
	if !ConsolidationActiveFor(state, t.Config) {
		return false, false, nil
	}
	forOperator, err = isPruneBlocked(tx, key)
	return true, forOperator, err
}
