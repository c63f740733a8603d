package main

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/ops"
)

// An inline record is in a backup, in no dump, and no object is missed for it.
func TestInlineRecordsAndTheTools(t *testing.T) {
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	dir, backup, value := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "backup"), strings.Repeat("s", 90)
	n := startDev(t, dir, "--kafka.listen.addr="+addr, "--inline.gather.max.age.ms=3600000")
	e := "--endpoints=" + n.URL()
	mustRun(t, "topic", "create", "slow", "--config=diskless.latency=bucket", e)
	producer := kafkaClient(t, addr, kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(t,
		producer.ProduceSync(t.Context(), kgo.StringRecord(value), &kgo.Record{Topic: "slow", Value: []byte("kept out")}).FirstErr())
	for _, state := range []string{"inline", "uploaded"} {
		files, err := n.client.ListFiles(t.Context(), &ops.ListFilesRequest{State: state})
		require.NoError(t, err)
		require.Len(t, files.Files, 1, state)
	}
	require.Contains(t, mustRun(t, "files", "list", "--state=inline", "--alive", e), "100%")
	objects := []string{"--object.store.type=directory", "--object.store.directory=" + filepath.Join(dir, "objects")}
	mustRun(t, append([]string{"check", "--objects", e}, objects...)...)
	mustRun(t, "backup", backup, e)
	require.NoError(t, n.Stop())

	encoded := base64.StdEncoding.EncodeToString([]byte(value[:30]))
	require.Contains(t, mustRun(t, "dump", dir, "--log", "--with-secrets"), encoded)
	require.NotContains(t, mustRun(t, "dump", dir, "--log")+mustRun(t, "dump", dir, "--state"), encoded)

	restored := filepath.Join(t.TempDir(), "restored")
	require.Contains(t, mustRun(t, append([]string{"restore", backup, "--data-dir", restored, "--node-id=dev"}, objects...)...),
		"1 needed, none missing")
	state, err := os.ReadFile(filepath.Join(restored, "state.db"))
	require.NoError(t, err)
	require.True(t, strings.Contains(string(state), value) && !strings.Contains(string(state), "kept out"))
}

// The client id is not UTF-8, which a heartbeat could not carry.
func TestProducerThatIsHeldBackIsNamed(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: it waits for puts and for a broker's heartbeat")
	}
	addr, err := loopback.FreeAddr()
	require.NoError(t, err)
	n := startDev(t, filepath.Join(t.TempDir(), "data"), "--kafka.listen.addr="+addr, "--produce.commit.interval.ms=250")
	producer := kafkaClient(t, addr, kgo.ClientID("\xff"+strings.Repeat("é", 100)),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(16<<10))
	go func() {
		for value := make([]byte, 1000); t.Context().Err() == nil; {
			producer.Produce(t.Context(), &kgo.Record{Value: value}, nil)
		}
	}()
	var named []ops.HeldBackProducer
	require.Eventually(t, func() bool {
		status, err := n.client.ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
		if err == nil {
			named = status.HeldBack
		}
		return len(named) == 1
	}, time.Minute, 100*time.Millisecond)
	require.Equal(t, [2]string{`\xff` + strings.Repeat("é", 100), "orders"}, [2]string{named[0].ClientID, named[0].Topic})
}
