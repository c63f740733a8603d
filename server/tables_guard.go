package server

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/api"
	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/server/internal/storehealth"
)

// allHaveReported is twice the interval of the health reports, from which a new leader learns the stores of the others.
const allHaveReported = 4 * time.Second

// tableStoreGuard keeps a broker with a wrong table.store.url from creating or moving a table.
type tableStoreGuard struct {
	nodes        storehealth.StatusReader
	wasHeard     func() bool  // whether the leader has this broker's report
	informedTerm atomic.Int64 // the latest term whose leader has had the time to hear from all
}

// check returns an error unless all running nodes and brokers have the same table.store.url. Even a broker of the majority waits,
// because a mistake that is being rolled out soon is the majority.
func (g *tableStoreGuard) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	status, err := g.informedStatus(ctx)
	if err != nil {
		return err
	}
	// The text stays in the table's description, so it blames nobody: the majority can change.
	if slices.ContainsFunc(status.BrokerProblems, func(p api.BrokerProblem) bool { return p.Cause == api.CauseTableStore }) {
		return errors.New("the table waits until all nodes and brokers have the same table.store.url; see cpnode cluster status")
	}
	return nil
}

// informedStatus returns the status of a leader that has heard from this broker and from the other nodes.
func (g *tableStoreGuard) informedStatus(ctx context.Context) (*api.ClusterStatusResponse, error) {
	const poll = 20 * time.Millisecond
	for !g.wasHeard() {
		if sleep.For(ctx, poll) != nil {
			return nil, errors.New("the leader has not compared this broker's table.store.url with the others yet")
		}
	}
	for {
		status, err := g.nodes.ClusterStatus(ctx, &api.ClusterStatusRequest{})
		if err != nil || len(status.Members) == 1 || (status.Complete && status.Term == g.informedTerm.Load()) {
			return status, err
		}
		if sleep.For(ctx, allHaveReported) != nil {
			return nil, errors.New("no leader has been in office long enough to compare table.store.url")
		}
		if status.Complete {
			g.informedTerm.Store(status.Term)
		}
	}
}
