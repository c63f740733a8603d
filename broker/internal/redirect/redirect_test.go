package redirect

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/internal/cluster"
)

func TestProducersAreRelocatedOnceAfterAChangeHasSettled(t *testing.T) {
	var producers Producers
	relocations := 0
	update := func(version uint64, age time.Duration, repeats, draining bool) {
		now := cluster.Membership{Version: version, Since: time.Now().Add(-age)}
		producers.Update(now, repeats, draining, func() Relocation {
			relocations++
			return Relocation{}
		})
	}
	update(1, time.Hour, false, false)
	require.Zero(t, relocations, "a new connection has current metadata")
	update(2, -time.Hour, false, false)
	require.Zero(t, relocations, "the change has not settled")
	update(2, SettleTime, false, false)
	update(2, SettleTime, false, false)
	require.Equal(t, 1, relocations)

	producers.renewed = time.Now().Add(-RepeatInterval)
	update(2, SettleTime, false, true)
	require.Equal(t, 1, relocations)
	update(2, SettleTime, true, true)
	require.Equal(t, 2, relocations, "only a producer that needs it is redirected again")
}
