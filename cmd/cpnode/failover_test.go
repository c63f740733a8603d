package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/store"
)

// mirrorByHand returns a directory with what a mirror would have written there. The source must be at rest.
func mirrorByHand(t *testing.T, source string) (copied string) {
	copied = t.TempDir()
	require.NoError(t, os.CopyFS(copied, os.DirFS(source)))
	claims, err := filepath.Glob(filepath.Join(copied, ops.ArchivePrefix, "owners/*"))
	require.NoError(t, err)
	require.NotEmpty(t, claims)
	for _, claim := range claims {
		content, err := os.ReadFile(claim)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(claim, []byte(strings.Replace(string(content), "{", `{"mirrored":true,`, 1)), 0o600))
		_, cluster, _ := strings.Cut(filepath.Base(claim), "-")
		require.NoError(t, os.RemoveAll(filepath.Join(copied, ops.ArchivePrefix, cluster, "ended")))
	}
	note := fmt.Sprintf(`{"format":1,"source":"file://%s","caught_up_at":%d,"lost_objects":2}`, source, time.Now().UnixMilli())
	require.NoError(t, os.WriteFile(filepath.Join(copied, ops.ArchivePrefix, "mirror"), []byte(note), 0o600))
	return copied
}

func (c *claimant) bucket() string {
	return filepath.Join(c.config.ObjectStore.Directory, c.config.ObjectStore.Prefix)
}

func restoreLine(t *testing.T, objects string) string {
	return strings.Join(restoreArgs(objects, t.TempDir()), " ") + " --yes"
}

func endMarker(objects, cluster string) string {
	return filepath.Join(objects, ops.ArchivePrefix, cluster, "ended")
}

func (c *claimant) requireEnds(message string, meanwhile func()) {
	c.config.Archive.Interval = 100 * time.Millisecond
	s, err := server.Start(c.t.Context(), c.config)
	require.NoError(c.t, err)
	defer func() { require.NoError(c.t, s.Close()) }()
	if meanwhile != nil {
		require.NoError(c.t, s.WaitReady(c.t.Context()))
		meanwhile()
	}
	require.Eventually(c.t, func() bool { return strings.Contains(fmt.Sprint(s.Ready()), message) }, time.Minute, time.Millisecond)
}

func TestRestoreWithMissingObjectsPrintsTwoCommandsThatWork(t *testing.T) {
	t.Parallel()
	c := newClaimant(t)
	c.commit() // the first base precedes the objects
	c.commit("a", "b", "c")
	require.NoError(t, os.Remove(filepath.Join(c.bucket(), "b")))
	runSteps(t, []step{
		{exitFailed, "", "archive verify --object.store.url file://" + c.bucket(), `b, partition 0, offsets 0 to 0\n.*--to \d+ loses`},
		{exitFailed, "", restoreLine(t, c.bucket()) + " --read-only", `(?s)newest complete state.*1 MISSING.*next: `},
	})
	for i, outcome := range []string{"1 needed, none missing", "3 needed, 1 MISSING"} {
		copied := t.TempDir()
		dir := t.TempDir()
		require.NoError(t, os.CopyFS(copied, os.DirFS(c.bucket())))
		refused := cpnode(t, append(restoreArgs(copied, dir), "--yes")...)
		require.Equal(t, exitFailed, refused.code)
		require.Contains(t, refused.stderr, "with 2 offsets")
		require.Contains(t, refused.stderr, "start the nodes with repair.copy.url")
		require.Len(t, ownersOf(t, copied), 1)
		commands := regexp.MustCompile(`(?m)^  .+ (restore --.*)$`).FindAllStringSubmatch(refused.stderr, -1)
		require.Len(t, commands, 2, refused.stderr)
		require.Contains(t, typing(t, exitOK, "", commands[i][1]), outcome)
	}
}

func TestRestoreWithoutACompleteStateGoesOn(t *testing.T) {
	t.Parallel()
	objects, _ := archivedCluster(t)
	typing(t, exitOK, "", restoreLine(t, objects)) // the new archive begins with a state that has the object
	require.NoError(t, os.Remove(filepath.Join(objects, "one")))
	runSteps(t, []step{{exitFailed, "", restoreLine(t, objects), `(?s)no earlier state in the window.*1 MISSING.*next: `}})
	require.Len(t, ownersOf(t, objects), 3)
}

