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

// Result is the answer to a write.
type Result struct {
	// Answer is the operation's response.
	Answer any
	// Index is that of the operation's last entry; 0 when nothing was proposed.
	Index uint64
}

// Propose carries out a write. Its error is one of
//   - ErrNotLeader, or an *ops.Error that says why nothing was proposed or that
//     the operation was refused: nothing was changed;
//   - *ops.Error with OUTCOME_UNKNOWN: it may or may not take effect, or did in part;
//   - ctx's, when it ended before anything was proposed.
//
// What was proposed goes on when ctx ends; only the wait for it does not.
func (n *Node) Propose(ctx context.Context, w ops.Write) (Result, error) {
	if err := n.serving(); err != nil {
		return Result{}, err
	}
	leads := n.leadership.leading()
	if leads == nil {
		return Result{}, ErrNotLeader
	}
	p := proposer{node: n, ctx: ctx, leads: leads, frequent: ops.Frequent(w)}
	out, err := p.run(w)
	if out.FromRead {
		err = p.confirm(out, err)
	}
	if err != nil {
		return Result{Index: p.index}, err
	}
	return Result{Answer: out.Answer, Index: p.index}, nil
}

// proposer carries the entries of one write.
type proposer struct {
	node  *Node
	ctx   context.Context
	leads *tenure // when the write began
	index uint64  // of the latest entry that was answered
	// aged: the write goes by how old things are, which could be told when it began.
	aged     bool
	frequent bool // see ops.Frequent
}

// errClockSet is that of a write that went by how old things are when that could no longer
// be told.
var errClockSet = ops.Errorf(ops.NoLeader, "a clock jumped while this request was executing")

// settings is what this node's writes go by.
func (n *Node) settings() ops.Settings {
	s := n.config.Settings
	if noted := n.identity.Load().Doubt; noted != nil {
		s.TierDoubt = *noted
	}
	return s
}

// run carries w out. While nobody can tell how old things are, nothing is deleted for its
// age, and what may have ended holds.
func (p *proposer) run(w ops.Write) (ops.Outcome, error) {
	settings := p.node.settings()
	frequent := p.frequent
	p.aged = ops.GoesByAge(w)
	if !p.aged {
		return p.execute(w, settings, frequent)
	}
	if p.node.clocks.ages().kind == agesKnown {
		//nolint:errorlint // of later parts it is not the whole answer
		if out, err := p.execute(w, settings, frequent); err != errClockSet {
			return out, err
		}
	}
	p.aged = false
	w, settings = ops.KeepAges(w, settings)
	// A fence from before the clock was set may be among what readers do not see yet.
	return p.execute(w, settings, frequent && !p.node.wall.JustSet())
}

// execute runs w. A frequent one first reads the state without its open transaction. Only
// what it finds settled there is read again, in a state that has all that was answered; and
// what there was no space to log, which may have been answered before.
func (p *proposer) execute(w ops.Write, settings ops.Settings, frequent bool) (ops.Outcome, error) {
	n := p.node
	if frequent {
		out, err := ops.Run(w, settings, n.view, n.clock, p.propose)
		if again := out.FromRead || errors.Is(err, &ops.Error{Code: ops.StorageFull}); !again || out.Parts > 0 {
			return out, err
		}
	}
	return ops.Run(w, settings, n.viewAnswered(p.ctx), n.clock, p.propose)
}

// confirm makes sure that this node still led after the state was read that
// decided the answer.
func (p *proposer) confirm(out ops.Outcome, answer error) error {
	ctx, cancel := context.WithTimeout(p.ctx, p.node.config.ReadTimeout)
	defer cancel()
	r, err := p.node.confirmer.lead(ctx)
	if err == nil && r.leads.term != p.leads.term {
		err = ErrNotLeader // leads again: another leader may have written after the read
	}
	switch {
	case err == nil:
		return answer
	case out.Parts > 0:
		return unknown("stopped after %d parts, which remain applied: %v", out.Parts, err)
	default:
		return p.node.readError(p.ctx, err)
	}
}

