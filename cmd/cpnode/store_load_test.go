package main

import (
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/cmd/cpnode/config"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/storecheck"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/objectstore/s3sim"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/server/localcluster"
)

var shortLoad = storecheck.Workload{BytesPerSecond: 1e6, Duration: 2 * time.Second}

func skipLoadIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: puts three nodes under load")
	}
}

// simulatedStore starts a bucket, and configures the prefix prod/ in it.
func simulatedStore(t *testing.T) (*s3sim.Server, config.Config) {
	t.Helper()
	bucket, err := s3sim.Start(s3sim.Config{})
	require.NoError(t, err)
	t.Cleanup(func() { bucket.Close() })
	s3, c := bucket.S3Config(), config.Default()
	c.ObjectSecretFile = filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(c.ObjectSecretFile, []byte(s3.SecretKey), 0o600))
	c.ObjectStore.URL = "s3://" + s3.Bucket + "/prod?region=" + s3.Region + "&endpoint=" + s3.Endpoint
	c.ObjectStore.S3.AccessKey = s3.AccessKey
	c.ResolveObjectStore()
	return bucket, c
}

func keysOfLoadChecks(t *testing.T, c config.Config) (keys []string) {
	t.Helper()
	objects, err := c.LazyObjectStore()
	require.NoError(t, err)
	defer objects.Close()
	require.NoError(t, objects.List(t.Context(), storecheck.LoadPrefix, "", func(o objectstore.Object) bool {
		keys = append(keys, o.Key)
		return true
	}))
	return keys
}

// isRecordUpload reports whether a node of a load check puts an object of records.
func isRecordUpload(r s3sim.Request) bool {
	_, key, isOfCheck := strings.Cut(r.Key, storecheck.LoadPrefix)
	return r.Method == http.MethodPut && isOfCheck && !strings.Contains(key, "cpnode-archive/")
}

func TestStoreLoadPassesBesideARunningCluster(t *testing.T) {
	t.Parallel()
	skipLoadIfShort(t)
	bucket, c := simulatedStore(t)
	production := c.Server()
	production.Node.NodeID, production.Node.DataDir, production.Node.ClockSettle = "production", t.TempDir(), 0
	production.Node.RaftAddr, production.HTTPAddr, production.KafkaAddr = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	production.OrphanScanner.Interval, production.Kafka.DrainTime = 100*time.Millisecond, 0
	production.Logger = slog.New(slog.DiscardHandler)
	node, err := server.Start(t.Context(), production)
	require.NoError(t, err)
	t.Cleanup(func() { node.Close() })
	require.NoError(t, node.WaitReady(t.Context()))
	endpoint := "http://" + node.Addresses().HTTP.Listen
	mustRun(t, "topic", "create", "orders", "--endpoints", endpoint)
	typing(t, exitOK, "tea\n", "topic produce orders --endpoints "+endpoint)
	var uploads atomic.Int64
	bucket.SetHook(func(r s3sim.Request) s3sim.Fault {
		if isRecordUpload(r) {
			uploads.Add(1)
		}
		return s3sim.Fault{}
	})

	var checked storecheck.Result
	require.NoError(t, checked.CheckLoad(t.Context(), c, shortLoad, io.Discard))
	require.True(t, checked.OK, checked.Problem)
	load := checked.Load
	require.True(t, strings.HasPrefix(load.Prefix, "prod/"+ops.ArchivePrefix), "no release looks for orphans there")
	require.Len(t, load.Requests, 4)
	require.Equal(t, load.Records, load.Produce.Count)
	require.Positive(t, load.ReplayBytesPerSecond)
	require.Positive(t, uploads.Load())
	require.Greater(t, load.Bill.PutsPerSecond, 0.2, "the archive's alone")
	require.Positive(t, load.Bill.GetsPerSecond)
	require.Empty(t, keysOfLoadChecks(t, c))

	require.NoError(t, node.Ready())
	require.Contains(t, mustRun(t, "cluster", "status", "--endpoints", endpoint, "-o", "json"), `"state": "owner"`)
	require.Equal(t, "tea\n", mustRun(t, "topic", "consume", "orders", "--exit", "--endpoints", endpoint))
}

func TestStoreLoadNamesADenialAndCleansUp(t *testing.T) {
	t.Parallel()
	skipLoadIfShort(t)
	bucket, c := simulatedStore(t)
	var denied atomic.Bool
	bucket.SetHook(func(r s3sim.Request) s3sim.Fault {
		if isRecordUpload(r) {
			denied.Store(true)
		}
		if denied.Load() && r.Method == http.MethodPut {
			return s3sim.Fault{Status: http.StatusForbidden}
		}
		return s3sim.Fault{}
	})
	var checked storecheck.Result
	require.NoError(t, checked.CheckLoad(t.Context(), c, shortLoad, io.Discard))
	require.False(t, checked.OK)
	require.Regexp(t, "^producing and consuming: node . cannot use the object store; PUT failed: ", checked.Problem)
	require.Empty(t, keysOfLoadChecks(t, c))
}

// The environment is that of a production node, and would keep the check's nodes from starting.
func TestStoreLoadCleansUpAfterAnInterrupt(t *testing.T) {
	t.Parallel()
	skipLoadIfShort(t)
	bucket, c := simulatedStore(t)
	var uploaded atomic.Bool
	bucket.SetHook(func(r s3sim.Request) s3sim.Fault {
		uploaded.CompareAndSwap(false, isRecordUpload(r))
		return s3sim.Fault{}
	})
	var output strings.Builder
	scratch, cmd := t.TempDir(), exec.CommandContext(t.Context(), childBinary(t), "store", "check", "--load")
	cmd.Stderr, cmd.SysProcAttr = &output, localcluster.DiesWithUs()
	cmd.Env = append(os.Environ(), "TMPDIR="+scratch, "CPNODE_OBJECT_STORE_URL="+c.ObjectStore.URL,
		"CPNODE_OBJECT_STORE_ACCESS_KEY="+c.ObjectStore.S3.AccessKey, "CPNODE_OBJECT_STORE_SECRET_KEY_FILE="+c.ObjectSecretFile)
	require.NoError(t, cmd.Start())
	require.Eventually(t, uploaded.Load, time.Minute, 10*time.Millisecond)
	require.NoError(t, cmd.Process.Signal(os.Interrupt))
	require.Error(t, cmd.Wait())
	require.Equal(t, exitInterrupted, cmd.ProcessState.ExitCode(), output.String())
	require.Empty(t, keysOfLoadChecks(t, c))
	require.Len(t, filesBelow(t, scratch), 1)
}
