package suspect

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAKeyIsQueuedOnceAndRepeatedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewQueue()
		for _, key := range []string{"a", "b", "a"} {
			q.Add(key)
		}
		<-q.Ready()
		require.Equal(t, []string{"a"}, q.Take(1))
		<-q.Ready()
		q.Add("a")
		require.Equal(t, []string{"b"}, q.Take(10))

		q.PutBack("b")
		time.Sleep(repeatAfter)
		q.Add("a")
		require.Equal(t, []string{"b", "a"}, q.Take(10))
	})
}

func TestAFullQueueDropsKeys(t *testing.T) {
	q := NewQueue()
	for i := range 2 * maxKeys {
		q.Add(strconv.Itoa(i))
	}
	require.Len(t, q.Take(2*maxKeys), maxKeys)
}
