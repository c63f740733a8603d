package main

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/command/recovery"
	"github.com/cpnode/cpnode/cmd/cpnode/internal/output"
	"github.com/cpnode/cpnode/cmd/cpnode/restore"
	"github.com/cpnode/cpnode/internal/net/loopback"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
)

// archivedCluster leaves a stopped cluster's archive in a directory, with a topic and one object.
func archivedCluster(t *testing.T) (objects string, storeFlags []string) {
	objects = t.TempDir()
	c := server.DefaultConfig()
	c.Node.NodeID, c.Node.DataDir, c.Node.RaftAddr, c.HTTPAddr = "a", t.TempDir(), "127.0.0.1:0", "127.0.0.1:0"
	c.ObjectStore, c.Logger = objectstore.Config{Type: objectstore.TypeDirectory, Directory: objects}, slog.New(slog.DiscardHandler)
	s, err := server.Start(t.Context(), c)
	require.NoError(t, err)
	defer func() { require.NoError(t, s.Close()) }()
	require.NoError(t, s.WaitReady(t.Context()))
	endpoint, topic := "--endpoints=http://"+s.Addresses().HTTP.Advertised, store.TopicID{7}
	_, err = s.Plane().CreateTopics(t.Context(),
		&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: topic, TopicName: "orders", NumPartitions: 1}}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(objects, "one"), []byte("record"), 0o600))
	_, err = s.Plane().CommitFile(t.Context(),
		&ops.CommitFileRequest{ObjectKey: "one", Format: 1, FileSize: 6, Batches: []ops.CommitBatch{ops.PlainBatch(topic, 0, 1).At(0, 6)}})
	require.NoError(t, err)

	storeFlags = []string{"--object.store.url", "file://" + objects}
	require.Contains(t, mustRun(t, "worker", "run", "archiver", endpoint), "archived")
	require.Contains(t, mustRun(t, "cluster", "status", endpoint), "archive: up to date at index")
	require.Contains(t, mustRun(t, slices.Concat([]string{"check", "--objects", "--older-than=0", "--delete", "--yes", endpoint},
		storeFlags)...), "objects: 1 ")
	return objects, storeFlags
}

func TestRestoreFromBucket(t *testing.T) {
	t.Parallel()
	objects, storeFlags := archivedCluster(t)
	run := func(args ...string) result { return cpnode(t, slices.Concat(args, storeFlags)...) }
	require.Regexp(t, `claim 1: cluster \w+ \(owner\)\n.*\n  restorable: index \d+ to \d+`, run("archive", "status").stdout)
	require.Contains(t, run("archive", "verify").stdout, "objects: 1 needed, none missing\nthe archive is intact")

	var verified struct {
		Reached archive.Point `json:"reached"`
	}
	require.NoError(t, json.Unmarshal([]byte(run("archive", "verify", "-o", "json").stdout), &verified))
	marker := filepath.Join(objects, ops.ArchivePrefix, verified.Reached.ClusterID, "forked")
	require.NoError(t, os.WriteFile(marker, nil, 0o600))
	forked := run("archive", "verify")
	require.Equal(t, exitFailed, forked.code)
	require.Contains(t, forked.stdout, "the archive is FORKED")
	require.Contains(t, run("restore", "--data-dir", t.TempDir(), "--node-id", "a", "--from-bucket").stderr, "warning: two copies")
	require.NoError(t, os.Remove(marker))

	dir := filepath.Join(t.TempDir(), "restored")
	restore := func(args ...string) result {
		return run(append([]string{"restore", "--data-dir", dir, "--node-id", "a"}, args...)...)
	}
	for want, args := range map[string][]string{
		`--to: "yesterday" is not a log index`: {"--from-bucket", "--to", "yesterday"},
		"--to is before the oldest base":       {"--from-bucket", "--to", "-1d"},
		`--to: "" is not`:                      {"--from-bucket", "--to", ""},
		"is in the future":                     {"--from-bucket", "--to", "2999-01-01T00:00:00Z"},
		"is not a cluster ID":                  {"--from-bucket", "--cluster", "../owners"},
		"takes no backup file":                 {"--from-bucket", "state.cpnode"},
		"need --from-bucket":                   {"state.cpnode", "--to", "5"},
		"The previous cluster ends":            {"--from-bucket"},
	} {
		r := restore(args...)
		require.NotEqual(t, exitOK, r.code, want)
		require.Contains(t, r.stderr, want)
	}
	require.NotContains(t, run("archive", "status").stdout, "claim 2", "nothing was claimed without a yes")

	r := restore("--from-bucket", "--yes", "--force", "-o", "json")
	require.Equal(t, exitOK, r.code, r.stderr)
	var restored struct {
		raftnode.RestoreReport
		From *archive.Point `json:"from"`
	}
	require.NoError(t, json.Unmarshal([]byte(r.stdout), &restored))
	require.Equal(t, restored.From.Digest, restored.Digest)
	mustRun(t, "check", dir)
	require.Regexp(t, `(?s)\(ended\).*claim 2: cluster `+restored.ClusterID, run("archive", "status").stdout)

	require.NoError(t, os.Remove(filepath.Join(objects, "one")))
	r = run("archive", "verify")
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stdout, "1 MISSING")
}

