package api

import (
	"bytes"
	"context"
	"crypto/rand"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api/wire"
	"github.com/cpnode/cpnode/internal/net/compression"
	"github.com/cpnode/cpnode/internal/net/hostnet"
	"github.com/cpnode/cpnode/internal/net/nodebytes"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// countingNetwork counts the bytes of the connections that it dials.
type countingNetwork struct {
	hostnet.Network
	total atomic.Int64
}

func (n *countingNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	socket, err := n.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	conn := nodebytes.NewConn(socket)
	conn.CountAs(&n.total)
	return conn, nil
}

func TestRemoteCompressesAndCountsItsCommits(t *testing.T) {
	const batches = 1000
	simtime.Run(t, func(t *testing.T) {
		s := single(t, nil)
		server := simtime.HTTPServer(t, NewServer(NewEmbedded(s.node, EmbeddedConfig{}), ServerConfig{}))
		t.Cleanup(server.Close)
		network := &countingNetwork{Network: simtime.Network(t)}
		config := DefaultClientConfig(server.URL)
		hostnet.Set(&config, network)
		client, err := NewClient(config)
		require.NoError(t, err)
		t.Cleanup(client.Close)
		r := NewRemote(client, RemoteConfig{})
		t.Cleanup(r.Close)
		requireProblem(t, r, "<nil>")
		_, err = r.CreateTopics(t.Context(), newTopic(1))
		require.NoError(t, err)

		before := network.total.Load()
		committed, err := r.CommitFile(t.Context(), commitOf("k", batches))
		require.NoError(t, err)
		require.Len(t, committed.Batches, batches)
		exchanged := (network.total.Load() - before) / batches
		require.Positive(t, exchanged)
		require.LessOrEqual(t, exchanged, int64(20))
		require.InEpsilon(t, network.total.Load(), r.MetadataByNode()[s.config.NodeID], 0.05)
	})
}

func TestInlineRecordsAreNotCountedAsMetadata(t *testing.T) {
	const size = 200 << 10
	simtime.Run(t, func(t *testing.T) {
		nodes := three(t, func(c *raftnode.Config) { c.Settings.InlineBytes = ops.DefaultInlineBytes })
		leader := nodes[0]
		remote := remoteAt(t, "", leader.url)
		requireProblem(t, remote, "<nil>")
		_, err := remote.CreateTopics(t.Context(), newTopic(1))
		require.NoError(t, err)
		for key, writer := range map[string]ControlPlane{"leader": leader.embedded, "follower": nodes[1].embedded, "broker": remote} {
			records := make([]byte, size)
			rand.Read(records)
			_, err = writer.CommitFile(t.Context(), &ops.CommitFileRequest{
				ObjectKey: key, FileSize: size, Bytes: records, Batches: []ops.CommitBatch{ops.PlainBatch(testTopic, 0, 1).At(0, size)},
			})
			require.NoError(t, err)
		}
		for _, follower := range nodes[1:] {
			require.NoError(t, follower.embedded.CatchUp(t.Context()))
			require.Greater(t, leader.node.BytesByNode()[follower.config.NodeID], int64(3*size))
		}
		all := []map[string]int64{leader.embedded.MetadataByNode(), nodes[1].embedded.MetadataByNode(), remote.MetadataByNode()}
		for _, totals := range all {
			require.NotEmpty(t, totals)
			for id, bytes := range totals {
				require.Positive(t, bytes, id)
				require.Less(t, bytes, int64(size/2), id)
			}
		}
	})
}

func TestCompressedRequestIsBoundedByItsContent(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		follower := three(t, func(c *raftnode.Config) { c.Settings.Limits.RequestBytes = 2 << 20 })[1]
		body, err := wire.Append(wire.JSON, nil, newTopic(1))
		require.NoError(t, err)
		padded := func(spaces int) []byte {
			compressed, ok := new(compression.Compressor).Compress(append(bytes.Repeat([]byte(" "), spaces), body...))
			require.True(t, ok)
			return compressed
		}
		post := func(body []byte) reply {
			return follower.send(t, http.MethodPost, "/v1/create-topics", body, "Content-Encoding", "zstd")
		}
		post(padded(2<<20)).requireCode(t, http.StatusRequestEntityTooLarge, ops.RequestTooLarge, "after decompression")
		post(body).requireCode(t, http.StatusBadRequest, ops.InvalidRequest, "must be one zstd frame")
		post(append(padded(1000), padded(1<<20)...)).requireCode(t, http.StatusBadRequest, ops.InvalidRequest, "must be one zstd frame")
		created := post(padded(1 << 20))
		require.Equal(t, http.StatusOK, created.status, "%s", created.body)
	})
}
