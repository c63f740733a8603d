package progress

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/jepsen/progress/verify"
)

func TestLedger(t *testing.T) {
	var now time.Duration
	l := newLedger(func() time.Duration { return now })
	topic := l.addTopic(franzGo, verify.Log)
	note := func(event string, number int) {
		now++
		require.NoError(t, l.note(event, topic, number))
	}
	note(eventAcked, 1)
	note(eventAcked, 1+partitions)
	note(eventRead, 1)
	note(eventRead, 1)
	streams := l.streams(0)
	require.Len(t, streams, 2*partitions)
	require.Equal(t, []time.Duration{1, 2}, streams[1].Steps)
	require.Equal(t, []time.Duration{3}, streams[1+partitions].Steps, "a record that is read again is no progress")
	require.Equal(t, "franz-go producer (log), partition 0", l.idle(0))
	require.Empty(t, l.unread(verify.Span{End: 1}))
	require.Equal(t, []string{"group franz-go-log has not read 1 records, from 7 on"}, l.unread(verify.Span{End: now}))
	require.Error(t, l.note("lost", topic, 1))
}
