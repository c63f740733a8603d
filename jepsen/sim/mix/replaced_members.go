package mix

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/groups"
	"github.com/cpnode/cpnode/test/framework/must"
)

// replacement is how a member loses a partition to its successor.
type replacement string

const (
	byRebalance replacement = "a rebalance"   // it stays in the group, and revokes the partition
	byTimeout   replacement = "a timeout"     // it stops sending heartbeats
	byLeaving   replacement = "leaving"       //
	byInstance  replacement = "a static join" // the successor has its instance id
)

// takeover is one group, in which a successor takes a partition from the first member.
type takeover struct {
	how replacement
	// former is the identity under which the first member owned all partitions.
	former   membership
	protocol protocol
	log      partition // that the successor has got
	history  commitHistory
	// formerCoordinator is the broker at which the first member got its partitions.
	formerCoordinator kmsg.Requestor
}

func (t *takeover) String() string {
	return fmt.Sprintf("%s member %s of group %s in epoch %d, replaced by %s",
		t.protocol, t.former.member, t.former.group, t.former.epoch, t.how)
}

// replaceMembers runs one takeover after the other. The replaced members keep trying to commit, so they also meet later coordinators.
func (a *actor) replaceMembers(ctx context.Context) {
	name := a.name + a.suffix
	t := a.createTopic(ctx, Topic{Name: name, Partitions: 2, Format: PlainJSON})
	producer := a.newRawProducer(name, transactionVersion2)
	defer producer.close()
	var done []*takeover
	for a.goesOn(100 * time.Millisecond) {
		done = append(done, a.takeOver(ctx, fmt.Sprint(name, "-", len(done)), t, producer))
		a.commitAsReplaced(ctx, oneOf(a.random, done...), producer)
	}
	for _, earlier := range done {
		a.commitAsReplaced(ctx, earlier, producer)
	}
}

// drawMembers returns the first member and its successor. Some groups change between the classic and the consumer protocol.
func (a *actor) drawMembers(group string, t *topic) (first, successor *rawMember, how replacement) {
	p := oneOf(a.random, classicProtocol, classicProtocol, consumerProtocol, consumerProtocol, streamsProtocol)
	how = oneOf(a.random, byRebalance, byRebalance, byTimeout, byLeaving, byInstance, byInstance)
	next := p
	var instance, nextInstance *string
	switch {
	case p == streamsProtocol && how == byInstance: // this protocol has no static members
		how = byRebalance
	case p == streamsProtocol:
	case how == byInstance:
		instance = new("instance")
		nextInstance = instance
	case a.chance(30):
		next = oneOf(a.random, classicProtocol, consumerProtocol)
	case a.chance(30):
		instance = new("instance")
	}
	successor = a.newRawMember(group, next, t, nextInstance)
	successor.isPreferred = how != byInstance // a static member returns with the same metadata, so that it causes no rebalance
	return a.newRawMember(group, p, t, instance), successor, how
}

// takeOver has the first member commit all the time while its successor joins. The successor must find every commit that is ever
// acknowledged to the first member, or else it would process those records again while the first member counts them as done.
func (a *actor) takeOver(ctx context.Context, group string, t *topic, producer *rawProducer) *takeover {
	first, successor, how := a.drawMembers(group, t)
	first.awaitPartitions(ctx, int(t.Partitions))
	over := &takeover{how: how, former: first.membership, protocol: first.protocol, formerCoordinator: first.route.coordinator}

	replacing, replaced := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer replaced()
	a.fork(a.name).run(&running, func(c *actor, ctx context.Context) { c.keepCommitting(ctx, replacing, over, t) })
	must.Sleep(ctx, a.upTo(300*time.Millisecond))
	switch how {
	case byRebalance:
		a.fork(a.name).run(&running, func(m *actor, _ context.Context) {
			first.route = &route{actor: m, group: group} // a JoinGroup blocks its connection
			for !first.step(replacing) && sleep.For(replacing, m.upTo(groups.Timing.HeartbeatInterval)) == nil {
				continue
			}
		})
	case byLeaving, byInstance:
		first.leave(ctx, how == byInstance)
	}
	successor.awaitPartitions(ctx, 1)
	over.log = partition{t, successor.owned[0]}
	found := a.awaitOffset(ctx, group, over.log)
	replaced()
	running.Wait()
	if err := over.history.check(found); err != nil {
		a.observer.Fail("a successor has missed a commit of the %s: %v", over, err)
	}

	a.commitAsReplaced(ctx, over, producer)
	commit := offsetCommit{membership: successor.membership, topic: t, partitions: []int32{over.log.index}, offset: over.history.begin()}
	over.history.end(commit.offset, outcomeOf(sendCommit(ctx, successor.route, commit)))
	a.commitAsReplaced(ctx, over, producer)
	if a.chance(50) {
		return over
	}
	successor.leave(ctx, false)
	if how == byRebalance { // the first member gets the partition back, but its former epoch must stay fenced
		first.route = &route{actor: a, group: group}
		first.isSynced = false
		first.awaitPartitions(ctx, int(t.Partitions))
		a.commitAsReplaced(ctx, over, producer)
	}
	return over
}

// keepCommitting commits as the first member until replacing ends. It then waits for the outcome of its last commit.
func (a *actor) keepCommitting(ctx, replacing context.Context, over *takeover, t *topic) {
	r := &route{actor: a, group: over.former.group}
	for pause := 20 * time.Millisecond; sleep.For(replacing, a.upTo(pause)) == nil; pause = min(2*pause, 300*time.Millisecond) {
		commit := offsetCommit{membership: over.former, topic: t, partitions: t.indexes(), offset: over.history.begin()}
		err := sendCommit(ctx, r, commit)
		r.note(err)
		over.history.end(commit.offset, outcomeOf(err))
	}
}

// commitAsReplaced commits under the identity of a replaced member, with and without a transaction. No broker may accept that.
func (a *actor) commitAsReplaced(ctx context.Context, over *takeover, producer *rawProducer) {
	group := over.former.group
	commit := offsetCommit{membership: over.former, topic: over.log.topic, partitions: []int32{over.log.index}}
	commit.offset = over.history.begin()
	over.history.end(commit.offset, commitRejected)
	var to kmsg.Requestor = &route{actor: a, group: group}
	if over.formerCoordinator != nil && a.chance(30) {
		to = over.formerCoordinator
	}
	var err error
	if a.chance(30) {
		err = producer.commitAlone(ctx, commit)
	} else {
		err = sendCommit(ctx, to, commit)
	}
	switch outcomeOf(err) {
	case commitAcknowledged:
		a.observer.Fail("a replaced member has committed an offset: the %s", over)
	case commitRejected:
		a.observer.Reach(rejectedMembers[over.protocol])
	}
	a.checkHistory(&over.history, group, a.awaitOffset(ctx, group, over.log))
}
