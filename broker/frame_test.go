package broker

import (
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/clientconn"
	"github.com/cpnode/cpnode/broker/internal/memory"
	"github.com/cpnode/cpnode/broker/internal/shape"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

const mebibyte = 1 << 20

// allocatedBy is how many bytes the process allocates while do runs.
func allocatedBy(do func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func TestRequestOfTooManyElementsIsNotDecoded(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b, names := startCounted(t), make([]string, 4*mebibyte)
		for _, r := range []kmsg.Request{
			&kmsg.DescribeGroupsRequest{Version: 5, Groups: names}, &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: names},
		} {
			l, frame := dialLine(t, b.addr), kmsg.NewRequestFormatter().AppendRequest(nil, r, 1)
			require.Less(t, allocatedBy(func() {
				l.Write(frame)
				l.requireEnd("too many names")
			}), 3*len(frame))
		}
		require.Zero(t, b.memory.Held())
	})
}

// A response that grows with the state waits for its memory, and a heartbeat needs none of the pool.
func TestResponsesCountAgainstMemory(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t, func(_ *raftnode.Config, c *Config) { c.MaxRequestBytes, c.MemoryBytes = mebibyte, mebibyte })
		b.addTopics(t, 1, 5000)
		other := b.memory.Lease(new(memory.Allowance), false)
		require.NoError(t, other.Grow(t.Context(), shape.MaxElements*clientconn.ElementBytes))
		l, all := dialLine(t, b.addr), &kmsg.MetadataRequest{Version: 12}
		l.send(all)
		require.Eventually(t, b.memory.Contended, patience, time.Millisecond)
		require.NotNil(t, dialLine(t, b.addr).ask(&kmsg.HeartbeatRequest{Group: "g"}))
		other.Release()
		require.Len(t, l.receive(all).(*kmsg.MetadataResponse).Topics[0].Partitions, 5000)
	})
}

// The members of one rebalance together may say more than the pool holds.
func TestParkedJoinsHoldNoRequestMemory(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t, func(_ *raftnode.Config, c *Config) {
			c.MaxRequestBytes, c.MemoryBytes, c.InitialRebalanceDelay = mebibyte, mebibyte, time.Hour
		})
		admin := dialLine(t, b.addr)
		admin.ask(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		for range 10 {
			dialLine(t, b.addr).send(&kmsg.JoinGroupRequest{
				Version:                2,
				Group:                  "g",
				SessionTimeoutMillis:   45_000,
				RebalanceTimeoutMillis: 300_000,
				ProtocolType:           "consumer",
				Protocols:              []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: make([]byte, mebibyte/2)}},
			})
		}
		require.Eventually(t, func() bool {
			return len(admin.ask(&kmsg.DescribeGroupsRequest{Groups: []string{"g"}}).(*kmsg.DescribeGroupsResponse).Groups[0].Members) == 10
		}, patience, time.Millisecond)
	})
}

func TestClientsCannotFloodTheLog(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		file, err := os.Create(filepath.Join(t.TempDir(), "log"))
		require.NoError(t, err)
		t.Cleanup(func() { file.Close() })
		b := startCounted(t, func(_ *raftnode.Config, c *Config) { c.Logger = slog.New(slog.NewTextHandler(file, nil)) })
		for range 200 {
			l := dialLine(t, b.addr)
			l.send(kmsg.NewPtrWriteTxnMarkersRequest())
			l.requireEnd("an unsupported request")
		}
		log, err := os.ReadFile(file.Name())
		require.NoError(t, err)
		require.Contains(t, string(log), "unsupported API key")
		require.Less(t, strings.Count(string(log), "\n"), 20)
	})
}

func TestAuditLinesAreLimited(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		const auditBurst = 2000
		g := startGuarded(t, objectstore.NewMemory(nil))
		dialLine(t, g.addr).ask(wide(kmsg.DeleteRecords, 2, []string{"missing"}, 3*auditBurst))
		log, err := os.ReadFile(g.log)
		require.NoError(t, err)
		require.InDelta(t, auditBurst, strings.Count(string(log), "verb=DeleteRecords"), 60)
	})
}
