package raftnode

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/internal/sleep"
	"github.com/cpnode/cpnode/internal/wake"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// ErrDiverged is wrapped by the error of a node that has stopped because its state
// is not what the others have, or because no majority has the same.
var ErrDiverged = errors.New("the state has diverged from other nodes")

// checkpoint is the digest of this node's state at one log entry, the same on all
// nodes.
type checkpoint struct {
	Index  uint64       `json:"index"`
	Digest store.Digest `json:"digest"`
}

// checkpoints are the latest ones, oldest first.
type checkpoints struct {
	mu    sync.Mutex
	known []checkpoint
	wake  chan struct{} // of one element: there is a new one
}

const (
	// keptCheckpoints lets a node that is behind be compared as well.
	keptCheckpoints = 16
	compareRetry    = 100 * time.Millisecond
	// dividedGrace is for the others to ask as well before all of them stop.
	dividedGrace = 2 * time.Second
)

// add is called by the state machine, and does not wait.
func (c *checkpoints) add(index uint64, digest store.Digest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.known = append(c.known, checkpoint{index, digest})
	if len(c.known) > keptCheckpoints {
		c.known = append(c.known[:0], c.known[1:]...)
	}
	wake.One(c.wake)
}

func (c *checkpoints) all() []checkpoint {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]checkpoint(nil), c.known...)
}

func (c *checkpoints) last() (last checkpoint) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.known) > 0 {
		last = c.known[len(c.known)-1]
	}
	return last
}

// divergence finds out whether this node's state is that of the others.
type divergence struct {
	*core
	members     *members
	checkpoints checkpoints
}

// proposeCheckpoints has the digests compared again and again while this node leads,
// if the state has changed.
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
			n.quiet.Say("checkpoint", func() { n.logger.Warn("cannot propose a checkpoint", "error", err) })
		}
	}
}

// verifyCheckpoints compares each checkpoint with those of the voters.
func (d *divergence) verifyCheckpoints() {
	for wake.Wait(d.ctx, d.checkpoints.wake) == nil {
		d.compare(d.checkpoints.last())
	}
}

// compare asks the voters until this node knows where it stands, or there is a later
// checkpoint. A voter that does not answer may have either digest.
func (d *divergence) compare(mine checkpoint) {
	said := map[raft.ServerID]store.Digest{}
	for d.checkpoints.last() == mine && d.ctx.Err() == nil {
		all := voters(d.servers())
		d.askDigests(all, mine, said)
		switch v := compareDigests(all, said, mine.Digest); v.verdict {
		case sameAsMajority:
			return
		case inMinority:
			d.fail(fmt.Errorf("%w: at log entry %d this node has digest %s, a majority of the voters %s; restart it to fetch "+
				"the state from another node",
				ErrDiverged, mine.Index, mine.Digest, v.digest))
			return
		case divided:
			sleep.For(d.ctx, dividedGrace)
			d.fail(fmt.Errorf("%w: at log entry %d no majority of the voters has the same digest, this node has %s; "+
				"run cpnode check on each node's directory: see Diverged cluster in docs/operating.md",
				ErrDiverged, mine.Index, mine.Digest))
			return
		}
		sleep.For(d.ctx, compareRetry)
	}
}

// askDigests adds what voters say of the checkpoint, this node's own included.
func (d *divergence) askDigests(all []raft.Server, mine checkpoint, said map[raft.ServerID]store.Digest) {
	ctx, cancel := context.WithTimeout(d.ctx, controlTimeout)
	defer cancel()
	answers := inParallel(all, func(s raft.Server) []checkpoint {
		if s.ID == d.id() {
			return []checkpoint{mine}
		}
		if _, known := said[s.ID]; !known {
			if answer, err := d.members.askMember(ctx, s.ID, controlRequest{Verb: verbReport}); err == nil {
				return answer.Report.Checkpoints
			}
		}
		return nil
	})
	for i, s := range all {
		for _, c := range answers[i] {
			if c.Index == mine.Index {
				said[s.ID] = c.Digest
			}
		}
	}
}

type digestVerdict int

const (
	undecided digestVerdict = iota
	sameAsMajority
	inMinority
	divided
)

// digestComparison is where a node stands; digest is the majority's, where there is one.
type digestComparison struct {
	verdict digestVerdict
	digest  store.Digest
}

// compareDigests compares the node's digest with what the voters said, who may not all have
// answered.
func compareDigests(all []raft.Server, said map[raft.ServerID]store.Digest, mine store.Digest) digestComparison {
	votes := map[store.Digest]int{}
	best := 0
	answered := 0
	for _, s := range all {
		digest, ok := said[s.ID]
		if !ok {
			continue
		}
		answered++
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
	if best+len(all)-answered <= len(all)/2 {
		return digestComparison{verdict: divided}
	}
	return digestComparison{}
}