func TestRestoreAndRecoverSayWhatTheOwnerMeans(t *testing.T) {
	t.Parallel()
	c := server.DefaultConfig()
	c.Node.NodeID, c.Node.DataDir, c.Node.RaftAddr, c.HTTPAddr = "a", t.TempDir(), "127.0.0.1:0", "127.0.0.1:0"
	c.ObjectStore, c.Logger = objectstore.Config{Type: objectstore.TypeDirectory, Directory: t.TempDir()}, slog.New(slog.DiscardHandler)
	storeFlag, file, stale := "--object.store.url=file://"+c.ObjectStore.Directory, filepath.Join(t.TempDir(), "backup"), t.TempDir()
	serve := func(dir string, use func(s *server.Server, endpoint string)) {
		c := c
		c.Node.DataDir = dir
		s, err := server.Start(t.Context(), c)
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		require.NoError(t, s.WaitReady(t.Context()))
		use(s, "--endpoints=http://"+s.Addresses().HTTP.Advertised)
	}
	serve(c.Node.DataDir, func(_ *server.Server, endpoint string) {
		mustRun(t, "worker", "run", "archiver", endpoint)
		mustRun(t, "backup", file, endpoint)
	})
	require.NoError(t, os.CopyFS(stale, os.DirFS(c.Node.DataDir)))
	serve(c.Node.DataDir, func(s *server.Server, endpoint string) {
		topics := []ops.CreateTopic{{TopicID: store.TopicID{7}, TopicName: "orders", NumPartitions: 1}}
		_, err := s.Plane().CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: topics})
		require.NoError(t, err)
		mustRun(t, "worker", "run", "archiver", endpoint)
	})
	require.Contains(t, cpnode(t, "recover", "--dry-run", stale, storeFlag).stderr, "restore --from-bucket` keeps them")
	require.Empty(t, cpnode(t, "recover", "--dry-run", c.Node.DataDir, storeFlag).stderr)

	for flag, status := range map[string]string{
		"--read-only=false": "archive: read-only", "--read-only": "archive: read-only",
	} {
		dir := t.TempDir()
		r := cpnode(t, "restore", file, "--data-dir", dir, "--node-id", "a", storeFlag, flag)
		require.Equal(t, exitOK, r.code, r.stderr)
		require.Equal(t, flag != "--read-only", strings.Contains(r.stderr, "the new cluster is read-only until"))
		serve(dir, func(_ *server.Server, endpoint string) {
			require.Contains(t, cpnode(t, "cluster", "status", endpoint).stdout, status)
			require.Contains(t, cpnode(t, "check", "--objects", "--delete", "--yes", endpoint, storeFlag).stderr, "deletes nothing")
		})
	}
}

