package storehealth

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/objectstore"
)

func TestOnlyLastingThrottlingOfMostRequestsLosesTheStore(t *testing.T) {
	slowDown := &objectstore.Error{Cause: objectstore.CauseThrottled, Err: errors.New("SlowDown")}
	for succeedsEvery, isLost := range map[int]bool{2: false, 5: true} {
		p := newPulse(objectstore.NewMemory(nil), func() bool { return true })
		put := func(err error) { p.note(t.Context(), objectstore.RequestPut, 0, err) }
		for range unthrottledBy {
			require.False(t, p.Vitals().Unthrottled)
			put(nil)
		}
		require.True(t, p.Vitals().Unthrottled)

		for i := range 60 {
			if i%succeedsEvery == 0 {
				put(nil)
			} else {
				put(slowDown)
			}
		}
		require.Empty(t, p.Vitals().Lost)
		require.False(t, p.Vitals().Unthrottled)
		if p.put.refusal.holds() {
			p.put.refusal.since = time.Now().Add(-lostAfter)
		}
		put(nil)
		require.Equal(t, isLost, p.Vitals().Refused)
		require.Equal(t, isLost, p.Vitals().Lost != "")

		for range 8 {
			put(nil)
		}
		require.Empty(t, p.Vitals().Lost)
	}
}

func TestAnUnluckyRunOfThrottledRequestsIsNoRefusal(t *testing.T) {
	var r refusal
	for !r.holds() {
		r.add(true)
	}
	for i := range 1000 {
		r.add(i%2 == 0)
	}
	require.True(t, r.holds())
	r.since = time.Now().Add(-lostAfter)
	require.False(t, r.hasLasted())
	for range 25 {
		r.add(true)
	}
	require.True(t, r.hasLasted())
}
