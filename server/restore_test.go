package server_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/datadir"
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
	start := func(c server.Config) *server.Server { return startUnready(t, c) }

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
	require.Empty(t, c.Node().Status().ClusterID, "the key was found stale")
	require.NoError(t, c.Close())
	unset := last
	unset.RestoreClusterID = ""
	require.NoError(t, start(unset).Close())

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

// standbyOf is an empty node on the store of a cluster that has archived one record.
func standbyOf(t *testing.T, live *server.Server, of server.Config) server.Config {
	produce(t, live, "tea")
	_, err := runWorker(t, live, "archiver")
	require.NoError(t, err)
	c := testConfig(t)
	c.ObjectStore, c.StoreProbeInterval, c.RestoreClusterID = of.ObjectStore, 20*time.Millisecond, live.Node().Status().ClusterID
	return c
}

// clusterAfterStart is the cluster of a node that is started and stopped again, or "".
func clusterAfterStart(t *testing.T, c server.Config) string {
	s, err := server.Start(t.Context(), c)
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	return s.Node().Status().ClusterID
}

func TestAStandbySparesAClusterThatMissesTheRollCall(t *testing.T) {
	t.Parallel()
	deaf := testConfig(t)
	deaf.StoreProbeInterval = time.Hour
	deaf.Node.RaftSecretFile = filepath.Join(t.TempDir(), "secret") // which the standby lacks
	require.NoError(t, os.WriteFile(deaf.Node.RaftSecretFile, []byte(strings.Repeat("s", 32)), 0o600))
	live := startReady(t, deaf)
	standby := standbyOf(t, live, deaf)
	require.Empty(t, clusterAfterStart(t, standby), "its raft port responds")

	require.NoError(t, live.Close())
	require.Empty(t, clusterAfterStart(t, standby), "a stale key stays so")
	require.NoError(t, os.Remove(filepath.Join(standby.Node.DataDir, datadir.RestoreNoteFile)))
	require.NotEmpty(t, clusterAfterStart(t, standby))
}

// failingPuts is a store that rejects the keys which contain a text.
type failingPuts struct {
	objectstore.Store
	containing string
}

func (f failingPuts) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if strings.Contains(key, f.containing) {
		return errors.New("interrupted")
	}
	return f.Store.Put(ctx, key, body, size)
}

func TestAnInterruptedRestoreGoesOnWhileItsClaimIsTheNewest(t *testing.T) {
	t.Parallel()
	lost := testConfig(t)
	old := startReady(t, lost)
	first := standbyOf(t, old, lost)
	require.NoError(t, old.Close())
	objects, err := objectstore.OpenDirectory(lost.ObjectStore.Directory)
	require.NoError(t, err)
	defer objects.Close()
	interrupt := func(c server.Config, at string) {
		c.Objects = failingPuts{objects, at}
		_, err := server.Start(t.Context(), c)
		require.ErrorContains(t, err, "the prefix may be claimed already")
	}
	for _, at := range []string{"/ended", "/bases/", "/owners/"} {
		interrupt(first, at)
	}
	other, overtaken := first, first
	other.Node.DataDir, overtaken.Node.DataDir = t.TempDir(), t.TempDir()
	require.Empty(t, clusterAfterStart(t, other), "the claim is another node's")
	note, err := os.ReadFile(filepath.Join(first.Node.DataDir, datadir.RestoreNoteFile))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(overtaken.Node.DataDir, datadir.RestoreNoteFile), note, 0o600))

	restored := startReady(t, first)
	topic, err := restored.Plane().DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
	require.NoError(t, err)
	require.EqualValues(t, 1, topic.Logs[0].HighWatermark)
	require.NoFileExists(t, filepath.Join(first.Node.DataDir, datadir.RestoreNoteFile))
	require.Empty(t, clusterAfterStart(t, overtaken), "its claim is no longer the newest")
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

// lostCluster has three stopped nodes, whose configurations name their own cluster in RestoreClusterID. The node at index
// behind has missed the only record. Only b is a broker, and stops while it has a quorum to leave through.
func lostCluster(t *testing.T, behind int) []server.Config {
	base := testConfig(t)
	base.Node.Peers = []raftnode.Peer{{ID: "a", Addr: freeAddr(t)}, {ID: "b", Addr: freeAddr(t)}, {ID: "c", Addr: freeAddr(t)}}
	var configs []server.Config
	var nodes []*server.Server
	for _, p := range base.Node.Peers {
		c := base
		c.Node.NodeID = p.ID
		c.Node.RaftAddr = p.Addr
		c.Node.DataDir = t.TempDir()
		if p.ID != "b" {
			c.KafkaAddr = ""
		}
		configs = append(configs, c)
		nodes = append(nodes, startUnready(t, c))
	}
	for i, s := range nodes {
		require.NoError(t, s.WaitReady(t.Context()))
		configs[i].RestoreClusterID = s.Node().Status().ClusterID
	}
	other := nodes[2-behind]
	require.NoError(t, nodes[behind].Close())
	produce(t, nodes[1], "tea")
	archiveAll(t, nodes[1], other)
	require.NoError(t, nodes[1].Close())
	require.NoError(t, other.Close())
	return configs
}