func TestStoreCheck(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.Regexp(t, `(?s)PUT +\S+ +ok\nGET .*LIST .*DELETE +\S+ +ok\nthe object store works`,
		mustRun(t, "store", "check", "--object.store.url", "file://"+dir))

	r := cpnode(t, "store", "check", "--object.store.url", "file://"+filepath.Join(dir, "missing"))
	require.Equal(t, exitFailed, r.code)
	require.Contains(t, r.stderr, "does not exist")

	require.NoError(t, os.RemoveAll(filepath.Join(dir, "cpnode-archive")))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "cpnode-archive"), nil, 0o600)) // nothing can be put below a file
	r = cpnode(t, "store", "check", "--object.store.url", "file://"+dir)
	require.Equal(t, exitFailed, r.code)
	require.Regexp(t, `\nPUT.* failed: .*: check `, r.stdout)
}

// claimant is a node that can be restarted with another prefix, or another data directory.
type claimant struct {
	t      *testing.T
	config server.Config
}

func newClaimant(t *testing.T) *claimant {
	c := server.DefaultConfig()
	c.Node.NodeID, c.Node.DataDir, c.Node.RaftAddr, c.HTTPAddr = "a", t.TempDir(), "127.0.0.1:0", "127.0.0.1:0"
	c.ObjectStore = objectstore.Config{Type: objectstore.TypeDirectory, Directory: t.TempDir(), Prefix: "prod/"}
	c.Logger = slog.New(slog.DiscardHandler)
	return &claimant{t, c}
}

// while runs the node during fn, and gives it the flag that names the node.
func (c *claimant) while(fn func(s *server.Server, at string)) {
	s, err := server.Start(c.t.Context(), c.config)
	require.NoError(c.t, err)
	defer func() { require.NoError(c.t, s.Close()) }()
	require.Eventually(c.t, func() bool { return s.Node().Ready() == nil }, time.Minute, time.Millisecond)
	fn(s, " --endpoints http://"+s.Addresses().HTTP.Advertised)
}

// commit adds and archives a topic with one object for each name.
func (c *claimant) commit(names ...string) {
	c.while(func(s *server.Server, at string) {
		dir := filepath.Join(c.config.ObjectStore.Directory, c.config.ObjectStore.Prefix)
		require.NoError(c.t, os.MkdirAll(dir, 0o700))
		for _, name := range names {
			topic := store.TopicID{name[0]}
			_, err := s.Plane().CreateTopics(c.t.Context(),
				&ops.CreateTopicsRequest{Topics: []ops.CreateTopic{{TopicID: topic, TopicName: name[:1], NumPartitions: 1}}})
			require.NoError(c.t, err)
			require.NoError(c.t, os.WriteFile(filepath.Join(dir, name), []byte("record"), 0o600))
			_, err = s.Plane().CommitFile(c.t.Context(),
				&ops.CommitFileRequest{ObjectKey: name, FileSize: 6, Batches: []ops.CommitBatch{ops.PlainBatch(topic, 0, 1).At(0, 6)}})
			require.NoError(c.t, err)
		}
		if c.config.Archive.Enable {
			typing(c.t, exitOK, "", "worker run archiver"+at)
		}
	})
}

func TestClaimOnAMistypedPrefix(t *testing.T) {
	t.Parallel()
	c := newClaimant(t)
	c.commit("a", "b")
	c.config.ObjectStore.Prefix = "prd/"
	c.while(func(_ *server.Server, at string) {
		runSteps(t, []step{
			{exitFailed, "n\n", "archive claim" + at, `owner of its object store prefix /.*/prd/\?`},
			{exitFailed, "", "archive abandon --yes" + at, "not abandoned, .* is missing its cluster's claim.* archive claim --force"},
			{exitFailed, "", "archive claim --yes" + at, "/prd/ is missing 2 of the 2 objects .* archive claim --force"},
			{exitOK, "", "archive claim --yes --force" + at, "^warning: the store is missing 2 of the 2 objects.*\n.* owns .*/prd/\n"},
		})
	})
	c.config.ObjectStore.Prefix = "prod/"
	require.NoError(t, os.Remove(filepath.Join(c.config.ObjectStore.Directory, "prod/a")))
	c.while(func(_ *server.Server, at string) {
		runSteps(t, []step{
			{exitFailed, "", "worker run archiver" + at, "but has an earlier one"},
			{exitOK, "", "archive claim --yes" + at, "^warning: the store is missing 1 of the 2 objects"},
			{exitOK, "", "worker run archiver" + at, "archived"},
		})
	})
}

