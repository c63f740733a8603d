package archive_test

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/archive/liveness"
	"github.com/cpnode/cpnode/raftnode/peer"
	"github.com/cpnode/cpnode/test/framework/simtime"
)

// checkLiveness looks for the cluster of n, and returns how long that took. Unless canReachNodes is set, only the bucket is used.
func checkLiveness(t *testing.T, n *node, cluster string, canReachNodes bool) (isRunning bool, took time.Duration) {
	security, err := peer.SecurityConfig{}.Open(slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	options := peer.Options{
		Security: security, Dial: n.config.Node.Surroundings.Dial,
		Self: func() peer.Party { return peer.Party{NodeID: "new", Addr: "127.0.0.1:1"} },
	}
	began := time.Now()
	check, err := liveness.For(t.Context(), n.objects.another(), cluster, options)
	require.NoError(t, err)
	if !canReachNodes {
		check.Nodes = nil
	}
	err = check.Run(t.Context())
	if _, isRunning = errors.AsType[*liveness.RunningError](err); !isRunning {
		require.NoError(t, err)
	}
	return isRunning, time.Since(began).Round(time.Second)
}

func TestLivenessOfAnOwner(t *testing.T) {
	const long = 11 * time.Minute
	for name, test := range map[string]struct {
		isStopped, isCutOff, isFar, isOlder bool
		idle, wait                          time.Duration
	}{
		"idle, and reachable only through the bucket": {isFar: true, idle: long},
		"cut off from the bucket":                     {isCutOff: true, idle: long},
		"just stopped":                                {isStopped: true, wait: 15 * time.Second},
		"just stopped, perhaps with older nodes":      {isStopped: true, isOlder: true, wait: 50 * time.Second},
		"idle, perhaps with older nodes":              {isStopped: true, isOlder: true, idle: long, wait: 50 * time.Second},
		"long stopped":                                {isStopped: true, idle: long},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Run(t, func(t *testing.T) {
				n := startOwner(t, newBucket())
				if test.isOlder {
					const manifest = `{"format":1}`
					key := n.objects.keys(t, "/complete-")[0]
					require.NoError(t, n.objects.Put(t.Context(), key, strings.NewReader(manifest), int64(len(manifest))))
				}
				cluster := n.id()
				if test.isStopped {
					require.NoError(t, n.Close())
				}
				if test.isCutOff {
					n.objects.hook(func(string, string) error { return errRefused })
				}
				time.Sleep(test.idle)
				isRunning, took := checkLiveness(t, n, cluster, !test.isFar)
				require.Equal(t, !test.isStopped, isRunning)
				if test.isStopped {
					require.Equal(t, test.wait, took)
				}
			})
		})
	}
}

func TestClaimSparesAnOwnerWithARecentSignOfLife(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		production := startOwner(t, newBucket())
		time.Sleep(liveness.SignOfLifeInterval + time.Minute)
		c := restoreFile(t, production)
		require.NoError(t, production.Close()) // like an owner whose nodes cannot be reached
		drill := start(t, c)
		require.ErrorContains(t, drill.claim(), "within the last ten minutes")
		require.NoError(t, drill.Close())
		time.Sleep(10 * time.Minute)
		require.NoError(t, start(t, c).claim())
	})
}
