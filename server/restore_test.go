package server_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server"
)

func TestAutomaticRestore(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for roll calls")
	}
	t.Parallel()
	base := testConfig(t)
	base.StoreProbeInterval = 400 * time.Millisecond
	old := startReady(t, base)
	produce(t, old, "tea")
	_, err := runWorker(t, old, "archiver")
	require.NoError(t, err)

	base.RestoreClusterID = old.Node().Status().ClusterID
	base.Node.Peers = []raftnode.Peer{{ID: "a", Addr: freeAddr(t)}, {ID: "b", Addr: freeAddr(t)}, {ID: "c", Addr: freeAddr(t)}}
	empty := func(i int) server.Config {
		c := base
		c.Node.NodeID, c.Node.RaftAddr, c.Node.DataDir = c.Node.Peers[i].ID, c.Node.Peers[i].Addr, t.TempDir()
		return c
	}
	start := func(c server.Config) *server.Server {
		s, err := server.Start(t.Context(), c)
		require.NoError(t, err)
		t.Cleanup(func() { s.Close() })
		return s
	}

	a, last := start(empty(0)), empty(2)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, err = server.Start(ctx, last)
	require.ErrorIs(t, err, context.DeadlineExceeded, "a silent peer may have state")

	b, c := start(empty(1)), start(last)
	require.Empty(t, c.Node().Status().ClusterID, "the cluster is idle, but running")
	produce(t, old, "more tea")
	require.NoError(t, c.Close())
	require.NoError(t, old.Close())

	c = start(last)
	restored := c.Node().Status().ClusterID
	require.NotEmpty(t, restored)
	for _, s := range []*server.Server{a, b, c} {
		require.NoError(t, s.WaitReady(t.Context()))
		topic, err := s.Plane().DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
		require.NoError(t, err)
		require.EqualValues(t, 2, topic.Logs[0].HighWatermark)
	}

	require.NoError(t, c.Close())
	c = start(last)
	require.Equal(t, restored, c.Node().Status().ClusterID, "a node with state ignores the key")

	require.NoError(t, c.Close())
	replaced := empty(2)
	replaced.RestoreClusterID = restored
	c = start(replaced)
	require.Contains(t, []string{"", restored}, c.Node().Status().ClusterID, "its peers have state")

	for _, s := range []*server.Server{a, b, c} {
		require.NoError(t, s.Close())
	}
	start(empty(0))
	start(empty(1))
	require.Empty(t, start(empty(2)).Node().Status().ClusterID, "the key names an earlier owner")
}

func TestRestoreFromAnEmptyPrefixFormsNoCluster(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	c.RestoreClusterID = "0123456789abcdef0123456789abcdef"
	_, err := server.Start(t.Context(), c)
	require.ErrorContains(t, err, "has no archive")
}

func TestAdministratorsFollowTheirFiles(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	c.AdminPasswordsDir, c.KafkaAddr = t.TempDir(), ""
	require.NoError(t, os.Mkdir(filepath.Join(c.AdminPasswordsDir, "..data"), 0o700))
	for _, password := range []string{"first", "second"} {
		require.NoError(t, os.WriteFile(filepath.Join(c.AdminPasswordsDir, "ada"), []byte("\ufeff"+password+"\r\n"), 0o600))
		s := startReady(t, c)
		isSet := func() bool { return s.Plane().Guard().HasPassword(t.Context(), "ada", password) }
		require.Eventually(t, isSet, time.Minute, 10*time.Millisecond)
		require.NoError(t, s.Close())
	}
}

func TestAdministratorFilesAreCheckedAsFiles(t *testing.T) {
	t.Parallel()
	for _, file := range []struct{ name, password, says string }{
		{"ada", "\n", "ada is empty"},
		{"ada", strings.Repeat("x", access.MaxPasswordBytes+1), "ada: the password is longer"},
		{"User:ada", "sesame", "must not contain a colon"},
	} {
		c := testConfig(t)
		c.AdminPasswordsDir = t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(c.AdminPasswordsDir, file.name), []byte(file.password), 0o600))
		require.NoError(t, c.Validate(), "it reads no file")
		require.ErrorContains(t, c.CheckFiles(t.Context()), file.says)
		_, err := server.Start(t.Context(), c)
		require.ErrorContains(t, err, file.says)
	}
}

func TestOneBadAdministratorFileHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	c.AdminPasswordsDir, c.KafkaAddr = t.TempDir(), ""
	s := startReady(t, c)
	require.NoError(t, os.WriteFile(filepath.Join(c.AdminPasswordsDir, "ada"), nil, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(c.AdminPasswordsDir, "grace"), []byte("sesame"), 0o600))
	isSet := func() bool { return s.Plane().Guard().HasPassword(t.Context(), "grace", "sesame") }
	require.Eventually(t, isSet, 30*time.Second, 10*time.Millisecond)
}
