package raftnode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/cpnode/cpnode/fsm"
	"github.com/cpnode/cpnode/ops"
)

// Result is the result of a write.
type Result struct {
	// Answer is the operation's response.
	Answer any
	// Index is the log index of the operation's last entry, or 0 if nothing was proposed.
	Index uint64
}

// Propose executes a write on the leader. Depending on the operation and the state, that takes no log entry, one, or
// several in sequence. The error is one of:
//   - ErrNotLeader, or an *ops.Error that says why nothing was proposed or why the operation was rejected. Nothing was
//     changed.
//   - *ops.Error with OUTCOME_UNKNOWN. The write may or may not take effect, or has done so in part.
//   - ctx's error, if ctx was done before anything was proposed.
//
// Cancelling ctx ends the wait, but does not withdraw an entry that has been proposed.
func (n *Node) Propose(ctx context.Context, w ops.Write) (Result, error) {
	if err := n.checkServing(); err != nil {
		return Result{}, err
	}
	term := n.leadership.activeTerm()
	if term == nil {
		return Result{}, ErrNotLeader
	}
	p := proposer{node: n, ctx: ctx, leaderTerm: term, frequent: ops.Frequent(w)}
	out, err := p.run(w)
	// A committed entry proves that this node was the leader. A result that was only read from the local state has no
	// such proof, and a deposed leader would return outdated data. So it needs the same confirmation as a linearizable
	// read.
	if out.FromRead {
		err = p.confirm(out, err)
	}
	if err != nil {
		return Result{Index: p.index}, err
	}
	return Result{Answer: out.Answer, Index: p.index}, nil
}

// proposer holds the state of one call of Propose.
type proposer struct {
	node       *Node
	ctx        context.Context
	leaderTerm *leaderTerm // the term in which the write began
	index      uint64      // index of the last entry that has a result; 0 before the first
	// dependsOnAge means that the write decides by the age of something, and that ages were reliable when it began.
	dependsOnAge bool
	frequent     bool // see ops.Frequent
}

// errClockJumped means that ages became unreliable while a write that depends on them was being prepared.
var errClockJumped = ops.Errorf(ops.NoLeader, "a clock jumped while this request was executing")

// writeSettings returns the settings for this node's writes. They include the rollback note from node.json, which thus
// applies even before it is in the state.
func (n *Node) writeSettings() ops.Settings {
	s := n.config.Settings
	if noted := n.identity.Load().Doubt; noted != nil {
		s.TierDoubt = *noted
	}
	return s
}

// run executes w, and guards it against wrong clocks. While ages are unreliable, a write that depends on them is
// replaced by a variant (ops.WithoutAgeChecks) that deletes nothing by age and lets nothing expire.
func (p *proposer) run(w ops.Write) (ops.Outcome, error) {
	settings := p.node.writeSettings()
	frequent := p.frequent
	p.dependsOnAge = ops.DependsOnAge(w)
	if !p.dependsOnAge {
		return p.execute(w, settings, frequent)
	}
	if p.node.clocks.checkAges().kind == agesReliable {
		//nolint:errorlint // only the bare error means that no entry of the write was proposed, so that it can start over
		if out, err := p.execute(w, settings, frequent); err != errClockJumped {
			return out, err
		}
	}
	p.dependsOnAge = false
	w, settings = ops.WithoutAgeChecks(w, settings)
	// A fence that was written before the clock jumped may not be visible to readers yet. So right after a jump, the
	// write must read a state with all acknowledged entries.
	return p.execute(w, settings, frequent && !p.node.wallClock.JustSet())
}

// execute runs the steps of w, which read the state and propose commands.
//
// A write normally reads a state that has every acknowledged entry, which with StateSyncAlways may force the state machine to commit
// its open transaction. By default no transaction is kept open. A frequent write (ops.Frequent) first avoids that cost by reading
// the possibly older visible state.
func (p *proposer) execute(w ops.Write, settings ops.Settings, frequent bool) (ops.Outcome, error) {
	n := p.node
	if frequent {
		out, err := ops.Run(w, settings, n.view, n.nowMs, p.propose)
		// An outdated read is harmless if it leads to an entry, because the state machine decides again when it applies
		// that. It is not harmless if it alone produced the result. Nor is STORAGE_FULL final: the write may be a retry
		// of one that has just been acknowledged. Both cases run again on the current state, unless an entry was already
		// logged.
		needsCurrentState := out.FromRead || errors.Is(err, &ops.Error{Code: ops.StorageFull})
		if !needsCurrentState || out.Parts > 0 {
			return out, err
		}
	}
	return ops.Run(w, settings, n.viewAcknowledged(p.ctx), n.nowMs, p.propose)
}

// confirm checks that this node was still the leader after the read that produced the write's result. If so, it returns
// resultErr, the write's own error or nil. Otherwise it returns why the result cannot be trusted.
func (p *proposer) confirm(out ops.Outcome, resultErr error) error {
	ctx, cancel := context.WithTimeout(p.ctx, p.node.config.ReadTimeout)
	defer cancel()
	r, err := p.node.confirmer.awaitRound(ctx)
	if err == nil && r.leaderTerm.term != p.leaderTerm.term {
		err = ErrNotLeader // re-elected: another leader may have written since the read
	}
	switch {
	case err == nil:
		return resultErr
	case out.Parts > 0:
		return outcomeUnknown("stopped after %d parts, which remain applied: %v", out.Parts, err)
	default:
		return p.node.readError(p.ctx, err)
	}
}

