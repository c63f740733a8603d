package server

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/api"
)

// newLeader hears of a differing store only with the next reports after its election.
type newLeader struct{ elected time.Time }

func (l newLeader) ClusterStatus(context.Context, *api.ClusterStatusRequest, ...api.Option) (*api.ClusterStatusResponse, error) {
	status := &api.ClusterStatusResponse{Complete: true, Term: 7, Members: make([]api.MemberStatus, 3)}
	if time.Since(l.elected) >= 2*time.Second {
		status.BrokerProblems = []api.BrokerProblem{{Name: "b", Cause: api.CauseTableStore}}
	}
	return status, nil
}

func TestAnElectionLetsNoWrongTableStoreThrough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		guard := &tableStoreGuard{nodes: newLeader{time.Now()}, wasHeard: func() bool { return true }}
		require.ErrorContains(t, guard.check(t.Context()), "the same table.store.url")
	})
}
