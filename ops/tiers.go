package ops

import "github.com/cpnode/cpnode/store"

// What the state believes of tiered storage, from TiersLevel on. Brokers report it, and
// a report may be wrong, late, or of another log: none may take records away that lie
// nowhere else, nor have EARLIEST name offsets that nobody has.

// knowsTiers says whether the state has these rules.
func knowsTiers(tx *store.ReadTx) bool { return tx.Meta().FeatureLevel >= TiersLevel }

// tieredLog is the row of a live log with what may be believed of tiered storage.
func tieredLog(tx *store.ReadTx, key store.LogKey) (store.Log, bool, error) {
	l, ok, err := tx.LiveLog(key)
	believe(tx, &l)
	return l, ok, err
}

// believe forgets a remote log start that cannot be: lower levels took any, and one above
// the end would hide all records for ever.
func believe(tx *store.ReadTx, l *store.Log) {
	if knowsTiers(tx) && l.RemoteLogStartOffset > l.HighWatermark {
		l.RemoteLogStartOffset = store.Absent
	}
}

// followStart moves a known remote log start along with what was deleted in every tier:
// nothing below the offset is left anywhere.
func followStart(tx *store.ReadTx, l *store.Log, offset int64) {
	if knowsTiers(tx) && l.RemoteLogStartOffset != store.Absent {
		l.RemoteLogStartOffset = max(l.RemoteLogStartOffset, offset)
	}
}

// olderElsewhere says whether a log has records in another tier that are older than all
// that diskless storage owns. Only its leader, which sees all tiers, can expire those
// first.
func olderElsewhere(l *store.Log) bool {
	return olderThan(l.RemoteLogStartOffset, l.LogStartOffset, l.DisklessStartOffset)
}

func olderThan(remote, logStart, disklessStart int64) bool {
	return remote != store.Absent && remote < max(logStart, disklessStart)
}

// hasClassicPrefix says whether a switched log begins below its seal though no remote log start says so yet.
// Expiring a diskless batch would move the log start over that prefix.
func hasClassicPrefix(tx *store.ReadTx, key store.LogKey, l *store.Log) (bool, error) {
	if tx.Meta().FeatureLevel < RetentionLevel || l.RemoteLogStartOffset != store.Absent || l.LogStartOffset >= l.DisklessStartOffset {
		return false, nil
	}
	r, registered, err := tx.Registration(key)
	return registered && l.LogStartOffset < r.ClassicToDisklessStartOffset, err
}

// keeper says why a log must not be pruned now, whatever tiered storage is said to hold.
type keeper struct {
	// early: the prefix is still being uploaded. What tiered storage has of it says nothing
	// of diskless records.
	early bool
	// blocked: what it lists may be other records than the log's, under the same offsets,
	// which no offset tells: those above an operator's seal, or of a time that the state has
	// lost. An operator ends it, see override-switch.
	blocked bool
}

func (k keeper) keeps() bool { return k.early || k.blocked }

// keeperOf reads two rows besides the log's. noted is what the leader knows of a state
// that was set back and does not say so yet.
func keeperOf(tx *store.ReadTx, key store.LogKey, l *store.Log, noted store.TierDoubt) (k keeper, err error) {
	t, _, err := tx.Topic(key.Topic)
	if err != nil {
		return k, err
	}
	k.blocked = tx.Meta().Doubt.Concerns(t.CreatedAt, l)
	if noted.Index > tx.Meta().Doubt.Index {
		k.blocked = k.blocked || noted.Concerns(t.CreatedAt, l)
	}
	if t.Origin != store.OriginClassic {
		return k, nil
	}
	r, registered, err := tx.Registration(key)
	if registered {
		k.early = stateOf(&t, &r).ClassicPrefixOnlyOnLocalDisks()
		k.blocked = k.blocked || (sealedByOperator(&r) && l.RemoteCleaned == 0)
	}
	return k, err
}

// sealedByOperator says whether nobody asked the leader what lies above the seal.
func sealedByOperator(r *store.Registration) bool {
	return r.ClassicToDisklessStartOffset >= 0 && r.SealedBy == noBroker
}

// blocked says whether a log waits for an operator, as answers show it from TiersLevel on.
func blocked(tx *store.ReadTx, key store.LogKey) (bool, error) {
	if !knowsTiers(tx) {
		return false, nil
	}
	l, ok, err := tx.LiveLog(key)
	if err != nil || !ok {
		return false, err
	}
	k, err := keeperOf(tx, key, &l, store.TierDoubt{})
	return k.blocked, err
}