func TestClaimOnAForkSaysThatItCannotHelp(t *testing.T) {
	t.Parallel()
	c, old := newClaimant(t), t.TempDir()
	c.commit("a")
	require.NoError(t, os.CopyFS(old, os.DirFS(c.config.Node.DataDir)))
	c.commit("b", "c", "d", "e")
	c.config.Node.DataDir = old
	c.while(func(_ *server.Server, at string) {
		runSteps(t, []step{
			{exitFailed, "", "worker run archiver" + at, "restored from a copy"},
			{exitFailed, "", "archive claim --yes" + at, "a claim alone changes nothing: .* cpnode recover"},
			{exitOK, "", "archive status --object.store.url file://" + c.config.ObjectStore.Directory + "/prod", "FORKED"},
			{exitFailed, "", "archive abandon --yes" + at, "discard those entries with cpnode recover"},
		})
	})
	mustRun(t, "recover", old, "--yes", "--object.store.url=file://"+c.bucket())
	c.while(func(_ *server.Server, at string) {
		runSteps(t, []step{{exitOK, "", "archive claim --yes" + at, "owns"}})
	})
}

func TestRecoveryFromTheCurrentDiskAfterAnOlderCopyHasRun(t *testing.T) {
	t.Parallel()
	c, old, unaware := newClaimant(t), t.TempDir(), t.TempDir()
	current, storeFlag := c.config.Node.DataDir, " --object.store.url file://"+c.bucket()
	c.commit("a")
	require.NoError(t, os.CopyFS(old, os.DirFS(current)))
	require.NoError(t, os.CopyFS(unaware, os.DirFS(current)))
	c.commit("b", "c")
	growPastTheArchive := func(s *server.Server) {
		for i := range byte(20) {
			topics := []ops.CreateTopic{{TopicID: store.TopicID{1, i}, TopicName: "t" + string('a'+i), NumPartitions: 1}}
			_, err := s.Plane().CreateTopics(t.Context(), &ops.CreateTopicsRequest{Topics: topics})
			require.NoError(t, err)
		}
	}
	c.config.Node.DataDir = old
	c.while(func(s *server.Server, at string) {
		runSteps(t, []step{{exitFailed, "", "worker run archiver" + at, "restored from a copy"}})
		growPastTheArchive(s)
	})
	offline := &claimant{t, c.config} // this copy does not see the archive, and so records no fork
	offline.config.Node.DataDir, offline.config.ObjectStore = unaware, objectstore.Config{Type: objectstore.TypeMemory}
	offline.while(func(s *server.Server, _ string) { growPastTheArchive(s) })

	runSteps(t, []step{
		{exitOK, "", "recover --dry-run " + old + storeFlag, "entries that are missing from"},
		{exitOK, "", "recover --dry-run " + unaware + storeFlag, "entries that are missing from"},
		{exitOK, "", "recover --dry-run " + old + " " + current + storeFlag, "(?s)has every archived entry.*recover from " + current},
		{exitOK, "", "archive status" + storeFlag, "FORKED"},
		{exitOK, "", "recover --yes " + current + storeFlag, "has every archived entry"},
	})
	c.config.Node.DataDir = current
	c.while(func(s *server.Server, _ string) {
		require.NoError(t, s.WaitReady(t.Context()))
		require.Equal(t, store.ArchiveOwned, s.Node().Lineage().Archive)
	})
}

// id returns the cluster's id.
func (c *claimant) id() (id string) {
	c.while(func(s *server.Server, _ string) { id = s.Node().Status().ClusterID })
	return id
}

