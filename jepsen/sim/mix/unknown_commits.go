package mix

import (
	"context"
	"sync"
	"time"

	"github.com/cpnode/cpnode/jepsen/compaction/verify"
)

// committer is a client without membership whose offset commits have all outcomes.
type committer struct {
	*actor
	log     partition
	route   *route
	history commitHistory
}

// commitWithUnknownOutcomes sends valid commits, some of which it abandons, and follows them with commits that must be rejected.
// A rejection must neither take effect nor undo the commit before it.
func (a *actor) commitWithUnknownOutcomes(ctx context.Context) {
	name := "unknown-commits" + a.suffix
	t := a.createTopic(ctx, Topic{Name: name, Partitions: 1, Format: PlainJSON})
	c := &committer{actor: a, log: partition{t, 0}, route: &route{actor: a, group: name}}
	for a.goesOn(150 * time.Millisecond) {
		outcome := c.commitValid(ctx)
		if outcome != commitAcknowledged || a.chance(20) {
			c.commitInvalid(ctx, outcome)
		}
		c.route.note(attempt(ctx, func(ctx context.Context) {
			fetch := offsetFetch{group: name, log: c.log, requireStable: a.chance(50), asksForAll: a.chance(30)}
			a.checkHistory(&c.history, name, a.fetchOffset(ctx, c.route, fetch))
		}))
	}
	a.checkHistory(&c.history, name, a.awaitOffset(ctx, name, c.log))
}

// produceAtStatelessBrokers puts records without a producer id into most commits of those brokers. Nothing but the broker keeps such a
// record from being stored twice when a commit of unknown outcome is rejected at its retry.
func (a *actor) produceAtStatelessBrokers(ctx context.Context) {
	p := partition{a.createTopic(ctx, Topic{Name: "unknown-outcomes" + a.suffix, Partitions: 1, Format: PlainJSON}), 0}
	var inFlight sync.WaitGroup
	for a.goesOn(50 * time.Millisecond) {
		to := oneOf(a.random, a.direct.SeedBrokers()[len(a.site.Endpoints):]...)
		b := a.newPlainBatch(p, false)
		inFlight.Go(func() { _ = a.submit(ctx, to, b) }) // the ledger has the outcome
	}
	inFlight.Wait()
	<-a.settled.Done()
	a.ledger.checkEnd(p, a.readWhole(ctx, p, false, verify.Final).Next)
}

func (c *committer) newCommit() offsetCommit {
	return offsetCommit{membership: nonMember(c.route.group), topic: c.log.topic, partitions: []int32{0}, offset: c.history.begin()}
}

func (c *committer) commitValid(ctx context.Context) commitOutcome {
	if c.chance(25) {
		var cancel func()
		ctx, cancel = c.abandonSoon(ctx)
		defer cancel()
	}
	commit := c.newCommit()
	err := sendCommit(ctx, c.route, commit)
	c.route.note(err)
	c.history.end(commit.offset, outcomeOf(err))
	return outcomeOf(err)
}

// commitInvalid commits with too much metadata, or as a member that the group never had.
func (c *committer) commitInvalid(ctx context.Context, previous commitOutcome) {
	commit := c.newCommit()
	c.history.end(commit.offset, commitRejected)
	commit.isOversized = c.chance(50)
	if !commit.isOversized {
		commit.member = "stranger"
		commit.epoch = c.random.Int32N(3)
	}
	err := sendCommit(ctx, c.route, commit)
	c.route.note(err)
	switch {
	case err == nil:
		c.observer.Fail("an invalid commit was acknowledged: offset %d of %s, by member %q", commit.offset, commit.group, commit.member)
	case outcomeOf(err) == commitRejected && previous != commitAcknowledged:
		c.observer.Reach(rejectedAfterUnknown)
	}
}
