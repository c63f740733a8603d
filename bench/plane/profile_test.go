package plane

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/raftnode"
)

// BenchmarkCommit has three nodes and their clients in one process, for profiles.
func BenchmarkCommit(b *testing.B) {
	for _, way := range []string{"embedded", "HTTP"} {
		for _, partitions := range []int{usualPartitions, manyPartitions} {
			b.Run(fmt.Sprint(way, "/", partitions), func(b *testing.B) { benchmarkCommit(b, way == "HTTP", partitions) })
		}
	}
}

func benchmarkCommit(b *testing.B, overHTTP bool, partitions int) {
	run := &trial{ctx: b.Context(), dir: b.TempDir()}
	c := run.newCluster(3, raftnode.StateSyncInterval)
	defer c.remove()
	t := c.createTopic(partitions)
	require.NoError(b, run.err)
	if overHTTP {
		c.overHTTP(func(client *api.Client) { commitFromAll(b, t, client.CommitFile) })
	} else {
		commitFromAll(b, t, c.commitFile)
	}
	require.NoError(b, run.err)
}

func commitFromAll(b *testing.B, t topic, send commitCall) {
	ctx := b.Context()
	commit, before := newFiles(t, mostClients, 10, false).commit(send), used()
	b.ReportAllocs()
	b.ResetTimer()
	var made atomic.Int64
	var clients errgroup.Group
	for client := range mostClients {
		clients.Go(func() (err error) {
			for err == nil && made.Add(1) <= int64(b.N) {
				err = commit(ctx, client)
			}
			return err
		})
	}
	require.NoError(b, clients.Wait())
	b.StopTimer()
	b.ReportMetric(microseconds(used().minus(before).cpu)/float64(b.N), "cpu-µs/op")
}
