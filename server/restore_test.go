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
	"github.com/cpnode/cpnode/internal/health/problem"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/raftnode/datadir"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

func TestAutomaticRestore(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for roll calls")
	}
	testbed.Run(t, func(t *testbed.Bed) {
		base := t.NodeConfig()
		base.StoreProbeInterval = 400 * time.Millisecond
		old := t.StartReadyNode(base)
		produce(t, old, "tea")
		_, err := runWorker(t, old, "archiver")
		require.NoError(t, err)

		base.RestoreClusterID = old.Node().Status().ClusterID
		peers := t.ThreePeers()
		empty := func(i int) server.Config { return t.MemberConfig(base, peers, i) }
		start := t.StartNode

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
			t.AwaitReady(s)
			topic, err := s.Plane().DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
			require.NoError(t, err)
			require.EqualValues(t, 2, topic.Logs[0].HighWatermark-topic.Logs[0].GapOffsets)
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
	})
}

// standbyOf is an empty node on the store of a cluster that has archived one record.
func standbyOf(t *testbed.Bed, live *server.Server, of server.Config) server.Config {
	produce(t, live, "tea")
	_, err := runWorker(t, live, "archiver")
	require.NoError(t, err)
	c := t.NodeConfig()
	c.ObjectStore, c.StoreProbeInterval, c.RestoreClusterID = of.ObjectStore, 20*time.Millisecond, live.Node().Status().ClusterID
	return c
}

// clusterAfterStart is the cluster of a node that is started and stopped again, or "".
func clusterAfterStart(t *testbed.Bed, c server.Config) string {
	s := t.StartNode(c)
	defer func() { require.NoError(t, s.Close()) }()
	return s.Node().Status().ClusterID
}

func TestAStandbySparesAClusterThatMissesTheRollCall(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		deaf := t.NodeConfig()
		deaf.StoreProbeInterval = time.Hour
		deaf.Node.RaftSecretFile = filepath.Join(t.TempDir(), "secret") // which the standby lacks
		require.NoError(t, os.WriteFile(deaf.Node.RaftSecretFile, []byte(strings.Repeat("s", 32)), 0o600))
		live := t.StartReadyNode(deaf)
		standby := standbyOf(t, live, deaf)
		require.Empty(t, clusterAfterStart(t, standby), "its raft port responds")

		require.NoError(t, live.Close())
		require.Empty(t, clusterAfterStart(t, standby), "a stale key stays so")
		require.NoError(t, os.Remove(filepath.Join(standby.Node.DataDir, datadir.RestoreNoteFile)))
		require.NotEmpty(t, clusterAfterStart(t, standby))
	})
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
	testbed.Run(t, func(t *testbed.Bed) {
		lost := t.NodeConfig()
		old := t.StartReadyNode(lost)
		first := standbyOf(t, old, lost)
		require.NoError(t, old.Close())
		objects := t.OpenDirectory(lost.ObjectStore.Directory)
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

		restored := t.StartReadyNode(first)
		topic, err := restored.Plane().DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
		require.NoError(t, err)
		require.EqualValues(t, 1, topic.Logs[0].HighWatermark-topic.Logs[0].GapOffsets)
		require.NoFileExists(t, filepath.Join(first.Node.DataDir, datadir.RestoreNoteFile))
		require.Empty(t, clusterAfterStart(t, overtaken), "its claim is no longer the newest")
	})
}

func TestRestoreFromAnEmptyPrefixFormsNoCluster(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.RestoreClusterID = "0123456789abcdef0123456789abcdef"
		_, err := server.Start(t.Context(), c)
		require.ErrorContains(t, err, "has no archive")
	})
}

func TestAdministratorsFollowTheirFiles(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.AdminPasswordsDir, c.KafkaAddr = t.TempDir(), ""
		require.NoError(t, os.Mkdir(filepath.Join(c.AdminPasswordsDir, "..data"), 0o700))
		for _, password := range []string{"first", "second"} {
			require.NoError(t, os.WriteFile(filepath.Join(c.AdminPasswordsDir, "ada"), []byte("\ufeff"+password+"\r\n"), 0o600))
			s := t.StartReadyNode(c)
			isSet := func() bool { return s.Plane().Guard().HasPassword(t.Context(), "ada", password) }
			t.Eventually("the password", isSet)
			require.NoError(t, s.Close())
		}
	})
}

func TestAdministratorFilesAreCheckedAsFiles(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		for _, file := range []struct{ name, password, says string }{
			{"ada", "\n", "ada is empty"},
			{"ada", strings.Repeat("x", access.MaxPasswordBytes+1), "ada: the password is longer"},
			{"User:ada", "sesame", "must not contain a colon"},
		} {
			c := t.NodeConfig()
			c.AdminPasswordsDir = t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(c.AdminPasswordsDir, file.name), []byte(file.password), 0o600))
			require.NoError(t, c.Validate(), "it reads no file")
			require.ErrorContains(t, c.CheckFiles(t.Context()), file.says)
			_, err := server.Start(t.Context(), c)
			require.ErrorContains(t, err, file.says)
		}
	})
}

func TestOneBadAdministratorFileHoldsUpNoOther(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.AdminPasswordsDir, c.KafkaAddr = t.TempDir(), ""
		s := t.StartReadyNode(c)
		require.NoError(t, os.WriteFile(filepath.Join(c.AdminPasswordsDir, "ada"), nil, 0o600))
		require.NoError(t, os.WriteFile(filepath.Join(c.AdminPasswordsDir, "grace"), []byte("sesame"), 0o600))
		isSet := func() bool { return s.Plane().Guard().HasPassword(t.Context(), "grace", "sesame") }
		t.Eventually("the password", isSet)
	})
}

