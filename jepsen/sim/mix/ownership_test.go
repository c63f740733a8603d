package mix

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOwnershipRejectsOnlyAConfirmationAfterAnotherGrant(t *testing.T) {
	during := func(from, to int64) exchange { return exchange{time.Unix(from, 0), time.Unix(to, 0)} }
	held := grant{during(10, 12), "first"}
	heartbeat := during(20, 22)
	for name, c := range map[string]struct {
		partition   int32
		other       grant
		isViolation bool
	}{
		"between the grant and the heartbeat": {0, grant{during(13, 19), "second"}, true},
		"overlapping the grant":               {0, grant{during(11, 19), "second"}, false},
		"overlapping the heartbeat":           {0, grant{during(13, 21), "second"}, false},
		"of another partition":                {1, grant{during(13, 19), "second"}, false},
	} {
		var o ownership
		o.give(0, held)
		o.give(c.partition, c.other)
		require.Equal(t, c.isViolation, o.confirm(0, held, heartbeat) != nil, name)
	}
}
