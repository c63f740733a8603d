package upstream

import (
	"bytes"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/migration/source"
	"github.com/cpnode/cpnode/broker/internal/write"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/ops"
)

// freezable is a source of one broker, which leads partition 0 of the topic orders.
type freezable struct {
	net.Listener
	all, writes sync.RWMutex // requests wait while these are locked
}

func (f *freezable) serve(conn net.Conn) {
	defer conn.Close()
	for {
		var size int32
		var frame bytes.Buffer
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		if _, err := io.CopyN(&frame, conn, int64(size)); err != nil {
			return
		}
		header := frame.Bytes()
		response := f.respond(kmsg.Key(binary.BigEndian.Uint16(header)))
		response.SetVersion(int16(binary.BigEndian.Uint16(header[2:])))
		body := response.AppendTo(header[4:8:8])
		conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
	}
}

func pass(gate *sync.RWMutex) {
	gate.RLock()
	defer gate.RUnlock()
}

func (f *freezable) respond(key kmsg.Key) kmsg.Response {
	pass(&f.all)
	switch key {
	case kmsg.ApiVersions:
		return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{
			{ApiKey: int16(kmsg.Produce), MaxVersion: 8}, {ApiKey: int16(kmsg.Metadata), MaxVersion: 8},
		}}
	case kmsg.Metadata:
		return &kmsg.MetadataResponse{
			ClusterID: new("source"),
			Brokers:   []kmsg.MetadataResponseBroker{{Host: "127.0.0.1", Port: int32(f.Addr().(*net.TCPAddr).Port)}},
			Topics:    []kmsg.MetadataResponseTopic{{Topic: new("orders"), Partitions: []kmsg.MetadataResponseTopicPartition{{}}}},
		}
	}
	pass(&f.writes)
	stored := kmsg.ProduceResponseTopic{Topic: "orders", Partitions: []kmsg.ProduceResponseTopicPartition{{}}}
	return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{stored}}
}

// startFreezable also returns a function that forwards one batch, and returns its error code.
func startFreezable(t *testing.T) (*freezable, func() int16) {
	if testing.Short() {
		t.Skip("waits for a probe")
	}
	t.Parallel()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { listener.Close() })
	f := &freezable{Listener: listener}
	go func() {
		for conn, err := f.Accept(); err == nil; conn, err = f.Accept() {
			go f.serve(conn)
		}
	}()
	file := filepath.Join(t.TempDir(), "source.properties")
	require.NoError(t, os.WriteFile(file, []byte("bootstrap.servers="+f.Addr().String()), 0o600))
	s := source.New(file, nil)
	t.Cleanup(s.Close)
	p := New(nil, Config{Source: s, Logger: slog.New(slog.DiscardHandler)}).NewProducer("app")
	t.Cleanup(p.Close)
	topic := &ops.TopicInfo{TopicName: "orders", Migration: ops.Migration{SourceClusterID: "source"}}
	return f, func() int16 {
		sent := &write.Batch{Topic: "orders", Records: batchtest.Of(1, nil), Deadline: time.Now().Add(time.Minute)}
		b := &batch{Batch: sent, topic: topic}
		_, _ = p.link.produce(t.Context(), []*batch{b})
		return b.result.Code
	}
}

func TestBatchesDoNotWaitForAFrozenSource(t *testing.T) {
	f, forward := startFreezable(t)
	require.Zero(t, forward())
	f.all.Lock()
	thaw := sync.OnceFunc(f.all.Unlock)
	defer thaw()
	began := time.Now()
	require.Equal(t, kerr.RequestTimedOut.Code, forward())
	for range 20 {
		require.Equal(t, kerr.NotEnoughReplicas.Code, forward())
	}
	require.Less(t, time.Since(began), 15*time.Second)
	thaw()
	require.Eventually(t, func() bool { return forward() == 0 }, time.Minute, pollInterval)
}

func TestBatchesWaitForASlowSource(t *testing.T) {
	f, forward := startFreezable(t)
	f.writes.Lock()
	time.AfterFunc(2*suspectAfter+silentAfter, f.writes.Unlock)
	require.Zero(t, forward())
}
