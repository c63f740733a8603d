package server_test

import (
	"bytes"
	"encoding/binary"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/admin/kafkaclient"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// failover begins with the first request of a kind. While it lasts, those fail, and the topic orders has no leader.
type failover struct {
	request kmsg.Key
	// isRestart is true if all other requests fail too, and so do new connections.
	isRestart bool
	duration  time.Duration
	until     atomic.Pointer[time.Time]
}

func (f *failover) lasts() bool {
	until := f.until.Load()
	return until != nil && time.Now().Before(*until)
}

// failoverConn is a connection to a broker during a failover.
type failoverConn struct {
	net.Conn
	*failover
}

// Write takes a whole request, whose API key follows its size.
func (c failoverConn) Write(request []byte) (int, error) {
	isOfKind := kmsg.Key(binary.BigEndian.Uint16(request[4:])) == c.request
	if isOfKind {
		c.until.CompareAndSwap(nil, new(time.Now().Add(c.duration)))
	}
	if c.lasts() && (isOfKind || c.isRestart) {
		return 0, &net.OpError{Op: "write", Err: syscall.ECONNRESET}
	}
	return c.Conn.Write(request)
}

// Read changes the error code that precedes the topic's name in a Metadata response.
func (c failoverConn) Read(response []byte) (int, error) {
	n, err := c.Conn.Read(response)
	if at := bytes.Index(response[:n], []byte("\x00\x00\x07orders")); at >= 0 && c.lasts() {
		binary.BigEndian.PutUint16(response[at:], uint16(kerr.LeaderNotAvailable.Code))
	}
	return n, err
}

func consumeThroughOutage(t *testbed.Bed, f *failover, group string) (printed string, warnings []string, _ error) {
	s := t.StartReadyNode(actionsConfig(t))
	p := page{Bed: t, server: s}
	p.do("create-topic", fields{"name": "orders", "partitions": 1}, "Topic")
	p.write("orders", "tea", "cake")
	client, err := kafkaclient.ConnectThrough(t.Context(), "reader", func() (net.Conn, error) {
		if f.isRestart && f.lasts() {
			return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		}
		conn, err := t.Dial(s.Addresses().Kafka.Advertised)
		return failoverConn{conn, f}, err
	})
	require.NoError(t, err)
	defer client.Close()
	var out strings.Builder
	err = client.Consume(t.Context(), &out, kafkaclient.ConsumeOptions{
		Topic: "orders", Group: group, UntilEnd: true,
		Format: func(line []byte, r *kgo.Record, _ int) []byte { return append(append(line, r.Value...), ' ') },
		Warn:   func(text string) { warnings = append(warnings, text) },
	})
	return out.String(), warnings, err
}

func TestConsumingToTheEndOutlastsAFailover(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		printed, warnings, err := consumeThroughOutage(t, &failover{request: kmsg.Fetch, duration: 15 * time.Second}, "")
		require.NoError(t, err)
		require.Equal(t, "tea cake ", printed)
		require.Len(t, warnings, 1)
		require.Contains(t, warnings[0], "still trying")
	})
}

func TestConsumingToTheEndGivesUpOnALastingOutage(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		printed, _, err := consumeThroughOutage(t, &failover{request: kmsg.Fetch, duration: time.Hour}, "")
		require.ErrorIs(t, err, kerr.LeaderNotAvailable)
		require.Empty(t, printed)
	})
}

func TestConsumingInAGroupCommitsAfterARestart(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		restart := &failover{request: kmsg.OffsetCommit, isRestart: true, duration: 15 * time.Second}
		printed, warnings, err := consumeThroughOutage(t, restart, "billing")
		require.NoError(t, err)
		require.Equal(t, "tea cake ", printed)
		require.Contains(t, strings.Join(warnings, "\n"), "connection refused; still trying")
	})
}

func TestConsumeWaitsForAnOpenTransaction(t *testing.T) {
	for position, want := range map[string]string{"start": "pending", "1": "later", "end": "pending", "0": "pending"} {
		t.Run(position, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				warning, printed := consumeBehindTransaction(t, position)
				require.Contains(t, warning, "2 offsets of topic orders are behind an open transaction, and are read when it ends")
				require.Equal(t, want, printed)
			})
		})
	}
}

// consumeBehindTransaction reads one record of a topic with an open transaction, and commits the transaction at the first warning. For
// the position "start", the transaction opens while the consumer is idle.
func consumeBehindTransaction(t *testbed.Bed, position string) (warning, printed string) {
	s := t.StartReadyNode(t.NodeConfig())
	createTopic(t, s, "orders", 1, nil)
	producer := kafkaClient(t, s, kgo.TransactionalID("slow"), kgo.DefaultProduceTopic("orders"))
	require.NoError(t, producer.BeginTransaction())
	write := func() { producer.ProduceSync(t.Context(), kgo.StringRecord("pending"), kgo.StringRecord("later")) }
	if position == "start" {
		time.AfterFunc(5*time.Second, write)
	} else {
		write()
	}
	client, err := kafkaclient.ConnectThrough(t.Context(), "reader", func() (net.Conn, error) { return t.Dial(s.Addresses().Kafka.Advertised) })
	require.NoError(t, err)
	defer client.Close()
	from, err := kafkaclient.ParsePosition(position, time.Now())
	require.NoError(t, err)
	var out strings.Builder
	require.NoError(t, client.Consume(t.Context(), &out, kafkaclient.ConsumeOptions{
		Topic: "orders", From: from, Count: 1, ReadCommitted: true,
		Format: func(line []byte, r *kgo.Record, _ int) []byte { return append(line, r.Value...) },
		Warn: func(text string) {
			warning = text
			require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
		},
	}))
	return warning, out.String()
}
