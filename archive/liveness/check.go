// Package liveness finds out whether a cluster is still running, before a restore ends that cluster. A [Check] contacts the cluster's nodes
// at their former addresses, calls the roll through the object store, and watches whether the archive grows. A cluster that is cut off
// from both the object store and the caller cannot be detected.
package liveness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/archive"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/raftnode/peer"
)

// These durations assume the nodes' default interval between probes of the object store.
const (
	// slowRollCall lets each node poll twice.
	slowRollCall = 50 * time.Second
	// quickRollCall lets the leader poll twice, if every node supports quickPollLevel.
	quickRollCall  = 15 * time.Second
	quickPollLevel = 13
	// longStill is the age of the newest sign of life from which a cluster needs no roll call. It spans two intervals, because a leader
	// change can skip one upload.
	longStill = 2*SignOfLifeInterval + 2*time.Minute
	// longStillWithoutSigns replaces longStill below quickPollLevel, where an idle leader may upload no sign of life.
	longStillWithoutSigns = 6 * time.Hour
)

// RunningError is the evidence that a cluster is running.
type RunningError struct {
	Cluster string
	// Addr is the address of a node that has responded, or empty if the evidence is in the object store.
	Addr string
}

func (e *RunningError) Error() string {
	if e.Addr != "" {
		return fmt.Sprintf("a node of cluster %s was running at %s", e.Cluster, e.Addr)
	}
	return fmt.Sprintf("cluster %s was running or being restored elsewhere", e.Cluster)
}

// Check looks for a running cluster.
type Check struct {
	Cluster string
	// Nodes are the Raft addresses that the cluster's nodes had, and Peer is how to contact the nodes.
	Nodes []string
	Peer  peer.Options
	// Objects is the store that the cluster runs on, and RollCall is how long the nodes get to respond there. 0 skips the roll call.
	Objects  objectstore.Store
	RollCall time.Duration
	// HasGrown, if set, reports whether the cluster has archived anything since the caller first read the archive.
	HasGrown func(context.Context) (bool, error)
}

// For returns the check of a cluster that runs on objects, or ran there. The check has no roll call if the cluster has long been still.
func For(ctx context.Context, objects objectstore.Store, cluster string, options peer.Options) (*Check, error) {
	before, err := archive.ActivityOf(ctx, objects, cluster)
	if err != nil {
		return nil, err
	}
	isRecent, err := HasRecentSignOfLife(ctx, objects, cluster)
	if err != nil {
		return nil, err
	}
	c := &Check{Cluster: cluster, Nodes: before.Nodes, Peer: options, Objects: objects}
	c.HasGrown = func(ctx context.Context) (bool, error) {
		after, err := archive.ActivityOf(ctx, objects, cluster)
		return after.Tail != before.Tail, err
	}
	rollCall, still := quickRollCall, longStill
	if before.FeatureLevel < quickPollLevel {
		rollCall, still = slowRollCall, longStillWithoutSigns
	}
	// Without an archive, nothing shows for how long the cluster has been still.
	if isRecent || before.Tail == 0 || time.Since(before.ChangedAt) <= still {
		c.RollCall = rollCall
	}
	return c, nil
}

// HasRecentSignOfLife reports whether a cluster's leader has uploaded a sign of life within the last ten minutes.
func HasRecentSignOfLife(ctx context.Context, objects objectstore.Store, cluster string) (bool, error) {
	sign, err := objects.Stat(ctx, SignOfLifeKey(cluster))
	if errors.Is(err, objectstore.ErrNotFound) {
		return false, nil
	}
	return err == nil && time.Since(sign.ModifiedAt) <= longStill, err
}

// Run returns nil if nothing shows that the cluster is running, and otherwise a *RunningError or the error of a request to the store. After
// a success, the next call repeats the check without a roll call.
func (c *Check) Run(ctx context.Context) error {
	if c.RollCall > 0 {
		if err := c.askNodes(ctx); err != nil {
			return err
		}
		if err := c.evidence(callRoll(ctx, c.Objects, c.Cluster, c.RollCall)); err != nil {
			return err
		}
	}
	if c.HasGrown != nil {
		if err := c.evidence(c.HasGrown(ctx)); err != nil {
			return err
		}
	}
	if err := c.askNodes(ctx); err != nil { // also after a roll call, because a node may have been restarting
		return err
	}
	c.RollCall = 0
	return nil
}

// evidence converts an observation of the object store to Run's result.
func (c *Check) evidence(isRunning bool, err error) error {
	if err == nil && isRunning {
		return &RunningError{Cluster: c.Cluster}
	}
	return err
}

// askNodes finds a node that is cut off from the object store, and so misses the roll call.
func (c *Check) askNodes(ctx context.Context) error {
	running := make([]bool, len(c.Nodes))
	var asking sync.WaitGroup
	for i, addr := range c.Nodes {
		asking.Go(func() {
			other, err := peer.Identify(ctx, addr, c.Peer)
			running[i] = err == nil && other.Cluster.String() == c.Cluster
		})
	}
	asking.Wait()
	if i := slices.Index(running, true); i >= 0 {
		return &RunningError{Cluster: c.Cluster, Addr: c.Nodes[i]}
	}
	return ctx.Err()
}
