package broker

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/access"
	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// tracedPlane wraps a control plane as docs/embedding.md shows.
type tracedPlane struct {
	ControlPlane
	commits atomic.Int64
}

func (p *tracedPlane) CommitFile(ctx context.Context, r *ops.CommitFileRequest, opts ...api.Option) (*ops.CommitFileResponse, error) {
	p.commits.Add(1)
	return p.ControlPlane.CommitFile(ctx, r, opts...)
}

func TestWrapperEnforcesACLs(t *testing.T) {
	for name, isStateless := range map[string]bool{"on a node": false, "stateless": true} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				nodes, stateless := startGuardedRemote(t)
				plane := &tracedPlane{ControlPlane: nodes.leader().Embedded}
				if isStateless {
					plane.ControlPlane = stateless.remote
				}
				require.NoError(t, stateless.Close()) // the wrapped broker leads every partition
				_, addr := serveOver(t, plane, nodes.bucket)

				anonymous := dialLine(t, addr)
				anonymous.send(&kmsg.MetadataRequest{})
				anonymous.requireEnd("an anonymous client")

				super := dialAs(t, addr, "super")
				super.addUser("shop", allowing("shop", "read", "topic", "orders"))
				shop := dialAs(t, addr, "shop")
				require.Equal(t, topicDenied, shop.produce("orders", batchtest.Of(1, nil)).ErrorCode)
				require.Zero(t, plane.commits.Load())

				require.Zero(t, super.produce("orders", batchtest.Of(1, nil)).ErrorCode)
				require.Positive(t, plane.commits.Load())
				require.NotEmpty(t, fetched(shop.ask(fetchFrom("orders", 0, 0, 0))).RecordBatches)
			})
		})
	}
}

func TestWrapperKeepsTransactions(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 1)
		plane := &tracedPlane{ControlPlane: b.embedded}
		config := brokerConfig(t)
		config.NodeID, config.CommitInterval = "wrapped", time.Millisecond
		p := serveBeside(t, plane, objectstore.NewMemory(nil), config).initTransactor("app", firstProtocol)
		p.write(0)
		p.finish(true)
		require.Equal(t, "CompleteCommit", p.describe().State)
		require.Positive(t, plane.commits.Load())
	})
}

type planeWithoutGuard struct{ ControlPlane }

func (planeWithoutGuard) Guard() *access.Guard { return nil }

func TestPlaneWithoutAGuardIsRejected(t *testing.T) {
	_, err := New(planeWithoutGuard{}, objectstore.NewMemory(nil), DefaultConfig())
	require.ErrorContains(t, err, "Guard method returned nil")
}