func startUnready(t *testing.T, c server.Config) *server.Server {
	s, err := server.Start(t.Context(), c)
	require.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	return s
}

func emptied(t *testing.T, c server.Config) server.Config {
	c.Node.DataDir = t.TempDir()
	return c
}

func archiveAll(t *testing.T, nodes ...*server.Server) {
	require.Eventually(t, func() bool {
		return slices.ContainsFunc(nodes, func(s *server.Server) bool {
			_, err := runWorker(t, s, "archiver")
			return err == nil
		})
	}, time.Minute, 50*time.Millisecond)
}

func TestLastNodeWithStateRecoversOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a silent peer")
	}
	t.Parallel()
	configs := lostCluster(t, 2)
	lost := configs[0].RestoreClusterID
	unset := configs[1]
	unset.RestoreClusterID = ""
	unset.KafkaAddr = ""
	b := startUnready(t, unset)
	require.Equal(t, lost, clusterAfterStart(t, configs[0]), "b has state, so the two are a quorum")
	require.NoError(t, b.Close())

	b = startUnready(t, emptied(t, configs[1]))
	a := startUnready(t, configs[0])
	awaitReason(t, a, "restore.cluster.id was ignored at this node's start: node c did not respond")
	c := startUnready(t, emptied(t, configs[2]))
	awaitReason(t, b, "restart the last node that has data with restore.cluster.id="+lost)
	require.NoError(t, a.Close())

	a = startUnready(t, configs[0])
	recovered := a.Node().Status().ClusterID
	require.NotEqual(t, lost, recovered)
	for _, s := range []*server.Server{a, b, c} {
		require.NoError(t, s.WaitReady(t.Context()))
	}
	produce(t, b, "more tea")
	topic, err := a.Plane().DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
	require.NoError(t, err)
	require.EqualValues(t, 2, topic.Logs[0].HighWatermark)
	require.NoError(t, b.Close())
	require.NoError(t, a.Close())
	require.Equal(t, recovered, clusterAfterStart(t, configs[0]))
}

func TestInterruptedRecoveryContinues(t *testing.T) {
	t.Parallel()
	configs := lostCluster(t, 2)
	dir := configs[0].Node.DataDir
	id, err := datadir.Read(dir)
	require.NoError(t, err)
	id.Cluster[0]++
	require.NoError(t, id.Save(dir))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "recovering"), []byte(configs[0].RestoreClusterID), 0o600))
	startReady(t, configs[0])
	produce(t, startReady(t, emptied(t, configs[1])), "more tea")
	require.NoFileExists(t, filepath.Join(dir, "recovering"))
}

func TestNodeBehindTheArchiveDoesNotRecover(t *testing.T) {
	t.Parallel()
	configs := lostCluster(t, 0)
	b := startUnready(t, emptied(t, configs[1]))
	unset := emptied(t, configs[2])
	unset.RestoreClusterID = ""
	c := startUnready(t, unset)
	a := startUnready(t, configs[0])
	awaitReason(t, a, "the archive has writes that this node lacks")

	require.NoError(t, c.Close())
	c = startUnready(t, emptied(t, configs[2]))
	require.NoError(t, a.Close())
	awaitReason(t, c, "node a had state; to arm it again")
	awaitReason(t, b, "restore.cluster.id names it")
}

func TestRecoverySparesAMajorityThatRunsElsewhere(t *testing.T) {
	t.Parallel()
	configs := lostCluster(t, 2)
	lost := configs[0].RestoreClusterID
	running := configs[1]
	running.RestoreClusterID = ""
	startUnready(t, running)

	moved := []raftnode.Peer{{ID: "a", Addr: freeAddr(t)}, {ID: "b", Addr: freeAddr(t)}, {ID: "c", Addr: freeAddr(t)}}
	for i := range configs {
		configs[i].Node.Peers = moved
		configs[i].Node.RaftAddr = moved[i].Addr
		configs[i].KafkaAddr = ""
		if i > 0 {
			configs[i].RestoreClusterID = ""
			startUnready(t, emptied(t, configs[i]))
		}
	}
	if a, err := server.Start(t.Context(), configs[0]); err == nil { // it may refuse its new address
		require.NoError(t, a.Close())
	}
	id, err := datadir.Read(configs[0].Node.DataDir)
	require.NoError(t, err)
	require.Equal(t, lost, id.ClusterText())
}

func TestSoleNodeDoesNotRecover(t *testing.T) {
	t.Parallel()
	c := testConfig(t)
	c.Node.RaftAddr = freeAddr(t)
	c.Node.Peers = []raftnode.Peer{{ID: c.Node.NodeID, Addr: c.Node.RaftAddr}}
	s := startReady(t, c)
	c.RestoreClusterID = s.Node().Status().ClusterID
	require.NoError(t, s.Close())
	require.Equal(t, c.RestoreClusterID, clusterAfterStart(t, c))
}
