package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/net/loopback"
)

func TestATimeRangeHasItsRecordsInAnyOrder(t *testing.T) {
	t.Parallel()
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	at := " --endpoints " + startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr="+addr).URL()
	began := time.Now().Add(-24 * time.Hour).Truncate(time.Second)
	var lines, want strings.Builder
	write := func(value string, after time.Duration) {
		fmt.Fprintf(&lines, `{"value": %q, "timestamp": %d}`+"\n", value, began.Add(after).UnixMilli())
	}
	for second := range 2000 {
		after := time.Duration(second) * time.Second
		if second%100 == 0 { // the clock of one host in 100 is ahead
			after += 30 * time.Minute
		}
		write(fmt.Sprint(second), after)
		if after >= 500*time.Second && after < 1000*time.Second {
			fmt.Fprintln(&want, second)
		}
	}
	require.Equal(t, 495, strings.Count(want.String(), "\n"))
	typing(t, exitOK, "", "topic create t --partitions 1"+at)
	produce := func() {
		typing(t, exitOK, lines.String(), "topic produce t --input-format json"+at)
		lines.Reset()
	}
	produce()
	consume := fmt.Sprintf("topic consume t --offset @%d --until @%d", began.Unix()+500, began.Unix()+1000) + at
	require.Equal(t, want.String(), typing(t, exitOK, "", consume))

	for range 10_004 {
		write("later", 3*time.Hour)
	}
	write("very late", 600*time.Second)
	produce()
	bounded := cpnode(t, strings.Fields(consume)...)
	require.Equal(t, want.String(), bounded.stdout)
	require.Contains(t, bounded.stderr, "the last 5 offsets of topic t were not searched")
	require.Equal(t, want.String()+"very late\n", typing(t, exitOK, "", consume+" --lateness 1d"))
}

func TestAStartTimeIgnoresTransactionMarkers(t *testing.T) {
	t.Parallel()
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	at := " --endpoints " + startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr="+addr).URL()
	typing(t, exitOK, "", "topic create t --partitions 1"+at)
	producer, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.TransactionalID("replay"), kgo.DefaultProduceTopic("t"))
	require.NoError(t, err)
	defer producer.Close()
	for _, hoursAgo := range []int{5, 4, 1, 3} {
		record := &kgo.Record{Value: fmt.Append(nil, hoursAgo), Timestamp: time.Now().Add(-time.Duration(hoursAgo) * time.Hour)}
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(t.Context(), record).FirstErr())
		require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	}
	require.Equal(t, "1\n3\n", typing(t, exitOK, "", "topic consume t -e --offset -2h"+at))
}
