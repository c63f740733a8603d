package raftnode

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/internal/base/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// errDiverged is wrapped by the error of a node that has stopped because its state differs from that of a quorum, or
// because no quorum has the same state.
var errDiverged = errors.New("the state has diverged from other nodes")

// checkpoint is the digest of the state at one log index. It is the same on all nodes unless one has diverged.
type checkpoint struct {
	Index  uint64       `json:"index"`
	Digest store.Digest `json:"digest"`
}

// checkpoints holds this node's most recent checkpoints.
type checkpoints struct {
	// mu guards known. The state machine takes it while applying, so nothing that blocks may run under it.
	mu    sync.Mutex
	known []checkpoint  // oldest first
	wake  chan struct{} // capacity one; signals a new checkpoint
}

const (
	// keptCheckpoints is large enough that a lagging node still finds its checkpoint on the others.
	keptCheckpoints = 16
	compareRetry    = 100 * time.Millisecond
	// noQuorumGrace delays the stop when no quorum agrees, so that the other nodes can still fetch this node's digest
	// and reach the same verdict.
	noQuorumGrace = 2 * time.Second
)

// add records a checkpoint and wakes verifyCheckpoints. The state machine calls it, so it must not block.
func (c *checkpoints) add(index uint64, digest store.Digest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.known = append(c.known, checkpoint{index, digest})
	if len(c.known) > keptCheckpoints {
		c.known = append(c.known[:0], c.known[1:]...)
	}
	wake.One(c.wake)
}

// all returns a copy of the checkpoints, oldest first.
func (c *checkpoints) all() []checkpoint {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]checkpoint(nil), c.known...)
}

// last returns the newest checkpoint, or the zero value if there is none.
func (c *checkpoints) last() (last checkpoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.known) > 0 {
		last = c.known[len(c.known)-1]
	}
	return last
}

// divergence detects whether this node's state differs from that of the other nodes. The leader periodically proposes a
// checkpoint entry. Each node records its digest when it applies that entry, and compares it with the voters'.
type divergence struct {
	*core
	members     *members
	checkpoints checkpoints
}

// proposeCheckpoints proposes a checkpoint entry every CheckpointInterval if the state has changed. It runs while this
// node is the leader.
func (n *Node) proposeCheckpoints(ctx context.Context) {
	if n.config.CheckpointInterval == 0 {
		return
	}
	for sleep.For(ctx, n.config.CheckpointInterval) == nil {
		var digest store.Digest
		err := n.view(func(tx *store.ReadTx) error { digest = tx.Meta().Digest; return nil })
		if err != nil || digest == n.divergence.checkpoints.last().Digest {
			continue
		}
		if _, err := n.Propose(ctx, &ops.CheckpointDigest{}); err != nil && ctx.Err() == nil {
			n.logLimiter.Say("checkpoint", func() { n.logger.Warn("cannot propose a checkpoint", "error", err) })
		}
	}
}

// verifyCheckpoints compares each new checkpoint with those of the voters, until the node stops.
func (d *divergence) verifyCheckpoints() {
	for wake.Wait(d.ctx, d.checkpoints.wake) == nil {
		d.compare(d.checkpoints.last())
	}
}

// compare collects the voters' digests for mine until there is a verdict or a newer checkpoint. It stops the node if a
// quorum has another digest, or if no digest can have a quorum. A diverged node must not continue, because it could
// serve wrong data or delete objects that the others still reference.
func (d *divergence) compare(mine checkpoint) {
	digests := map[raft.ServerID]store.Digest{}
	for d.checkpoints.last() == mine && d.ctx.Err() == nil {
		all := voters(d.servers())
		d.collectDigests(all, mine, digests)
		switch v := compareDigests(all, digests, mine.Digest); v.verdict {
		case sameAsMajority:
			return
		case inMinority:
			d.fail(fmt.Errorf("%w: at log entry %d this node has digest %s, a majority of the voters %s; restart it to fetch "+
				"the state from another node",
				errDiverged, mine.Index, mine.Digest, v.digest))
			return
		case divided:
			sleep.For(d.ctx, noQuorumGrace)
			d.fail(fmt.Errorf("%w: at log entry %d no majority of the voters has the same digest, this node has %s; "+
				"run cpnode check on each node's directory: see Diverged cluster in docs/operating.md",
				errDiverged, mine.Index, mine.Digest))
			return
		}
		sleep.For(d.ctx, compareRetry)
	}
}

// collectDigests adds to digests what each voter, including this node, has at mine.Index. Voters that are already in the
// map are not asked again.
func (d *divergence) collectDigests(all []raft.Server, mine checkpoint, digests map[raft.ServerID]store.Digest) {
	ctx, cancel := context.WithTimeout(d.ctx, controlTimeout)
	defer cancel()
	reported := inParallel(all, func(s raft.Server) []checkpoint {
		if s.ID == d.id() {
			return []checkpoint{mine}
		}
		if _, known := digests[s.ID]; !known {
			if response, err := d.members.askMember(ctx, s.ID, controlRequest{Verb: verbReport}); err == nil {
				return response.Report.Checkpoints
			}
		}
		return nil
	})
	for i, s := range all {
		for _, c := range reported[i] {
			if c.Index == mine.Index {
				digests[s.ID] = c.Digest
			}
		}
	}
}

// digestVerdict is the result of comparing this node's digest with the voters'.
type digestVerdict int

const (
	undecided      digestVerdict = iota // the missing responses could still decide it
	sameAsMajority                      // a quorum has this node's digest
	inMinority                          // a quorum has another digest
	divided                             // no digest can reach a quorum
)

// digestComparison is a verdict, with the quorum's digest if there is one.
type digestComparison struct {
	verdict digestVerdict
	digest  store.Digest
}

// compareDigests compares mine with the digests of the voters in all, some of which may not have responded.
func compareDigests(all []raft.Server, digests map[raft.ServerID]store.Digest, mine store.Digest) digestComparison {
	votes := map[store.Digest]int{}
	best := 0
	responded := 0
	for _, s := range all {
		digest, ok := digests[s.ID]
		if !ok {
			continue
		}
		responded++
		votes[digest]++
		best = max(best, votes[digest])
		if votes[digest] <= len(all)/2 {
			continue
		}
		if digest == mine {
			return digestComparison{sameAsMajority, digest}
		}
		return digestComparison{inMinority, digest}
	}
	// A voter that has not responded may have any digest. The cluster is divided only if the most common digest would
	// lack a quorum even with all of those.
	if best+len(all)-responded <= len(all)/2 {
		return digestComparison{verdict: divided}
	}
	return digestComparison{}
}
