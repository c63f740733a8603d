package downlink

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/internal/storeio/storestall"
)

const object = 4 << 20

// fill begins as many downloads as the link admits.
func fill(l *Link) (all []*Download) {
	for d, _ := l.TryBegin(object, false); d != nil; d, _ = l.TryBegin(object, false) {
		all = append(all, d)
	}
	return all
}

// receive lets downloads get bytes for a while, and ends them.
func receive(t *testing.T, all []*Download, took time.Duration) {
	for range 10 {
		time.Sleep(took / 10)
		for _, d := range all {
			storestall.ProgressOf(d.Watch(t.Context())).Note()
		}
	}
	for _, d := range all {
		d.End(nil)
	}
}

func TestBoundFollowsTheLink(t *testing.T) {
	for name, c := range map[string]struct {
		each   time.Duration // what a download adds to the time of all
		want   []int
		narrow bool
	}{
		"wide":   {0, []int{2, 10, 50, 250}, false},
		"narrow": {1500 * time.Millisecond, []int{2, 3, 3, 3}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var l Link
			var rounds []int
			for range c.want {
				all := fill(&l)
				rounds = append(rounds, len(all))
				receive(t, all, 100*time.Millisecond+time.Duration(len(all))*c.each)
			}
			require.Equal(t, c.want, rounds, name)
			require.Equal(t, c.narrow, l.IsBusy(), name)
			time.Sleep(narrowFor)
			narrow, window := l.Narrow()
			require.False(t, narrow, name)
			require.EqualValues(t, MinWindow, window, name)
		})
	}
}

func TestSilentDownloadsMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Link
		silent := fill(&l)
		_, changed := l.TryBegin(object, false)
		<-changed
		synctest.Wait()
		later := fill(&l)
		require.Len(t, later, len(silent))
		narrow, _ := l.Narrow()
		require.False(t, narrow)
		receive(t, append(silent, later...), 0)
	})
}

func TestBackgroundWorkTricklesWhileConsumersFillTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Link
		receive(t, fill(&l), 3*time.Second)
		background := 0
		for range 20 {
			// The link is empty at this moment, and background work asks first.
			if d, _ := l.tryBackground(object); d != nil {
				background++
				d.End(nil)
			}
			receive(t, fill(&l), 3*time.Second)
		}
		require.Equal(t, 2, background, "in a minute")
		time.Sleep(narrowFor)
		for range MinWindow / object {
			d, _ := l.tryBackground(object)
			require.NotNil(t, d)
			defer d.End(nil)
		}
		all := fill(&l)
		require.Len(t, all, MinWindow/object, "consumers do not wait for background work")
		receive(t, all, 0)
	})
}