// propose replicates one command of the write, and waits for its result.
func (p *proposer) propose(cmd ops.Command) (any, error) {
	n := p.node
	// The entries after a write's first are exempt from the limits on waiting writes, disk space and entries in flight.
	// Rejecting one of them would leave the write partly applied.
	isContinuation := p.index > 0
	if err := n.leadership.awaitRelease(p.ctx, isContinuation); err != nil {
		return nil, err
	}
	if err := p.ctx.Err(); err != nil {
		return nil, fmt.Errorf("write: %w", err)
	}
	op, ok := ops.Lookup(cmd.Op())
	if !ok {
		return nil, fmt.Errorf("command %s has no operation", cmd.Op())
	}
	if err := n.awaitAdmission(p.ctx, op); err != nil {
		return nil, err
	}
	background := op.Background || isContinuation
	if background {
		p.throttle()
	}
	entry, err := n.encode(op, cmd, isContinuation)
	if err != nil {
		return nil, err
	}
	// encode has just read the clock for the entry's timestamp, which detects any jump. Checking afterwards ensures that
	// no entry deletes by age with a timestamp from after a jump.
	if p.dependsOnAge && n.clocks.checkAges().kind != agesReliable {
		return nil, errClockJumped
	}
	began := time.Now()
	number, err := n.inFlight.add(len(entry), isContinuation)
	if err != nil {
		n.metrics.countProposal(err)
		return nil, err
	}
	// Everything above rejects the entry with certainty. From here on raft may commit it, even if the caller stops
	// waiting. The goroutine keeps it counted as in flight until raft has a result, so that callers who time out cannot
	// pile up entries without bound.
	done := make(chan outcome, 1)
	go func() {
		defer n.inFlight.remove(len(entry))
		done <- n.apply(entry, p.frequent)
	}()
	o := p.wait(done)
	if background {
		n.throttle.record(number, began, time.Now())
	}
	n.metrics.countProposal(o.err)
	n.logSlowWrite(op.Name, o.result.Index, began, o.err)
	if o.result.Index > 0 {
		p.index = o.result.Index
	}
	return o.result.Value, o.err
}

// encode checks that the cluster can accept cmd now, and returns its log entry, stamped with this node's clock.
// isContinuation marks the entries after a write's first, which may use the disk reserve.
func (n *Node) encode(op *ops.Operation, cmd ops.Command, isContinuation bool) ([]byte, error) {
	// A member of an older release would stop at an entry that it cannot apply.
	if level := n.fsm.FeatureLevel(); op.FeatureLevel > level {
		return nil, ops.Errorf(ops.UnsupportedFeatureLevel, "%s requires feature level %d, the cluster is at %d",
			op.Name, op.FeatureLevel, level)
	}
	if err := ops.WriteRefusal(n.Lineage(), op); err != nil {
		return nil, err
	}
	if err := n.clocks.checkSkew(); err != nil {
		return nil, err
	}
	if err := n.health.checkSpace(op, cmd, n.view); err != nil && !isContinuation {
		return nil, err
	}
	entry, err := ops.Encode(cmd, n.nowMs())
	if err != nil {
		return nil, err
	}
	if limit := op.EntryBytes(n.config.Settings.Limits); len(entry) > limit {
		return nil, ops.Errorf(ops.RequestTooLarge, "log entry of %d bytes exceeds the limit of %d", len(entry), limit)
	}
	n.metrics.entryBytes.Observe(float64(len(entry)))
	return entry, nil
}

// outcome is the result of one proposed entry, or the reason why there is none.
type outcome struct {
	result fsm.Result
	err    error
}

// wait waits for an entry's outcome. If the caller gives up, OutcomeTimeout passes or the node stops, the entry may
// still commit, so the error is OUTCOME_UNKNOWN.
func (p *proposer) wait(done <-chan outcome) outcome {
	timeout := time.NewTimer(p.node.config.OutcomeTimeout)
	defer timeout.Stop()
	select {
	case o := <-done:
		return o
	case <-p.ctx.Done():
		return outcome{err: outcomeUnknown("the caller stopped waiting: %v", p.ctx.Err())}
	case <-timeout.C:
		return outcome{err: outcomeUnknown("no result within %s", p.node.config.OutcomeTimeout)}
	case <-p.node.ctx.Done():
		return outcome{err: outcomeUnknown("this node stopped")}
	}
}

// apply submits the entry to raft, and blocks until the state machine has returned its result (readers may not see it yet) or raft
// reports an error. It then has the followers told of the new commit index; for a frequent write, only those that have readers.
func (n *Node) apply(entry []byte, frequent bool) outcome {
	// The timeout only bounds the wait for raft to enqueue the entry.
	future := n.raft.Apply(entry, n.config.OutcomeTimeout)
	err := future.Error()
	n.health.progress.recordProposal(time.Now(), err == nil)
	if err != nil {
		return outcome{err: applyError(err)}
	}
	if frequent {
		n.transport.CommittedForReaders(n.raft)
	} else {
		n.transport.Committed(n.raft)
	}
	result := future.Response().(fsm.Result)
	if result.Err != nil {
		return outcome{err: outcomeUnknown("entry %d: %v", result.Index, result.Err)}
	}
	return outcome{result: result}
}

// applyError converts the error of a raft future to the error for the client.
func applyError(err error) error {
	// Invariant: only errors that raft returns before it appends the entry become a definite rejection. After any other,
	// such as ErrLeadershipLost, the entry may be in the log, and the next leader may commit it.
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader):
		return ErrNotLeader
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return ops.Errorf(ops.NoLeader, "the leader is not accepting proposals at the moment")
	default:
		return outcomeUnknown("%v", err)
	}
}