func TestFailoverEndsTheOldClusterLater(t *testing.T) {
	t.Parallel()
	old := newClaimant(t)
	old.commit("a")
	id := old.id()
	copied := mirrorByHand(t, old.bucket())
	atCopy := " --object.store.url file://" + copied
	runSteps(t, []step{
		{exitOK, "", "archive status" + atCopy, `is a copy of file://.* caught up at .* 2 objects .*\nclaim 1: .*\(mirrored\)`},
		{exitOK, "", "archive status -o json" + atCopy, `\n  "copy": \{\n    "source": "file://`},
		{exitOK, "", "archive verify" + atCopy, "the archive is intact"},
		{exitFailed, "", "archive end --yes" + atCopy, "is a mirror's copy.* on file://" + old.bucket()},
		{exitFailed, "n\n", strings.TrimSuffix(restoreLine(t, copied), "--yes"), `is a copy of .*\n.*mirror permanently.\n.*\[y/N\]`},
	})
	empty := newClaimant(t)
	empty.config.ObjectStore.Directory = copied
	empty.config.ObjectStore.Prefix = ""
	empty.requireEnds("which is a mirror's copy of file://", nil)

	require.NoError(t, os.Rename(old.bucket(), old.bucket()+"-unreachable"))
	said := typing(t, exitOK, "", withoutForce(restoreLine(t, copied)))
	require.NoError(t, os.Rename(old.bucket()+"-unreachable", old.bucket()))
	require.Contains(t, said, "the old cluster "+id+" was NOT ended")
	require.Contains(t, said, "the offset gaps are estimated from the copy")
	runSteps(t, []step{
		{exitOK, "", "archive status" + atCopy, `(?s)^claim 1: .*replaced here.*claim 2: .*\(owner\)`},
		{exitFailed, "", "archive end --yes" + atCopy, "may be the cluster that you have failed over to"},
		{exitFailed, "", "archive end --yes --cluster " + id + atCopy, "was only mirrored to this prefix"},
		{exitFailed, "n\n", strings.TrimSuffix(restoreLine(t, copied), "--yes") + "--cluster " + id,
			"^replayed .*\n.*The previous cluster ends"},
	})
	require.NoFileExists(t, endMarker(copied, ownersOf(t, copied)[1].ClusterID))
	again := t.TempDir()
	require.NoError(t, os.CopyFS(again, os.DirFS(copied)))
	require.NoError(t, os.Rename(old.bucket(), old.bucket()+"-unreachable"))
	typing(t, exitOK, "", withoutForce(restoreLine(t, again))+" --extra-offsets 4000000") // as the warning advises
	require.NoError(t, os.Rename(old.bucket()+"-unreachable", old.bucket()))

	advice := regexp.MustCompile(`archive end --cluster ` + id + `.*`).FindString(said)
	old.requireEnds("has the marker of cpnode archive end", func() {
		require.Eventually(t, func() bool { return os.RemoveAll(old.bucket()+"/"+ops.ArchivePrefix) == nil }, time.Minute, time.Millisecond)
		runSteps(t, []step{{exitOK, "y\n", advice, `(?s)has no claim of cluster.*is ended only if`}})
	})
}

func failOver(t *testing.T, copied, endSource string) (result struct {
	ClusterID string `json:"cluster_id"`
	Source    struct {
		Ended      bool   `json:"ended"`
		Problem    string `json:"problem"`
		EndCommand string `json:"end_command"`
	} `json:"source"`
}) {
	printed := mustRun(t, append(strings.Fields(restoreLine(t, copied)), "--end-source", endSource, "-o", "json")...)
	require.NoError(t, json.Unmarshal([]byte(printed), &result))
	return result
}

func TestFailoverKeepsAPartitionThatOnlyTheSourceKnows(t *testing.T) {
	t.Parallel()
	old := newClaimant(t)
	old.commit("a")
	copies := map[string]string{
		" --force":                             mirrorByHand(t, old.bucket()),
		" --end-source file://" + old.bucket(): mirrorByHand(t, old.bucket()),
	}
	old.while(func(_ *server.Server, at string) {
		typing(t, exitOK, "", "topic alter a --partitions 2 --yes"+at)
		typing(t, exitOK, "", "worker run archiver"+at)
	})
	for flags, copied := range copies {
		restored := newClaimant(t)
		restored.config.ObjectStore.Directory, restored.config.ObjectStore.Prefix = copied, ""
		line := "restore --from-bucket --yes --node-id a --object.store.url file://" + copied + " --data-dir " + restored.config.Node.DataDir
		require.NotContains(t, typing(t, exitOK, "", line+flags), "estimated", flags)
		restored.while(func(s *server.Server, _ string) {
			topic, err := s.Plane().DescribeTopic(t.Context(), &ops.DescribeTopicRequest{TopicName: "a"})
			require.NoError(t, err)
			require.Len(t, topic.Logs, 2, flags)
			require.GreaterOrEqual(t, topic.Logs[1].HighWatermark, int64(store.MinOffsetGap), flags)
		})
	}
}

