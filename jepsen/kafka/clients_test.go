package kafka

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/brokertest"
	"github.com/cpnode/cpnode/jepsen/checker"
	"github.com/cpnode/cpnode/jepsen/history"
)

// All clients together, at three brokers of which one stops, write a history that holds and has
// something of everything.
func TestClientsWriteAHistory(t *testing.T) {
	brokers := brokertest.StartCluster(t, 3)
	recorder, err := history.Create(filepath.Join(t.TempDir(), "history"))
	require.NoError(t, err)
	defer recorder.Close()
	addrs := strings.Split(brokers.Bootstrap(), ",")
	clients := New(recorder, addrs)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	admin, err := clients.Admin()
	require.NoError(t, err)
	defer admin.Close()
	require.NoError(t, admin.CreateTopic(ctx, history.Topic{Name: "orders", Partitions: 2}))

	var writers []*Writer
	for i := range 3 {
		w, err := clients.Write(Writing{Name: fmt.Sprint("w", i), Topic: "orders", Every: 3 * time.Millisecond, Plain: i == 2})
		require.NoError(t, err)
		writers = append(writers, w)
	}
	recorded := func(op string, least int) {
		t.Helper()
		require.Eventually(t, func() bool {
			n := 0
			records, err := recorder.SoFar()
			require.NoError(t, err)
			for _, r := range records {
				if r.Op == op && r.Outcome == history.OK {
					n++
				}
			}
			return n >= least
		}, 30*time.Second, 20*time.Millisecond, op)
	}
	var members []*Member
	for i := range 2 {
		m, err := clients.Join(Membership{
			Group: "readers", Name: fmt.Sprint("m", i), Topic: "orders", Static: i == 1, Session: 10 * time.Second,
		})
		require.NoError(t, err)
		members = append(members, m)
		recorded(history.KafkaCommit, 2*(i+1)) // the first member must own a partition before the second joins
	}
	brokers.Stop(2)
	insist := func(what string, do func() error) { // whom the broker served that stops is told no outcome
		t.Helper()
		require.NoError(t, until(ctx, what, func() (bool, error) { err := do(); return err == nil, err }))
	}
	insist("records to be deleted", func() error { return admin.DeleteRecords(ctx, "orders", 0, 5) })
	insist("another partition", func() error { return admin.AlterTopic(ctx, history.Topic{Name: "orders", Partitions: 3}) })
	members[0].Leave()
	recorded(history.KafkaOwn, 1)
	members[1].Leave()
	for _, w := range writers {
		require.NoError(t, w.Stop(ctx))
	}
	for i, addr := range addrs[:2] {
		require.NoError(t, clients.ReadAll(ctx, fmt.Sprint(i), addr, "orders"))
	}
	records, err := recorder.SoFar()
	require.NoError(t, err)
	v, err := checker.CheckKafka(records)
	require.NoError(t, err)
	require.Empty(t, v.Violations)
	require.Empty(t, v.Unknown)
	for _, op := range []string{history.KafkaProduce, history.KafkaPoll, history.KafkaOwn, history.KafkaCommitted, history.KafkaDelete} {
		recorded(op, 1)
	}
}

func TestAbandonRecordsWhatIsInFlight(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	recorder, err := history.Create(filepath.Join(t.TempDir(), "history"))
	require.NoError(t, err)
	defer recorder.Close()
	clients := New(recorder, []string{silent.Addr().String()})
	w, err := clients.Write(Writing{Name: "w", Topic: "orders", Zone: Zones[0], Every: time.Millisecond})
	require.NoError(t, err)
	require.Eventually(t, func() bool { return w.client.BufferedProduceRecords() >= 10 }, time.Minute, time.Millisecond)

	clients.Abandon()
	records, err := recorder.SoFar()
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(records), 10)
	for _, r := range records {
		require.Equal(t, history.Unknown, r.Outcome)
	}
}
