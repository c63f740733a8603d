package broker

import (
	"context"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch/batchtest"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

const lacksMethods = "the control plane is missing methods"

// tracedPlane wraps a plane as docs/embedding.md recommends.
type tracedPlane struct {
	*api.Embedded
	commits atomic.Int64
}

func (p *tracedPlane) CommitFile(ctx context.Context, r *ops.CommitFileRequest, opts ...api.Option) (*ops.CommitFileResponse, error) {
	p.commits.Add(1)
	return p.Embedded.CommitFile(ctx, r, opts...)
}

// narrowPlane embeds the interface, and so hides all optional methods.
type narrowPlane struct{ ControlPlane }

// serveWrapped starts a broker on a plane, and returns a connection to it and what it logged at its start.
func serveWrapped(t *testing.T, plane ControlPlane) (line, string) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() { log.Close() })
	config := DefaultConfig()
	config.NodeID, config.CommitInterval, config.InitialRebalanceDelay = "wrapped", time.Millisecond, 0
	config.Logger = slog.New(slog.NewTextHandler(log, nil))
	l := serveBeside(t, plane, objectstore.NewMemory(nil), config)
	logged, err := os.ReadFile(log.Name())
	require.NoError(t, err)
	return l, string(logged)
}

func TestWrapperThatEmbedsThePlaneKeepsTransactions(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		b := startCounted(t)
		b.addTopics(t, 1, 1)
		plane := &tracedPlane{Embedded: b.embedded}
		l, logged := serveWrapped(t, plane)
		require.NotContains(t, logged, lacksMethods)

		p := l.initTransactor("app", firstProtocol)
		p.write(0)
		p.finish(true)
		require.Equal(t, "CompleteCommit", p.describe().State)
		require.Positive(t, plane.commits.Load())
	})
}

func TestWrapperThatHidesMethodsIsLogged(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		l, logged := serveWrapped(t, narrowPlane{startCounted(t).embedded})
		require.Equal(t, 1, strings.Count(logged, lacksMethods))
		for _, feature := range []string{"broker.Guarded", "broker.TransactionPlane", "broker.QuotaPlane", "WatchLogs or FollowLogs)"} {
			require.Contains(t, logged, feature)
		}
		require.Equal(t, kerr.ErrorForCode(transactionDenied), l.errorOf(initRequest("app")))
		l.addTopic("orders")
		require.Zero(t, l.produce("orders", batchtest.Of(1, nil)).ErrorCode)
	})
}

// levelOnlyPlane passes every check of the feature level, so that only planeFeatures keeps handlers from its missing parts.
type levelOnlyPlane struct{ ControlPlane }

func (levelOnlyPlane) FeatureLevel() uint64 { return ops.FeatureLevel }

func TestEveryRequestIsAnsweredWithoutOptionalMethods(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		embedded := startCounted(t).embedded
		for name, plane := range map[string]ControlPlane{"narrow": narrowPlane{embedded}, "level": levelOnlyPlane{embedded}} {
			l, _ := serveWrapped(t, plane)
			l.addTopic(name)
			for _, key := range slices.Sorted(maps.Keys(apis)) {
				if !apis[key].needs.beforeLogin {
					l.ask(target{topic: name, group: name, transaction: name}.request(kmsg.Key(key), apis[key].max))
				}
			}
		}
	})
}

func TestOwnPlanesLackNothing(t *testing.T) {
	for _, plane := range []ControlPlane{(*api.Embedded)(nil), (*api.Remote)(nil)} {
		var log strings.Builder
		adaptPlane(plane, slog.New(slog.NewTextHandler(&log, nil)))
		require.Empty(t, log.String(), "%T", plane)
	}
}