func TestFailoverEndsTheOldClusterAtOnce(t *testing.T) {
	t.Parallel()
	old := newClaimant(t)
	old.commit("a")
	id := old.id()
	copied := mirrorByHand(t, old.bucket())
	runSteps(t, []step{
		{exitUsage, "", restoreLine(t, copied) + " --end-source missing.yaml", "--end-source: .*missing.yaml"},
		{exitUsage, "", restoreLine(t, copied) + " --end-source old.yaml --read-only", "contradicts"},
	})
	require.Len(t, ownersOf(t, copied), 1)
	for directory, problem := range map[string]string{copied: "holds a copy", copied + "/gone": "no such file", t.TempDir(): "no claim"} {
		source := failOver(t, mirrorByHand(t, old.bucket()), "file://"+directory).Source
		require.False(t, source.Ended)
		require.Contains(t, source.Problem, problem)
		require.Contains(t, source.EndCommand, "archive end --cluster "+id)
	}
	require.NoFileExists(t, endMarker(old.bucket(), id))

	restored := failOver(t, copied, secretFile(t, "object.store.url: file://"+old.bucket()))
	require.True(t, restored.Source.Ended)
	old.requireEnds("cluster "+restored.ClusterID+" has taken over", nil)
}

func TestTheSourceHasItsOwnCredentialsAndABoundedWait(t *testing.T) { // not in parallel: it sets variables
	objects, _ := archivedCluster(t)
	var mu sync.Mutex
	var requests []string
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		mu.Lock()
		requests = append(requests, r.URL.Path+" "+r.Header.Get("Authorization")+" token="+r.Header.Get("X-Amz-Security-Token"))
		mu.Unlock()
		<-r.Context().Done()
	}))
	defer silent.Close()
	copied := mirrorByHand(t, objects)
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_REGION"} {
		t.Setenv(name, "new")
	}
	t.Setenv("CPNODE_OBJECT_STORE_URL", "file://"+copied)
	file := secretFile(t, fmt.Sprintf("object.store.url: s3://old\nobject.store.endpoint: %s\nobject.store.region: there\n"+
		"object.store.access.key: OLD\nobject.store.secret.key.file: %s\n", silent.URL, secretFile(t, "secret")))
	require.False(t, failOver(t, copied, file).Source.Ended)
	mu.Lock()
	defer mu.Unlock()
	require.NotEmpty(t, requests)
	require.Regexp(t, `^/old/? .*Credential=OLD/\d+/there/.* token=$`, requests[0])
}

func endOfAnotherCluster(t *testing.T) {
	objects, _ := archivedCluster(t)
	owner := ownersOf(t, objects)[0].ClusterID
	end := "archive end --object.store.url file://" + objects
	runSteps(t, []step{
		{exitFailed, "n\n", end, "Cluster " + owner + ": End it permanently"},
		{exitOK, "", end + " --yes --cluster " + strings.Repeat("a", 32), "has no claim of cluster"},
	})
	require.NoFileExists(t, endMarker(objects, owner))
	typing(t, exitOK, "", end+" --yes")
	require.FileExists(t, endMarker(objects, owner))
}

func interruptEnd(t *testing.T) {
	objects, flags := archivedCluster(t)
	interruptAtQuestion(t, append([]string{"archive", "end"}, flags...)...)
	require.NoFileExists(t, endMarker(objects, ownersOf(t, objects)[0].ClusterID))
}

func TestKafkaCommandsSayThatTheClusterHasEnded(t *testing.T) {
	t.Parallel()
	c := newClaimant(t)
	c.commit("a")
	c.while(func(s *server.Server, at string) {
		typing(t, exitOK, "", "archive end --yes --object.store.url file://"+c.bucket())
		require.Eventually(t, func() bool { return s.Node().Lineage().Archive == store.ArchiveEnded }, time.Minute, time.Millisecond)
		runSteps(t, []step{{exitFailed, "record\n", "topic produce a" + at, "has ended, .* connect to the cluster that replaces it"}})
	})
}
