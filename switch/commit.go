package switchover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/backoff"
	"github.com/cpnode/cpnode/ops"
)

// commitKind identifies one of the three changes that a partition leader requests from the control plane: the seal, the
// phase flag, or a new ISR.
type commitKind int

const (
	commitSeal commitKind = iota
	commitPhaseFlag
	commitISR
	commitKinds
)

func (k commitKind) String() string {
	return [...]string{"commit-seal", "commit-prefix-in-remote-storage", "alter-partition"}[k]
}

// These limits bound one request to the control plane: the number of partitions, and the number of producer states (one for
// each remembered batch), which make up most of its size. A partition that exceeds statesPerCall gets a request of its own.
const (
	partitionsPerCall = 64
	statesPerCall     = 10_000
)

// statesPerSeal is the most producer states that one seal carries. That many fit into the control plane's default request
// size limit, even as JSON. Each time a request is rejected as too large, the retry carries half as many.
const statesPerSeal = 40_000

// retryState tracks the attempts to commit one kind of change for one partition in one epoch. A new epoch resets it. Only
// the commit loop's goroutine uses it, so it needs no lock.
type retryState struct {
	epoch          int32     // the leader epoch, or the partition epoch for an ISR change
	started        bool      // epoch is set
	finished       bool      // no further attempt is made until the epoch changes
	outcomeUnknown bool      // an attempt ended in an error, so the control plane may have applied it
	tooLarge       int       // how often the request was rejected for its size
	attempts       int       // the attempts so far, which determine the backoff
	notBefore      time.Time // the earliest time of the next attempt
}

// isDue reports whether an attempt should be made now. It first resets the state if the epoch has changed.
func (a *retryState) isDue(epoch int32, now time.Time) bool {
	if !a.started || a.epoch != epoch {
		*a = retryState{epoch: epoch, started: true}
	}
	return !a.finished && !now.Before(a.notBefore)
}

// commitLoop commits seals, phase flags and ISR changes until the gate is closed.
func (g *Gate) commitLoop() {
	ticker := g.clock.NewTicker(g.config.RetryInitial)
	defer ticker.Stop()
	for {
		g.commitPass()
		select {
		case <-g.ctx.Done():
			return
		case <-g.commitWake:
		case <-ticker.Chan():
		}
	}
}

// commitPass makes one attempt at every commit that is due.
func (g *Gate) commitPass() {
	all := g.allPartitions()
	commitBatched(g, all, commitSeal, g.dueSealWithProducers, func(s *ops.CommitSeal) int { return len(s.ProducerStates) }, g.commitSeals)
	commitBatched(g, all, commitPhaseFlag, g.duePhaseFlag, func(*ops.CommitPrefix) int { return 0 }, g.commitPhaseFlags)
	for _, p := range all {
		g.commitISR(p)
	}
}

// commitBatched commits one kind of change for many partitions, in requests of bounded size. due returns a partition's
// request item, if it has one. statesOf counts the producer states in an item. call sends the items and returns an error
// code for each. No lock is held during call.
func commitBatched[T any](g *Gate, all []*partition, kind commitKind, due func(*partition) (T, bool), statesOf func(*T) int,
	call func(context.Context, []T) ([]ops.Code, error)) {
	var batched []*partition
	var items []T
	states := 0
	flush := func() {
		if len(items) == 0 || g.ctx.Err() != nil {
			return
		}
		ctx, cancel := context.WithTimeout(g.ctx, g.config.CommitTimeout)
		defer cancel()
		codes, err := call(ctx, items)
		for i, p := range batched {
			g.recordAttempt(p, kind, codeAt(codes, i), err)
		}
		batched = nil
		items = nil
		states = 0
	}
	for _, p := range all {
		item, ok := due(p)
		if !ok {
			continue
		}
		n := statesOf(&item)
		if len(items) == partitionsPerCall || states+n > statesPerCall {
			flush()
		}
		batched = append(batched, p)
		items = append(items, item)
		states += n
	}
	flush()
}

// codeAt returns the error code of item i, or ops.Internal if the response has none for it.
func codeAt(codes []ops.Code, i int) ops.Code {
	if i < len(codes) {
		return codes[i]
	}
	return ops.Internal
}

