package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhenABrokerMissesItsClients(t *testing.T) {
	const added = 2
	busy := AddressReport{Listener: "A", HasClients: true, LeadsHere: true, ReferredTo: []int32{1, added}}
	for name, test := range map[string]struct {
		change        func(other, own *AddressReport, elapsed time.Duration)
		dials, missed bool
	}{
		"a wrong address":          {func(_, _ *AddressReport, _ time.Duration) {}, true, true},
		"no broker reaches itself": {func(other, _ *AddressReport, _ time.Duration) { other.LeadsHere = false }, true, false},
		"no broker has clients":    {func(other, _ *AddressReport, _ time.Duration) { other.HasClients = false }, true, false},
		"no client needs it":       {func(other, _ *AddressReport, _ time.Duration) { other.ReferredTo = []int32{1} }, false, false},
		"it has had a client":      {func(_, own *AddressReport, _ time.Duration) { own.HasClients = true }, false, false},
		"it reaches itself":        {func(_, own *AddressReport, _ time.Duration) { own.LeadsHere = true }, false, false},
		"another listener":         {func(_, own *AddressReport, _ time.Duration) { own.Listener = "B" }, false, false},
		"occasional referrals": {func(other, _ *AddressReport, elapsed time.Duration) {
			if elapsed%(30*time.Second) != 0 {
				other.ReferredTo = nil
			}
		}, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var board addressBoard
			for elapsed := time.Duration(0); elapsed < 2*time.Minute; elapsed += 2 * time.Second {
				other, own := busy, AddressReport{Listener: "A"}
				test.change(&other, &own, elapsed)
				board.add(&ReportHealthRequest{BrokerID: 1, Addresses: []AddressReport{other}})
				dial, missed := board.add(&ReportHealthRequest{BrokerID: added, Addresses: []AddressReport{own}})
				require.Equal(t, test.dials && elapsed >= missedAfter, len(dial) == 1, name)
				require.Equal(t, test.missed && elapsed >= missedAfter, len(missed) == 1, name)
				time.Sleep(2 * time.Second)
			}
		})
	}
}
