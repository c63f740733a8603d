package server_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/archive/walk"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/scrub"
	"github.com/cpnode/cpnode/server"
	"github.com/cpnode/cpnode/server/tableoverride"
	"github.com/cpnode/cpnode/tables"
	"github.com/cpnode/cpnode/test/framework/testbed"
)

// hangingNode is a node with the records "first", "second" and "third", each in its own object. The requests for an object of the bucket
// can be made to hang, as they do on Ceph if the object is corrupt.
type hangingNode struct {
	*damagedNode
	bucket *simbucket.Bucket
}

func startHangingNode(t *testbed.Bed) *hangingNode {
	bucket := simbucket.New("records", 1)
	table := startTableNode(t, func(c *server.Config) {
		c.Objects = bucket.NewPath().NewClient(nil)
		c.Tables.StoreURL = ""
		tableoverride.Set(c, tableoverride.Values{StoreURL: "s3://records/" + tables.DefaultPrefix})
		c.ScrubPeriod = 0
		c.DisabledWorkers = []string{"merger"}
	})
	table.store.Objects = objectstore.WithPrefix(bucket.Objects(), walk.TablesPrefix)
	config := []kadm.AlterConfig{{Name: "diskless.latency", Value: new("bucket")}}
	_, err := kadm.NewClient(kafkaClient(t, table.Server)).AlterTopicConfigs(t.Context(), config, "orders")
	require.NoError(t, err)
	for _, value := range []string{"first", "second", "third"} {
		table.commit(value)
	}
	cluster := scrub.Cluster{Place: walk.Place{Objects: bucket.Objects()}}
	return &hangingNode{&damagedNode{Bed: t, Server: table.Server, cluster: cluster}, bucket}
}

func (n *hangingNode) hang(key string) {
	n.bucket.SetDefect(key, simbucket.Defect{Symptom: simbucket.Hangs, To: 1})
}

// timeToList reports an object, and returns the simulated time until the object is in the leader's list.
func (n *hangingNode) timeToList(key string) time.Duration {
	began := time.Now()
	n.report(key)
	for !slices.ContainsFunc(n.status().Objects.Lost, func(d api.Damage) bool { return d.ObjectKey == key }) {
		time.Sleep(100 * time.Millisecond)
	}
	return time.Since(began)
}

func TestReviewsOfAHangingObjectDoNotDelayOtherObjects(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startHangingNode(t)
		hanging := n.keyOf("first")
		corrupt := n.spoil("second")
		n.hang(hanging)
		n.timeToList(hanging)
		time.Sleep(10 * time.Second) // longer than the pause after a quick examination
		require.Less(t, n.timeToList(corrupt), 5*time.Second)
	})
}

func TestTheSearchForMissingObjectsWaitsOnlyBrieflyForAHangingObject(t *testing.T) {
	for name, c := range map[string]struct {
		isListed bool
		limit    time.Duration
	}{"listed": {true, 5 * time.Second}, "not listed": {false, 15 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			testbed.Run(t, func(t *testbed.Bed) {
				n := startHangingNode(t)
				missing := n.keyOf("first")
				hanging := n.keyOf("second")
				corrupt := n.spoil("third")
				n.hang(hanging)
				if c.isListed {
					n.timeToList(hanging)
				}
				n.delete(missing)
				n.timeToList(missing)
				time.Sleep(time.Second) // the search has begun
				require.Less(t, n.timeToList(corrupt), c.limit)
			})
		})
	}
}

func TestAListedManifestThatHangsDoesNotDelayOtherObjects(t *testing.T) {
	testbed.Run(t, func(t *testbed.Bed) {
		n := startHangingNode(t)
		var manifest string
		require.NoError(t, n.bucket.Objects().List(t.Context(), walk.TablesPrefix, "", func(o objectstore.Object) bool {
			if strings.HasSuffix(o.Key, ".open.avro") {
				manifest = o.Key
			}
			return true
		}))
		n.hang(manifest)
		n.timeToList(manifest)
		// The leader walks the table once a minute, to check that the table still needs the manifest.
		for _, value := range []string{"first", "second", "third"} {
			require.Less(t, n.timeToList(n.spoil(value)), 5*time.Second)
			time.Sleep(25 * time.Second)
		}
	})
}