// recordAttempt records the outcome of one attempt, and sets the time of the next.
//
// A committed seal or phase flag ends the attempts in this epoch. So does a fenced leader epoch: a newer leader, which may
// be this broker again, takes over when its registration arrives. Every other outcome is retried with exponential backoff.
func (g *Gate) recordAttempt(p *partition, kind commitKind, code ops.Code, err error) {
	retry := &p.commits[kind]
	if err == nil && (code == ops.FencedLeaderEpoch || (code == ops.None && kind != commitISR)) {
		retry.finished = true
	}
	if errors.Is(err, &ops.Error{Code: ops.RequestTooLarge}) {
		retry.tooLarge++
	} else {
		retry.outcomeUnknown = retry.outcomeUnknown || err != nil
	}
	// The backoff has no jitter, because Config documents these exact pauses.
	retry.notBefore = g.clock.Now().Add(backoff.Policy{First: g.config.RetryInitial, Max: g.config.RetryMax}.Ceiling(retry.attempts))
	retry.attempts++
	if err != nil || code != ops.None {
		g.logger.Warn("a commit failed", "operation", kind.String(), "topic", p.ref.TopicID.String(),
			"partition", p.ref.Partition, "code", code, "error", err, "try", retry.attempts)
	}
}

// ifLeader calls fn with the log lock held shared, and returns its result. It returns false without calling fn if this
// broker is not the leader, if the partition is offline, or if the lock is not available at once. A partition whose disk is
// busy is thus skipped until the next tick, and does not delay the others.
func (g *Gate) ifLeader(p *partition, fn func() bool) bool {
	if !p.mu.TryRLock() {
		return false
	}
	defer p.mu.RUnlock()
	return p.isLeader(g.config.BrokerID) && p.offlineReason == "" && fn()
}

// dueSeal returns the request item that commits the partition's seal, without producer states, if the seal is due.
func (g *Gate) dueSeal(p *partition) (item ops.CommitSeal, due bool) {
	due = g.ifLeader(p, func() bool {
		// While the switch is pending, the log rejects producers, so its end no longer moves. That end may become the seal
		// only when the high watermark has reached it, which means that the whole ISR has every record. Otherwise a new
		// leader could lack offsets below the seal, and diskless storage would never fill that gap.
		end := p.log.EndOffset()
		if !p.reg.Pending() || p.log.HighWatermark() != end || !p.commits[commitSeal].isDue(p.reg.LeaderEpoch, g.clock.Now()) {
			return false
		}
		item = ops.CommitSeal{
			TopicID: p.ref.TopicID, Partition: p.ref.Partition, BrokerID: g.config.BrokerID, LeaderEpoch: p.reg.LeaderEpoch,
			LogStartOffset: p.log.LogStartOffset(), DisklessStartOffset: end,
		}
		return true
	})
	return item, due
}

// dueSealWithProducers is like dueSeal, but adds the states of the partition's idempotent producers, so that diskless
// storage can continue their sequence numbers. The states no longer change in a sealed log, so they are read without the log
// lock. If they cannot be read, this seal is retried later, and the seals of other partitions proceed.
func (g *Gate) dueSealWithProducers(p *partition) (item ops.CommitSeal, due bool) {
	if item, due = g.dueSeal(p); !due {
		return item, false
	}
	states, err := g.deps.Producers.ActiveStates(p.ref)
	if err != nil {
		g.recordAttempt(p, commitSeal, ops.Internal, fmt.Errorf("read its producers: %w", err))
		return item, false
	}
	item.ProducerStates = newestStates(states, statesPerSeal>>min(p.commits[commitSeal].tooLarge, 20))
	if dropped := len(states) - len(item.ProducerStates); dropped > 0 {
		g.logger.Warn("a seal keeps only the newest batches of its producers; producers that wrote earlier lose their state",
			"topic", p.ref.TopicID.String(), "partition", p.ref.Partition, "left_out", dropped)
	}
	return item, true
}

// newestStates returns the n producer states with the highest offsets, or all if there are no more than n, in their original
// order. The dropped states belong to the producers that have been idle longest. Losing them is better than a request that
// is too large to commit, because the partition accepts no records until it has a seal.
func newestStates(states []ops.ProducerState, n int) []ops.ProducerState {
	switch {
	case len(states) <= n:
		return states
	case n == 0:
		return nil
	}
	offsets := make([]int64, len(states))
	for i := range states {
		offsets[i] = states[i].AssignedOffset
	}
	slices.Sort(offsets)
	from := offsets[len(offsets)-n] // each state is of another batch, so the offsets are distinct
	return slices.DeleteFunc(slices.Clone(states), func(s ops.ProducerState) bool { return s.AssignedOffset < from })
}

