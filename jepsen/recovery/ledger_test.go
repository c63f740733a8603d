package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyASuffixMayBeLost(t *testing.T) {
	first, second, concurrent := item{name: "first"}, item{name: "second"}, item{name: "concurrent"}
	at := func(sent, acked int64) span { return span{time.Unix(sent, 0), time.Unix(acked, 0)} }
	settle := func(held map[item]bool) (losses, error) {
		return (&ledger{items: map[item]span{first: at(1, 2), second: at(3, 5), concurrent: at(4, 6)}}).settle(held)
	}
	lost, err := settle(map[item]bool{first: true})
	require.NoError(t, err)
	require.Equal(t, losses{2, second, time.Unix(5, 0)}, lost)
	_, err = settle(map[item]bool{first: true, concurrent: true})
	require.NoError(t, err)
	_, err = settle(map[item]bool{second: true, concurrent: true})
	require.ErrorContains(t, err, notAPrefix)
}
