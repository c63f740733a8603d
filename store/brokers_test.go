package store_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/store"
	"github.com/cpnode/cpnode/store/storetest"
)

// A restore fences brokers within the last entry, which may be their registration.
func TestFencedTransientBrokerLeavesOnlyAnEvent(t *testing.T) {
	s, b := storetest.Open(t), store.Broker{NodeID: "a", Transient: true}
	require.NoError(t, s.Update(func(tx *store.WriteTx) error {
		tx.SetFeatureLevel(7)
		b.Epoch = tx.NextBrokerEpoch()
		return errors.Join(tx.PutBroker(1, b), tx.SetApplied(1, 1))
	}))
	b.Fenced = true
	require.NoError(t, s.Update(func(tx *store.WriteTx) error { return errors.Join(tx.PutBroker(1, b), tx.AmendLastEntry()) }))
	require.NoError(t, s.View(func(tx *store.ReadTx) error {
		_, exists, err := tx.Broker(1)
		require.False(t, exists)
		var changes []store.RowChange
		err = errors.Join(err, tx.Events(0, func(e *store.Event) bool {
			changes = append(changes, e.Changes...)
			return true
		}))
		require.Equal(t, []store.RowChange{{Kind: store.KindBroker, BrokerID: 1, Broker: &b}}, changes)
		return err
	}))
}