func TestClaimOnThePrefixOfAnUnrelatedCluster(t *testing.T) {
	t.Parallel()
	prod, stage := newClaimant(t), newClaimant(t)
	prod.commit("a")
	owner := prod.id()
	stage.commit() // it has no object that could be missed
	stage.config.ObjectStore = prod.config.ObjectStore
	rejected := "cluster " + owner + " owns /.*/prod/, .* archive claim --force"
	unarchived := newClaimant(t)
	unarchived.config.Archive.Enable = false
	unarchived.commit()
	unarchived.config.Archive.Enable, unarchived.config.ObjectStore = true, prod.config.ObjectStore
	unarchived.while(func(_ *server.Server, at string) {
		runSteps(t, []step{
			{exitFailed, "", "worker run archiver" + at, "archive claim --force ends the other"},
			{exitFailed, "", "archive claim --yes" + at, "(?s)^warning: .*" + owner + ".*" + rejected},
		})
	})
	stage.while(func(s *server.Server, at string) {
		namesOwner := func() bool { return strings.Contains(fmt.Sprint(s.Ready()), "belongs to cluster "+owner) }
		require.Eventually(t, namesOwner, time.Minute, time.Millisecond)
		runSteps(t, []step{
			{exitFailed, "n\n", "archive claim" + at, "Cluster " + owner + " ends"},
			{exitFailed, "", "archive claim --yes" + at, rejected},
			{exitFailed, "", "archive abandon --yes" + at, "not abandoned, .* belongs to cluster " + owner},
			{exitOK, "", "archive claim --yes --force" + at, "owns"},
			{exitOK, "", "archive abandon --yes" + at, "abandoned"},
		})
	})
}

func TestRestoredClusterClaimsWithoutForceOnlyFromItsAncestor(t *testing.T) {
	t.Parallel()
	ancestor, unrelated, file := newClaimant(t), newClaimant(t), filepath.Join(t.TempDir(), "backup")
	unrelated.commit()
	key := ancestor.id() + "/1700000000000-0123456789abcdef/0000000001"
	path := filepath.Join(ancestor.config.ObjectStore.Directory, "prod", key)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	ancestor.commit(key)
	ancestor.while(func(_ *server.Server, at string) { typing(t, exitOK, "", "backup "+file+at) })
	require.NoError(t, os.Remove(path)) // the backup is stale
	for owner, code := range map[*claimant]int{ancestor: exitOK, unrelated: exitFailed} {
		c := newClaimant(t)
		c.config.ObjectStore = owner.config.ObjectStore
		mustRun(t, "restore", file, "--data-dir", c.config.Node.DataDir, "--node-id=a")
		c.while(func(s *server.Server, at string) {
			require.Equal(t, store.ArchiveReadOnly, s.Node().Lineage().Archive)
			require.Contains(t, typing(t, code, "", "archive claim --yes"+at), " owns ")
		})
	}
}

func TestClaimWithTheArchiveOffSaysHowToStartItLater(t *testing.T) {
	t.Parallel()
	c, log := newClaimant(t), filepath.Join(t.TempDir(), "log")
	c.config.Archive.Enable = false
	c.while(func(_ *server.Server, at string) {
		runSteps(t, []step{{exitOK, "", "archive claim --yes" + at, "^warning: archive.enable is false.* archive claim` again"}})
	})
	out, err := os.Create(log)
	require.NoError(t, err)
	defer out.Close()
	c.config.Archive.Enable, c.config.Logger = true, slog.New(slog.NewTextHandler(out, nil))
	c.while(func(_ *server.Server, at string) {
		require.Eventually(t, func() bool {
			text, _ := os.ReadFile(log)
			return strings.Contains(string(text), "nothing is archived although archive.enable is true")
		}, time.Minute, time.Millisecond)
		runSteps(t, []step{{exitOK, "", "archive claim --yes" + at, "^cluster"}, {exitOK, "", "worker run archiver" + at, "archived"}})
	})
}

