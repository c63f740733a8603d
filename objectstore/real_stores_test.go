//go:build stores

package objectstore_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive/storeprobe"
	"github.com/cpnode/cpnode/objectstore"
)

// realBucket is a new bucket of a server whose disk and administration tool the tests can use.
type realBucket struct {
	*testing.T
	server, name, url string
	client            *minio.Client
}

// onRealStores runs a test on each server that is also used in production.
func onRealStores(t *testing.T, test func(b *realBucket)) {
	for _, server := range []string{"minio", "garage", "ceph"} {
		t.Run(server, func(t *testing.T) { test(newRealBucket(t, server)) })
	}
}

func newRealBucket(t *testing.T, server string) *realBucket {
	b := &realBucket{T: t, server: server, url: newBucket(t, server, "/prod")}
	parsed, err := url.Parse(b.url)
	require.NoError(t, err)
	b.name = parsed.Host
	b.client, err = s3Client(server)
	require.NoError(t, err)
	return b
}

func (b *realBucket) open() objectstore.Store { return openURL(b.T, b.url) }

func (b *realBucket) path(name string) string {
	return filepath.Join(os.Getenv("STORES_DIR"), b.server, name)
}

func (b *realBucket) run(program string, args ...string) string {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	output, err := exec.CommandContext(ctx, program, args...).CombinedOutput()
	require.NoError(b, err, "%s %s: %s", program, args, output)
	return string(output)
}

// flip corrupts one bit wherever the text is stored on the server's disk.
func (b *realBucket) flip(text string) { b.run("../test/e2e/stores/flip", b.path(""), text) }

// deleteUnfound does what Ceph requires of its operator when no replica of an object is intact. Until then, every request for that
// object hangs, including a PUT. It waits until a read has met the corruption.
func (b *realBucket) deleteUnfound() {
	var group []string
	unfound := regexp.MustCompile(`(\S+) missing primary copy of \S+` + regexp.QuoteMeta(b.cephMarker()))
	require.Eventually(b, func() bool {
		log, _ := os.ReadFile(b.path("cluster.log"))
		group = unfound.FindStringSubmatch(string(log))
		return group != nil
	}, time.Minute, 200*time.Millisecond)
	b.run(b.path("ceph"), "tell", group[1], "mark_unfound_lost", "delete")
}

// cephMarker begins the names of the bucket's RADOS objects.
func (b *realBucket) cephMarker() string {
	stats := b.run(b.path("admin"), "bucket", "stats", "--bucket", b.name)
	return regexp.MustCompile(`"marker": "(.*?)"`).FindStringSubmatch(stats)[1] + "_"
}

func TestStoresRejectACorruptUpload(t *testing.T) {
	for name := range emulators {
		t.Run(name, func(t *testing.T) {
			result, err := storeprobe.SendWrongChecksum(t.Context(), openURL(t, newBucket(t, name, "")))
			require.NoError(t, err)
			require.Equal(t, storeprobe.ChecksumVerified, result)
		})
	}
}

// s3sim.Corruption simulates these behaviors.
func TestStoresWithholdACorruptObject(t *testing.T) {
	causes := map[string]struct{ whole, ranged objectstore.Cause }{
		"minio":  {objectstore.CauseThrottled, objectstore.CauseInterrupted},
		"garage": {objectstore.CauseInterrupted, objectstore.CauseInterrupted},
		"ceph":   {objectstore.CauseTimeout, objectstore.CauseTimeout},
	}
	onRealStores(t, func(b *realBucket) {
		s := b.open()
		text := rand.Text()
		content := text + strings.Repeat("x", 200_000)
		put(b.T, s, "corrupt", content)
		put(b.T, s, "intact", "content")
		b.flip(text)
		require.Equal(b, causes[b.server].whole, objectstore.CauseOf(download(b.T, s, "corrupt")))
		require.Equal(b, causes[b.server].ranged, objectstore.CauseOf(objectstore.ReadRange(b.Context(), s, "corrupt", 0, make([]byte, 9))))
		require.Equal(b, "content", get(b.T, s, "intact"))
		if b.server == "ceph" {
			b.deleteUnfound()
		}
		put(b.T, s, "corrupt", content)
		require.True(b, content == get(b.T, s, "corrupt"))
	})
}

