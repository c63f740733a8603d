package kafkaclient

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAReadThatHungAtAFrozenBrokerIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := 0
		_, err := acrossFailover(t.Context(), func() (int, error) {
			attempts++
			time.Sleep(2 * failoverTime)
			return 0, io.EOF
		})
		require.ErrorIs(t, err, io.EOF)
		require.Equal(t, 2, attempts)
	})
}

func TestErrorsOfAFailoverAreTransient(t *testing.T) {
	client, err := kgo.NewClient()
	require.NoError(t, err)
	defer client.Close()
	_, err = client.Broker(-1).Request(t.Context(), kmsg.NewPtrFetchRequest()) // no broker has this ID, so nothing is dialed
	require.True(t, transient(err), "%v", err)

	err = groupConfigError("g", "alter_configs", kerr.RequestTimedOut.Code, new("no leader is known"))
	require.EqualError(t, err, "group g: no leader is known")
	require.True(t, transient(err))
	require.False(t, transient(groupConfigError("g", "alter_configs", kerr.InvalidConfig.Code, new("must be 2 to 10"))))
	require.False(t, transient(context.DeadlineExceeded))
}