// propose logs one command and waits for its result.
func (p *proposer) propose(cmd ops.Command) (any, error) {
	n := p.node
	if err := n.leadership.awaitRelease(p.ctx, p.index > 0); err != nil {
		return nil, err
	}
	if err := p.ctx.Err(); err != nil {
		return nil, fmt.Errorf("write: %w", err)
	}
	op, ok := ops.Lookup(cmd.Op())
	if !ok {
		return nil, fmt.Errorf("command %s has no operation", cmd.Op())
	}
	drain := op.Background || p.index > 0
	if drain {
		p.throttle()
	}
	entry, err := n.encode(op, cmd, p.index > 0)
	if err == nil && p.aged && n.clocks.ages().kind != agesKnown {
		err = errClockSet
	}
	if err != nil {
		return nil, err
	}
	began := time.Now()
	number, err := n.inFlight.add(len(entry), p.index > 0)
	if err != nil {
		n.metrics.proposed(err)
		return nil, err
	}
	answered := make(chan outcome, 1)
	go func() {
		defer n.inFlight.remove(len(entry))
		answered <- n.apply(entry, p.frequent)
	}()
	o := p.wait(answered)
	if drain {
		n.throttle.answered(number, began, time.Now())
	}
	n.metrics.proposed(o.err)
	n.noteSlow(op.Name, o.result.Index, began, o.err)
	if o.result.Index > 0 {
		p.index = o.result.Index
	}
	return o.result.Value, o.err
}

// encode is the entry of a command, checked against what this cluster takes now.
// The later entries of a write may use the reserve of a disk that has become full:
// their refusal would leave it half done.
func (n *Node) encode(op *ops.Operation, cmd ops.Command, later bool) ([]byte, error) {
	if level := n.fsm.FeatureLevel(); op.FeatureLevel > level {
		return nil, ops.Errorf(ops.UnsupportedFeatureLevel, "%s requires feature level %d, the cluster is at %d",
			op.Name, op.FeatureLevel, level)
	}
	if err := ops.WriteRefusal(n.Lineage(), op); err != nil {
		return nil, err
	}
	if err := n.clocks.refuses(); err != nil {
		return nil, err
	}
	if err := n.health.refusesSpace(op, cmd, n.view); err != nil && !later {
		return nil, err
	}
	entry, err := ops.Encode(cmd, n.clock())
	if err != nil {
		return nil, err
	}
	if limit := op.EntryBytes(n.config.Settings.Limits); len(entry) > limit {
		return nil, ops.Errorf(ops.RequestTooLarge, "log entry of %d bytes exceeds the limit of %d", len(entry), limit)
	}
	n.metrics.entryBytes.Observe(float64(len(entry)))
	return entry, nil
}

// outcome is what became of one entry.
type outcome struct {
	result fsm.Result
	err    error
}

// wait waits for the outcome, for a while.
func (p *proposer) wait(answered <-chan outcome) outcome {
	timeout := time.NewTimer(p.node.config.OutcomeTimeout)
	defer timeout.Stop()
	select {
	case o := <-answered:
		return o
	case <-p.ctx.Done():
		return outcome{err: unknown("the caller stopped waiting: %v", p.ctx.Err())}
	case <-timeout.C:
		return outcome{err: unknown("no result within %s", p.node.config.OutcomeTimeout)}
	case <-p.node.ctx.Done():
		return outcome{err: unknown("this node stopped")}
	}
}

// apply hands the entry to raft and waits until raft answers, however long.
func (n *Node) apply(entry []byte, frequent bool) outcome {
	future := n.raft.Apply(entry, n.config.OutcomeTimeout)
	err := future.Error()
	n.health.progress.outcome(time.Now(), err == nil)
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
		return outcome{err: unknown("entry %d: %v", result.Index, result.Err)}
	}
	return outcome{result: result}
}

// applyError tells refusals, after which the entry cannot take effect, from the
// rest, after which it may.
func applyError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader):
		return ErrNotLeader
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return ops.Errorf(ops.NoLeader, "the leader is not accepting proposals at the moment")
	default:
		return unknown("%v", err)
	}
}
