package ops

import "github.com/cpnode/cpnode/store"

// BrokerSilenceLevel is the first feature level at which the state records how long brokers have been silent.
const BrokerSilenceLevel = 13

// RecordBrokerSilence stores for how long leaders have had no heartbeat from brokers, so that the next leader can continue their
// sessions. Only the leader proposes it. Its response is a BrokerSilenceRecorded.
type RecordBrokerSilence struct{ Brokers []BrokerSilence }

// BrokerSilence is the silence of one broker. It is ignored if the broker no longer has BrokerEpoch.
type BrokerSilence struct {
	BrokerID    int32
	BrokerEpoch int64
	// SilentMs is 0 to clear the record, because the broker has sent a heartbeat.
	SilentMs int64
	// Version is the store.Silence.Version that the leader has read. A silence above 0 is ignored if the version has changed, so
	// that a delayed entry cannot undo the clearing.
	Version int64
}

// BrokerSilenceRecorded is the number of brokers whose record has changed.
type BrokerSilenceRecorded struct{ Brokers int64 }

// Validate rejects a negative silence.
func (r *RecordBrokerSilence) Validate(Limits) error {
	for _, b := range r.Brokers {
		if b.SilentMs < 0 {
			return invalid("silent_ms", "must be >= 0")
		}
	}
	return nil
}

// Begin returns steps that log one entry, or none if all brokers are ignored.
func (r *RecordBrokerSilence) Begin(Settings) Steps {
	return &singleEntrySteps[BrokerSilenceRecorded]{command: &recordBrokerSilence{r.Brokers}}
}

// recordBrokerSilence is the log command of record-broker-silence.
type recordBrokerSilence struct{ brokers []BrokerSilence }

func (*recordBrokerSilence) Op() string { return "record-broker-silence" }

func (c *recordBrokerSilence) fields() []any { return []any{&c.brokers} }

// Apply updates the brokers' rows.
func (c *recordBrokerSilence) Apply(tx *store.WriteTx, nowMs int64) (any, error) {
	return decideAndApply(c, tx, nowMs)
}

// decide selects the records that are current. A clearing always raises the version, even if no silence is stored yet.
func (c *recordBrokerSilence) decide(tx *store.ReadTx, _ int64) (decision[BrokerSilenceRecorded], error) {
	var current []BrokerSilence
	for _, s := range c.brokers {
		b, exists, err := tx.Broker(s.BrokerID)
		if err != nil {
			return decision[BrokerSilenceRecorded]{}, err
		}
		isDelayed := s.SilentMs > 0 && s.Version != b.Silence.Version
		if exists && b.Epoch == s.BrokerEpoch && !isDelayed {
			current = append(current, s)
		}
	}
	if len(current) == 0 {
		return decision[BrokerSilenceRecorded]{}, nil
	}
	return decision[BrokerSilenceRecorded]{BrokerSilenceRecorded{int64(len(current))}, func(tx *store.WriteTx) error {
		for _, s := range current {
			if err := tx.SetBrokerSilence(s.BrokerID, s.SilentMs); err != nil {
				return err
			}
		}
		return nil
	}}, nil
}