// lostCluster has three stopped nodes, whose configurations name their own cluster in RestoreClusterID. The node at index
// behind has missed the only record. Only b is a broker, and stops while it has a quorum to leave through.
func lostCluster(t *testbed.Bed, behind int) []server.Config {
	base := t.NodeConfig()
	peers := t.ThreePeers()
	var configs []server.Config
	var nodes []*server.Server
	for i, p := range peers {
		c := t.MemberConfig(base, peers, i)
		if p.ID != "b" {
			c.KafkaAddr = ""
		}
		configs = append(configs, c)
		nodes = append(nodes, t.StartNode(c))
	}
	for i, s := range nodes {
		t.AwaitReady(s)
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

func emptied(t *testbed.Bed, c server.Config) server.Config {
	c.Node.DataDir = t.TempDir()
	return c
}

func archiveAll(t *testbed.Bed, nodes ...*server.Server) {
	t.Eventually("a node to archive", func() bool {
		return slices.ContainsFunc(nodes, func(s *server.Server) bool {
			_, err := runWorker(t, s, "archiver")
			return err == nil
		})
	})
}

func TestLastNodeWithStateRecoversOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a silent peer")
	}
	testbed.Run(t, func(t *testbed.Bed) {
		configs := lostCluster(t, 2)
		lost := configs[0].RestoreClusterID
		unset := configs[1]
		unset.RestoreClusterID = ""
		unset.KafkaAddr = ""
		b := t.StartNode(unset)
		require.Equal(t, lost, clusterAfterStart(t, configs[0]), "b has state, so the two are a quorum")
		require.NoError(t, b.Close())

		b = t.StartNode(emptied(t, configs[1]))
		a := t.StartNode(configs[0])
		awaitReason(t, a, "restore.cluster.id was ignored at this node's start: node c did not respond")
		c := t.StartNode(emptied(t, configs[2]))
		awaitReason(t, b, "restart the last node that has data with restore.cluster.id="+lost)
		require.NoError(t, a.Close())

		a = t.StartNode(configs[0])
		recovered := a.Node().Status().ClusterID
		require.NotEqual(t, lost, recovered)
		t.AwaitReady(a, b, c)
		produce(t, b, "more tea")
		topic, err := a.Plane().DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "orders"})
		require.NoError(t, err)
		require.EqualValues(t, 2, topic.Logs[0].HighWatermark-topic.Logs[0].GapOffsets)
		require.NoError(t, b.Close())
		require.NoError(t, a.Close())
		require.Equal(t, recovered, clusterAfterStart(t, configs[0]))
	})
}

func TestInterruptedRecoveryContinues(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		configs := lostCluster(t, 2)
		dir := configs[0].Node.DataDir
		id, err := datadir.Read(dir)
		require.NoError(t, err)
		id.Cluster[0]++
		require.NoError(t, id.Save(dir))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "recovering"), []byte(configs[0].RestoreClusterID), 0o600))
		t.StartReadyNode(configs[0])
		produce(t, t.StartReadyNode(emptied(t, configs[1])), "more tea")
		require.NoFileExists(t, filepath.Join(dir, "recovering"))
	})
}

func TestNodeBehindTheArchiveDoesNotRecover(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		configs := lostCluster(t, 0)
		b := t.StartNode(emptied(t, configs[1]))
		unset := emptied(t, configs[2])
		unset.RestoreClusterID = ""
		c := t.StartNode(unset)
		a := t.StartNode(configs[0])
		awaitReason(t, a, "the archive has writes that this node lacks")

		require.NoError(t, c.Close())
		c = t.StartNode(emptied(t, configs[2]))
		require.NoError(t, a.Close())
		awaitReason(t, c, "node a had state; to enable it again")
		awaitReason(t, b, "restore.cluster.id names it")
		require.Equal(t, problem.PrefixOwned, problem.CodeOf(b.Ready(), ""))
	})
}

func TestRecoverySparesAMajorityThatRunsElsewhere(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		configs := lostCluster(t, 2)
		lost := configs[0].RestoreClusterID
		running := configs[1]
		running.RestoreClusterID = ""
		t.StartNode(running)

		moved := t.ThreePeers()
		for i := range configs {
			configs[i].Node.Peers = moved
			configs[i].Node.RaftAddr = moved[i].Addr
			configs[i].KafkaAddr = ""
			if i > 0 {
				configs[i].RestoreClusterID = ""
				t.StartNode(emptied(t, configs[i]))
			}
		}
		if a, err := server.Start(t.Context(), configs[0]); err == nil { // it may refuse its new address
			require.NoError(t, a.Close())
		}
		id, err := datadir.Read(configs[0].Node.DataDir)
		require.NoError(t, err)
		require.Equal(t, lost, id.ClusterText())
	})
}

func TestSoleNodeDoesNotRecover(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		c := t.NodeConfig()
		c.Node.RaftAddr = t.FreeAddr()
		c.Node.Peers = []raftnode.Peer{{ID: c.Node.NodeID, Addr: c.Node.RaftAddr}}
		s := t.StartReadyNode(c)
		c.RestoreClusterID = s.Node().Status().ClusterID
		require.NoError(t, s.Close())
		require.Equal(t, c.RestoreClusterID, clusterAfterStart(t, c))
	})
}
