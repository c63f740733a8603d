package server_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/scrub"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// damagedNode is a node whose topic orders has one partition, and one object for each write.
type damagedNode struct {
	*testbed.Bed
	*server.Server
	config  server.Config
	cluster scrub.Cluster
}

func startDamagedNode(t *testbed.Bed, period time.Duration) *damagedNode {
	c := t.NodeConfig()
	c.ScrubPeriod = period
	c.Merge.MinAge = 0
	c.Merge.Interval = 24 * time.Hour
	n := &damagedNode{Bed: t, Server: t.StartReadyNode(c), config: c}
	n.cluster = scrub.Cluster{Plane: n.Plane(), Place: walk.Place{Objects: t.OpenDirectory(c.ObjectStore.Directory)}}
	config := map[string]*string{"diskless.latency": new("bucket")}
	_, err := kadm.NewClient(kafkaClient(t, n.Server)).CreateTopic(t.Context(), 1, -1, config, "orders")
	require.NoError(t, err)
	return n
}

// spoil changes the first letter of a value in the object that the state has for it, and returns the key of that.
func (n *damagedNode) spoil(value string) (key string) {
	files, err := n.Plane().ListFiles(n.Context(), &ops.ListFilesRequest{State: "uploaded"})
	require.NoError(n, err)
	for _, f := range files.Files {
		content, _ := objectstore.GetRange(n.Context(), n.cluster.Place.Objects, f.ObjectKey, 0, f.Size)
		if at := bytes.Index(content, []byte(value)); at >= 0 {
			content[at] ^= 1
			require.NoError(n, n.cluster.Place.Put(n.Context(), f.ObjectKey, content))
			return f.ObjectKey
		}
	}
	require.FailNow(n, "no object has "+value)
	return ""
}

func (n *damagedNode) status() *api.ClusterStatusResponse {
	status, err := n.Plane().ClusterStatus(n.Context(), &api.ClusterStatusRequest{})
	require.NoError(n, err)
	return status
}

// giveUp returns the first and the last offset of each range that it has named.
func (n *damagedNode) giveUp() (offsets []int64) {
	id := n.status().ClusterID
	survey := scrub.Survey{Cluster: n.cluster, ClusterID: id, ReadsAll: true}
	findings, err := survey.RunOnObjects(n.Context())
	require.NoError(n, err)
	giveUp := scrub.GiveUp{Cluster: n.cluster, Mover: n.Plane(), ClusterID: id}
	for _, f := range findings {
		loss, err := giveUp.Plan(n.Context(), f)
		require.NoError(n, err)
		for _, r := range loss.Records {
			offsets = append(offsets, r.FirstOffset, r.LastOffset)
		}
		isGivenUp, err := giveUp.Run(n.Context(), loss)
		require.NoError(n, err)
		require.True(n, isGivenUp)
	}
	return offsets
}

// readThrough returns the committed values up to one.
func (n *damagedNode) readThrough(last string) (values []string) {
	consumer := kafkaClient(n.Bed, n.Server, kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for !slices.Contains(values, last) {
		fetches := consumer.PollFetches(n.Context())
		require.NoError(n, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values
}

func (n *damagedNode) restart() {
	require.NoError(n, n.Close())
	n.Server = n.StartReadyNode(n.config)
	n.cluster.Plane = n.Plane()
}

func TestTheScrubFindsDamageWithinItsPeriodAndRemembersIt(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		const period = 10 * time.Second
		n := startDamagedNode(t, period)
		for _, value := range []string{"first", "second", "third"} {
			produce(t, n.Server, value)
		}
		time.Sleep(period)
		require.Zero(t, n.status().Scrub.Damaged)
		key := n.spoil("second")
		time.Sleep(period)
		findings := n.status().Findings()
		require.Contains(t, findings[0].Cause, key+" is damaged")
		require.Contains(t, findings[0].Cause, "topic orders, partition 0, offsets 1 to 1")
		require.Contains(t, findings[0].Cure, "cpnode archive repair")
		require.Equal(t, key, n.status().Scrub.First[0].ObjectKey)

		n.config.ScrubPeriod = 30 * 24 * time.Hour
		n.restart()
		t.Eventually("the finding of the note", func() bool { return n.status().Scrub.Damaged == 1 })
		require.Equal(t, key, n.spoil("recond"))
		totals, err := runWorker(t, n.Server, "scrubber")
		require.NoError(t, err)
		require.Zero(t, totals["damaged_objects"])
	})
}

func TestGivingUpKeepsAllOtherRecordsAndTheOutcomesOfTransactions(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startDamagedNode(t, 0)
		producer := kafkaClient(t, n.Server, kgo.TransactionalID("shop"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		transact := func(value string, end kgo.TransactionEndTry) {
			require.NoError(t, producer.BeginTransaction())
			require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr())
			require.NoError(t, producer.EndTransaction(t.Context(), end))
		}
		transact("kept", kgo.TryCommit)
		transact("aborted", kgo.TryAbort)
		transact("damaged", kgo.TryCommit)
		transact("later", kgo.TryCommit)
		_, err := runWorker(t, n.Server, "gatherer")
		require.NoError(t, err)
		n.spoil("damaged")
		require.Equal(t, []int64{4, 4}, n.giveUp())

		markers, err := filepath.Glob(n.config.ObjectStore.Directory + "/*/gathered/*/*")
		require.NoError(t, err)
		require.Len(t, markers, 1)
		require.NoError(t, os.Remove(markers[0]))
		require.Equal(t, []int64{1, 1, 3, 3, 5, 5, 7, 7}, n.giveUp())
		require.Empty(t, n.giveUp())
		n.restart() // so that no cache has the markers
		require.Equal(t, []string{"kept", "later"}, n.readThrough("later"))
	})
}
