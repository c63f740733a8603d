package ops

import "github.com/cpnode/cpnode/store"

// This file holds the rules for Kafka's tiered storage, which apply from feature level 3 on. The control plane cannot see that
// storage, and knows it only from brokers' reports. A report may be wrong, late, or about another log's records. Two invariants
// must hold anyway: no report removes records that exist nowhere else, and none makes list-offsets return an earliest offset that
// no tier has.

// tieredLog returns the row of a live log, without a remote log start offset that is impossible: see dropInvalidRemoteStart.
func tieredLog(tx *store.ReadTx, key store.LogKey) (store.Log, bool, error) {
	l, ok, err := tx.LiveLog(key)
	dropInvalidRemoteStart(tx, &l)
	return l, ok, err
}

// dropInvalidRemoteStart clears the remote log start offset in l if it is above the high watermark. Lower feature levels accepted
// any value, and since the offset only increases, such a one would hide all records for ever.
func dropInvalidRemoteStart(tx *store.ReadTx, l *store.Log) {
	if rulesOf(tx).checksTiers() && l.RemoteLogStartOffset > l.HighWatermark {
		l.RemoteLogStartOffset = store.Absent
	}
}

// advanceRemoteStart raises a known remote log start offset in l to offset. Callers use it when the records below offset are
// deleted in every tier.
func advanceRemoteStart(tx *store.ReadTx, l *store.Log, offset int64) {
	if rulesOf(tx).checksTiers() && l.RemoteLogStartOffset != store.Absent {
		l.RemoteLogStartOffset = max(l.RemoteLogStartOffset, offset)
	}
}

// hasOlderRemoteRecords reports whether tiered storage has records that are older than all diskless records of l. Retention must
// remove the oldest records first, so only the partition leader, which sees all tiers, may expire such a log.
func hasOlderRemoteRecords(l *store.Log) bool {
	return remoteStartsEarlier(l.RemoteLogStartOffset, l.LogStartOffset, l.DisklessStartOffset)
}

// remoteStartsEarlier reports whether a known remote log start offset lies below the diskless part of the log.
func remoteStartsEarlier(remote, logStart, disklessStart int64) bool {
	return remote != store.Absent && remote < max(logStart, disklessStart)
}

// hasClassicPrefix reports whether a switched log starts below its seal, the first diskless offset, although no remote log start
// offset has been reported. Expiring a diskless batch would move the log start offset past that prefix, and so delete it unchecked.
func hasClassicPrefix(tx *store.ReadTx, key store.LogKey, l *store.Log) (bool, error) {
	if !rulesOf(tx).protectsClassicPrefixes() || l.RemoteLogStartOffset != store.Absent || l.LogStartOffset >= l.DisklessStartOffset {
		return false, nil
	}
	r, registered, err := tx.Registration(key)
	return registered && l.LogStartOffset < r.ClassicToDisklessStartOffset, err
}

// pruneHold lists the reasons why a log must not be pruned now, whatever a broker reports about tiered storage.
type pruneHold struct {
	// prefixNotUploaded means that the classic prefix is still being uploaded. The offsets in tiered storage then say nothing
	// about diskless records.
	prefixNotUploaded bool
	// blocked means that tiered storage may have different records at the log's offsets, which no report of an offset would
	// reveal. They may be classic records above an operator's seal, or records from a period that a rollback of the state has
	// lost. An operator lifts this with remote_cleaned of override-switch.
	blocked bool
}

// isHeld reports whether there is any reason not to prune.
func (k pruneHold) isHeld() bool { return k.prefixNotUploaded || k.blocked }

// pruneHoldOf returns the reasons not to prune l. It reads the rows of the topic and the registration. pendingDoubt is a rollback
// that the leader knows of but may not have recorded in the state yet. It must be zero in Apply, which may not depend on one
// node's knowledge.
func pruneHoldOf(tx *store.ReadTx, key store.LogKey, l *store.Log, pendingDoubt store.TierDoubt) (hold pruneHold, err error) {
	t, _, err := tx.Topic(key.Topic)
	if err != nil {
		return hold, err
	}
	hold.blocked = tx.Meta().Doubt.Concerns(t.CreatedAt, l)
	if pendingDoubt.Index > tx.Meta().Doubt.Index {
		hold.blocked = hold.blocked || pendingDoubt.Concerns(t.CreatedAt, l)
	}
	if t.Origin != store.OriginClassic {
		return hold, nil
	}
	r, registered, err := tx.Registration(key)
	if registered {
		hold.prefixNotUploaded = stateOf(&t, &r).ClassicPrefixOnlyOnLocalDisks()
		hold.blocked = hold.blocked || (sealedByOperator(&r) && l.RemoteCleaned == 0)
	}
	return hold, err
}

// sealedByOperator reports whether the seal was set by override-switch. The leader's log may then have records above it.
func sealedByOperator(r *store.Registration) bool {
	return r.ClassicToDisklessStartOffset >= 0 && r.SealedBy == noBroker
}

// isPruneBlocked reports whether pruning of a log waits for an operator, as responses show it. It is always false below feature level 3.
func isPruneBlocked(tx *store.ReadTx, key store.LogKey) (bool, error) {
	if !rulesOf(tx).checksTiers() {
		return false, nil
	}
	l, ok, err := tx.LiveLog(key)
	if err != nil || !ok {
		return false, err
	}
	hold, err := pruneHoldOf(tx, key, &l, store.TierDoubt{})
	return hold.blocked, err
}