// commitSeals sends one commit-seal request, and returns the error code of each item.
func (g *Gate) commitSeals(ctx context.Context, items []ops.CommitSeal) ([]ops.Code, error) {
	response, err := g.deps.ControlPlane.CommitSeal(ctx, &ops.CommitSealRequest{Requests: items})
	if err != nil {
		return nil, err
	}
	codes := make([]ops.Code, len(response.Responses))
	for i, r := range response.Responses {
		codes[i] = r.Error
	}
	return codes, nil
}

// duePhaseFlag returns the request item that commits the partition's phase flag, if the flag is due.
func (g *Gate) duePhaseFlag(p *partition) (item ops.CommitPrefix, due bool) {
	highest := g.deps.Remote.HighestOffset(p.ref)
	due = g.ifLeader(p, func() bool {
		// After the phase flag, no broker serves the prefix from a local log. The flag may therefore be requested only if
		// this broker's remote storage metadata covers the last offset below the seal, or if the log start offset has
		// reached the seal so that no prefix is left. An earlier flag would make committed records unreadable.
		start := p.log.LogStartOffset()
		if !p.reg.State.ClassicPrefixWaitingForUpload() || (highest < p.reg.Seal()-1 && start < p.reg.Seal()) ||
			!p.commits[commitPhaseFlag].isDue(p.reg.LeaderEpoch, g.clock.Now()) {
			return false
		}
		item = ops.CommitPrefix{
			TopicID: p.ref.TopicID, Partition: p.ref.Partition, BrokerID: g.config.BrokerID, LeaderEpoch: p.reg.LeaderEpoch,
			LogStartOffset: start, HighestRemoteOffset: highest,
		}
		return true
	})
	return item, due
}

// commitPhaseFlags sends one commit-prefix-in-remote-storage request, and returns the error code of each item.
func (g *Gate) commitPhaseFlags(ctx context.Context, items []ops.CommitPrefix) ([]ops.Code, error) {
	response, err := g.deps.ControlPlane.CommitPrefixInRemoteStorage(ctx, &ops.CommitPrefixInRemoteStorageRequest{Requests: items})
	if err != nil {
		return nil, err
	}
	codes := make([]ops.Code, len(response.Responses))
	for i, r := range response.Responses {
		codes[i] = r.Error
	}
	return codes, nil
}

// commitISR asks the control plane to shrink or expand the partition's ISR, if the progress of the followers calls for it.
// The new ISR takes effect only when it comes back in a registration.
func (g *Gate) commitISR(p *partition) {
	var request *ops.AlterPartitionRequest
	now := g.clock.Now()
	g.ifLeader(p, func() bool {
		if p.reg.State.Diskless() || !p.commits[commitISR].isDue(p.reg.PartitionEpoch, now) {
			return false
		}
		isr := p.progress.proposeISR(p.log, p.reg, g.config.BrokerID, g.deps.Brokers, now, g.config.ReplicaLagMax)
		if isr != nil {
			request = g.newAlterPartitionRequest(p.reg, isr)
		}
		return isr != nil
	})
	if request == nil {
		return
	}
	ctx, cancel := context.WithTimeout(g.ctx, g.config.CommitTimeout)
	defer cancel()
	code := ops.Internal
	response, err := g.deps.ControlPlane.AlterPartition(ctx, request)
	if err == nil {
		code = response.Error
	}
	g.recordAttempt(p, commitISR, code, err)
	if code == ops.IneligibleReplica && !p.commits[commitISR].outcomeUnknown {
		// This rejection shows that the partition epoch was still current, so no proposed ISR has been applied, and the high
		// watermark need not wait for the proposed members any longer. After an attempt with an unknown outcome the proposal
		// must stay, because that request could still be applied.
		p.progress.clearProposed()
	}
}

// newAlterPartitionRequest builds the request that sets the ISR to isr. It names each member with its current broker epoch.
func (g *Gate) newAlterPartitionRequest(reg *Registration, isr []int32) *ops.AlterPartitionRequest {
	members := make([]ops.ISRMember, len(isr))
	for i, id := range isr {
		epoch, _ := g.deps.Brokers.Epoch(id)
		members[i] = ops.ISRMember{BrokerID: id, BrokerEpoch: epoch}
	}
	return &ops.AlterPartitionRequest{
		TopicID: reg.TopicID, Partition: reg.Partition, BrokerID: g.config.BrokerID,
		LeaderEpoch: reg.LeaderEpoch, PartitionEpoch: reg.PartitionEpoch, NewISR: members,
	}
}