func TestStoresReportVersioning(t *testing.T) {
	onRealStores(t, func(b *realBucket) {
		s := b.open()
		put(b.T, s, "a", "x")
		require.Zero(b, objectstore.HazardsOf(s))
		if b.server == "garage" { // it has no versioning
			return
		}
		require.NoError(b, b.client.EnableVersioning(b.Context(), b.name))
		put(b.T, s, "a", "x")
		require.NotEmpty(b, objectstore.HazardsOf(s).Versioning)
		require.Equal(b, []error{nil}, s.Delete(b.Context(), []string{"a"}))
		_, statErr := s.Stat(b.Context(), "a")
		for _, err := range []error{statErr, download(b.T, s, "a")} {
			require.ErrorIs(b, err, objectstore.ErrNotFound)
			failure, isClassified := errors.AsType[*objectstore.Error](err)
			require.Equal(b, b.server == "minio", isClassified && failure.HasDeleteMarker, "Ceph 16 does not report the marker")
		}
	})
}

func TestStoresReportAnExpiryRule(t *testing.T) {
	onRealStores(t, func(b *realBucket) {
		rule := lifecycle.Rule{
			ID: "old", Status: "Enabled", RuleFilter: lifecycle.Filter{Prefix: "prod/old/"}, Expiration: lifecycle.Expiration{Days: 3},
		}
		require.NoError(b, b.client.SetBucketLifecycle(b.Context(), b.name, &lifecycle.Configuration{Rules: []lifecycle.Rule{rule}}))
		s := b.open()
		put(b.T, s, "kept", "x")
		require.Empty(b, objectstore.HazardsOf(s).Expiration)
		put(b.T, s, "old/a", "x")
		require.Contains(b, objectstore.HazardsOf(s).Expiration, `rule-id="old"`)
	})
}

func TestStoresReportAQuota(t *testing.T) {
	onRealStores(t, func(b *realBucket) {
		admin := b.path("admin")
		switch b.server {
		case "minio":
			b.run(admin, "quota", "set", "store/"+b.name, "--size", "1KiB")
		case "garage": // its tool knows the buckets that a key has created only by their IDs
			id := regexp.MustCompile(`(?m)^(\w+) .*` + b.name).FindStringSubmatch(b.run(admin, "bucket", "list"))[1]
			b.run(admin, "bucket", "set-quotas", id, "--max-size", "1KiB")
		case "ceph":
			b.run(admin, "quota", "set", "--bucket", b.name, "--max-size", "1024")
			b.run(admin, "quota", "enable", "--bucket", b.name)
		}
		s := b.open()
		require.EventuallyWithT(b, func(c *assert.CollectT) {
			err := storeprobe.Put(b.Context(), s, "a", 50_000, time.Minute)
			assert.Equal(c, objectstore.CauseFull, objectstore.CauseOf(err), "%v", err)
		}, time.Minute, 200*time.Millisecond)
	})
}

func TestStoresListOnlyTheirOwnObjectsDespiteReplication(t *testing.T) {
	b := newRealBucket(t, "minio")
	replica := s3Emulator("replica")
	require.NoError(t, replica.create(t.Context(), b.name))
	replicaClient, err := s3Client("replica")
	require.NoError(t, err)
	require.NoError(t, b.client.EnableVersioning(t.Context(), b.name))
	require.NoError(t, replicaClient.EnableVersioning(t.Context(), b.name))
	target := replicaClient.EndpointURL().JoinPath(b.name)
	target.User = url.UserPassword(os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY"))
	b.run(b.path("admin"), "replicate", "add", "store/"+b.name, "--remote-bucket", target.String())

	put(t, openURL(t, fmt.Sprintf(replica.url, b.name+"/prod")), "a", "only in the replica")
	s := b.open()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		_, err := s.Stat(t.Context(), "a")
		assert.NoError(c, err)
	}, time.Minute, 200*time.Millisecond)
	require.Equal(t, "only in the replica", get(t, s, "a"))
	require.Empty(t, list(t, s, "", "", 10))
}