func TestCheckObjectsDeletesNothingFromASnapshotOfTheStore(t *testing.T) {
	t.Parallel()
	for archives, reason := range map[bool]string{true: "cluster's current archive", false: "the nodes use /.*/prod/, not"} {
		c, snapshot := newClaimant(t), t.TempDir()
		c.config.Archive.Enable, c.config.Node.ClockSettle = archives, 0
		c.config.FileCleaner.Retention, c.config.ArchiveWindow = time.Millisecond, time.Millisecond
		c.config.FileCleaner.Interval, c.config.TopicPurger.Interval = 10*time.Millisecond, 10*time.Millisecond
		live := filepath.Join(c.config.ObjectStore.Directory, "prod")
		c.commit("a", "b")
		c.while(func(s *server.Server, at string) {
			require.Eventually(t, func() bool { return s.Node().StoreReport().Token != "" }, time.Minute, time.Millisecond)
			require.Eventually(t, func() bool { // probes come and go meanwhile
				return os.RemoveAll(snapshot) == nil && os.CopyFS(snapshot, os.DirFS(live)) == nil
			}, time.Minute, time.Millisecond)
			_, err := s.Plane().DeleteRecords(t.Context(),
				&ops.DeleteRecordsRequest{Requests: []ops.DeleteRecords{{TopicID: store.TopicID{'b'}, Offset: 1}}})
			require.NoError(t, err)
			require.Eventually(t, func() bool {
				_, err := os.Stat(filepath.Join(live, "b"))
				return err != nil
			}, time.Minute, time.Millisecond)
			remove := "check --objects --older-than=0 --delete --yes" + at + " --object.store.url file://"
			runSteps(t, []step{{exitFailed, "", remove + snapshot, reason}, {exitOK, "", remove + live, "0 objects missing"}})
			require.FileExists(t, filepath.Join(snapshot, "b"))
		})
	}
}

func TestABackupOfUnknownOriginEndsARunningOwnerOnlyWithForce(t *testing.T) {
	t.Parallel()
	prod, stage, restored, file := newClaimant(t), newClaimant(t), newClaimant(t), filepath.Join(t.TempDir(), "backup")
	stage.while(func(_ *server.Server, at string) { typing(t, exitOK, "", "backup "+file+at) })
	restored.config.ObjectStore = prod.config.ObjectStore
	claim := func(want int, output string) {
		restored.config.Node.DataDir = t.TempDir()
		mustRun(t, "restore", file, "--data-dir", restored.config.Node.DataDir, "--node-id=a")
		restored.while(func(s *server.Server, at string) {
			require.Equal(t, store.ArchiveReadOnly, s.Node().Lineage().Archive)
			runSteps(t, []step{{want, "", "archive claim --yes" + at, output}})
			require.True(t, want != exitOK || statusOfArchive(t, s).Problem == "", "the claim has ended the problem")
		})
	}
	raftAddr, err := loopback.FreeAddr() // the archive must have the address of its next start
	require.NoError(t, err)
	prod.config.Node.RaftAddr = raftAddr
	prod.commit()
	prod.while(func(*server.Server, string) {
		claim(exitFailed, "is running at .* archive claim --force")
	})
	claim(exitOK, "owns")
}

func statusOfArchive(t *testing.T, s *server.Server) api.ArchiveStatus {
	status, err := s.Plane().ClusterStatus(t.Context(), &api.ClusterStatusRequest{})
	require.NoError(t, err)
	return status.Archive
}

func TestAClusterWithItsObjectsInTheStoreReplacesARetiredOwner(t *testing.T) {
	t.Parallel()
	retired, successor := newClaimant(t), newClaimant(t)
	retired.commit("a")
	successor.config.ObjectStore = retired.config.ObjectStore
	successor.config.Archive.Enable = false
	successor.commit("b")
	successor.config.Archive.Enable = true
	successor.while(func(_ *server.Server, at string) { typing(t, exitOK, "", "archive claim --yes"+at) })

	successor.config.Archive.Enable = false
	successor.while(func(_ *server.Server, at string) {
		store := " --object.store.url file://" + successor.config.ObjectStore.Directory + "/prod/"
		runSteps(t, []step{
			{exitFailed, "", "worker run archiver" + at, "archive.enable is false"},
			{exitOK, "", "check --objects --delete --yes" + store + at, "1 checked"},
		})
	})
}

func TestTheLastLineOfAVerificationNamesAGap(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	recovery.PrintVerified(&output.Printer{Out: &out}, restore.Verification{Clean: true, Point: archive.Point{Index: 40, BeyondGap: 600}})
	require.Regexp(t, `has a GAP: it is intact up to index 40, .* to index 600\n$`, out.String())
}
