package longlock

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHoldersTakeTurnsWhileSimulatedTimePasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		var holders sync.WaitGroup
		began := time.Now()
		for range 3 {
			holders.Go(func() {
				m.Lock()
				defer m.Unlock()
				time.Sleep(time.Second)
			})
		}
		holders.Wait()
		require.Equal(t, 3*time.Second, time.Since(began))
		require.Panics(t, m.Unlock)
	})
}
