package sim

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/history"
	"github.com/cpnode/cpnode/jepsen/sim/simnet"
	"github.com/cpnode/cpnode/raftnode"
	"github.com/cpnode/cpnode/test/framework/must"
)

// nemesis carries out the faults of a scenario.
type nemesis struct {
	*cluster
	// members is held by the one fault that changes the members: the log of a second
	// node must not be lost before the first has its own again.
	members sync.Mutex
}

// disturb carries out all faults at their times, and returns when all are over.
func (c *cluster) disturb(ctx context.Context, clock *history.Recorder) (done []disturbance) {
	n := nemesis{cluster: c}
	began := time.Now()
	var all sync.WaitGroup
	var mu sync.Mutex // guards done
	for _, f := range c.scenario.Faults {
		all.Go(func() {
			if sleep.For(ctx, f.At-time.Since(began)) != nil {
				return
			}
			d := disturbance{Fault: f,
				Begin: time.Duration(clock.Now())}
			if f.Kind.isOfBucket() {
				d.victims = names(n.bucketVictims(f))
			}
			carriedOut := n.carryOut(ctx, f)
			n.count(f.Kind, carriedOut)
			sleep.For(ctx, look)                     // for the supervisor to act on an order
			_ = await(ctx, mendWithin, c.allRunning) // the run checks that in the end
			d.End = time.Duration(clock.Now())
			mu.Lock()
			defer mu.Unlock()
			done = append(done, d) // a fault that was given up may have had an effect too
		})
	}
	if c.scenario.Mix != nil { // its faults may be few, and early
		sleep.For(ctx, mixedLength)
	}
	all.Wait()
	return done
}

// carryOut does one thing, from its begin to its end; false when it was not the time
// for it.
func (n *nemesis) carryOut(ctx context.Context, f Fault) bool {
	if f.Kind == Join {
		joined := n.addMachine()
		n.say("%s %s", f.Kind, joined.name)
		n.living.Go(func() { joined.supervise(ctx) })
		return true
	}
	if f.Kind.isOfBucket() {
		victims := n.bucketVictims(f)
		n.say("%s for %v for %s", f.Kind, names(victims), f.For)
		if f.Kind == BucketReplica {
			n.leadToReplica(ctx, f, victims)
		} else {
			disturbBucket(ctx, f, victims...)
		}
		return len(victims) > 0
	}
	at := n.victim(f)
	if at == nil {
		return false
	}
	n.say("%s %s for %s", f.Kind, at.name, f.For)
	switch f.Kind {
	case Kill:
		return n.crash(at, f, false)
	case Power:
		backUp(ctx, at)
		return n.crash(at, f, true)
	case KillAtLog, PowerAtLog, KillAtState, PowerAtState:
		return n.crashAt(ctx, at, f)
	case Blackout:
		for _, other := range n.allMachines() {
			n.crash(other, f, true)
		}
		// Disks are busy after a boot. So readers meet a new leader whose state is still behind.
		slowDown(ctx, 200*time.Millisecond, f.For+5*time.Second, n.nodes...)
	case WrongBoot:
		n.bootWrong(ctx, f)
	case Stop:
		return n.order(ctx, at, order{down: f.For})
	case Transfer:
		return n.transfer(ctx, at, f)
	case Wipe:
		return n.alone(func() bool { return n.wipe(ctx, at, f) })
	case RemoveAndJoin:
		return n.alone(func() bool { return n.removeAndJoin(ctx, at, f) })
	case FalseCrash:
		n.feignCrash(ctx, at, f)
	case Clock:
		at.skew.Add(int64(ms(f.Arg)))
		sleep.For(ctx, f.For)
		at.skew.Add(-int64(ms(f.Arg)))
	case KillInCommit, StopInCommit, CutInCommit:
		return n.interruptCommit(ctx, at, f)
	case KillWidening:
		return n.killInWidening(ctx, f)
	case Firewall:
		n.reject(ctx, at, f)
	case Fence:
		return n.fence(ctx, at, f)
	case QuickRestart:
		return n.restartQuickly(ctx, at, f)
	case LateApply:
		at.lag.Add(int64(ms(f.Arg)))
		sleep.For(ctx, f.For)
		at.lag.Add(-int64(ms(f.Arg)))
	case SlowLog:
		slowDown(ctx, ms(f.Arg), f.For, at)
	case LyingSync:
		return n.alone(func() bool { return n.lie(ctx, at, f) })
	case Leave, Lose:
		return n.retire(ctx, at, f)
	default:
		if fault, ok := diskKinds[f.Kind]; ok {
			n.damage(ctx, at, fault, f)
			return true
		}
		n.disconnect(ctx, at, f)
	}
	return true
}

// victim is the machine that a fault hits.
func (n *nemesis) victim(f Fault) *machine {
	if f.Node == Leader {
		return n.leader()
	}
	return n.allMachines()[f.Node]
}

// crash ends a node's process now.
func (n *nemesis) crash(at *machine, f Fault, power bool) bool {
	p := at.running()
	if p == nil {
		return false
	}
	at.downFor(f.For)
	p.crash(power)
	return true
}

// slowDown delays each write to the logs of nodes, for a while.
func slowDown(ctx context.Context, by, length time.Duration, nodes ...*machine) {
	for _, at := range nodes {
		at.disk.slow.Add(int64(by))
		defer at.disk.slow.Add(-int64(by))
	}
	sleep.For(ctx, length)
}

// backUp begins some backups. Each writes to the state file without a sync, and only from the second such write on
// could bbolt use the pages of the last sync point again.
func backUp(ctx context.Context, at *machine) {
	for i := 0; i < 5 && sleep.For(ctx, 100*time.Millisecond) == nil; i++ {
		if p := at.running(); p != nil && at.isNode {
			if backup, err := p.node.Backup(); err == nil {
				backup.Release()
			}
		}
	}
}

// crashWithin is how long a crash at a write waits for the write.
const crashWithin = 15 * time.Second

// crashAt ends a node's process at a write to come, if it comes soon enough.
func (n *nemesis) crashAt(ctx context.Context, at *machine, f Fault) bool {
	p := at.running()
	if p == nil {
		return false
	}
	t := trip{kind: logWrites, left: int(f.Arg), when: endBefore, power: f.Kind == PowerAtLog || f.Kind == PowerAtState}
	if f.Kind == KillAtState || f.Kind == PowerAtState {
		t.kind = stateChanges
	} else if f.Arg%2 == 0 {
		t.when = endAfter
	}
	at.downFor(f.For)
	p.endAt(t)
	select {
	case <-p.over:
		return true
	case <-time.After(crashWithin):
	case <-ctx.Done():
	}
	p.forget()
	return false
}

// offFor is how long machines are off that boot with a wrong time.
const offFor = 200 * time.Millisecond

// bootWrong gives all machines the same wrong time while they are off, and the right one
// some seconds after they are back.
func (n *nemesis) bootWrong(ctx context.Context, f Fault) {
	for _, other := range n.nodes {
		other.skew.Add(int64(ms(f.Arg)))
		n.crash(other, Fault{For: offFor}, true)
	}
	sleep.For(ctx, offFor+f.For)
	for _, other := range n.nodes {
		other.skew.Add(-int64(ms(f.Arg)))
	}
}

// order has the supervisor of a node do something.
func (n *nemesis) order(ctx context.Context, at *machine, o order) bool {
	select {
	case at.orders <- o:
		return true
	case <-time.After(time.Second): // it does not run
	case <-ctx.Done():
	}
	return false
}

func (n *nemesis) transfer(ctx context.Context, at *machine, f Fault) bool {
	p, to := at.running(), ""
	if p == nil {
		return false
	}
	if f.To != f.Node && n.nodes[f.To] != at {
		to = n.nodes[f.To].name
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	err := p.node.Transfer(ctx, to)
	if err != nil {
		n.say("no transfer from %s to %q: %v", at.name, to, err)
	}
	return err == nil
}

// lie lets a disk forget what it said was durable of the state, with the power of its
// machine. A node whose log begins after the records of the state that are left says so,
// and must be given a new disk.
func (n *nemesis) lie(ctx context.Context, at *machine, f Fault) bool {
	if must.Try(n.allReady) != nil {
		return false
	}
	n.damage(ctx, at, stateLies, f)
	at.lied.Store(true)
	before := at.running()
	done := n.crash(at, f, true)
	n.awaitVoter(ctx, at, before)
	at.lied.Store(false)
	return done
}

// diskKinds are the faults that are something wrong with a disk for a while.
var diskKinds = map[Kind]diskFault{
	FullLog: logFull, FullState: stateFull, Low: spaceLow, BadLogSync: syncsFail, BadStateSync: stateFails, BadRead: readsFail,
}

func (n *nemesis) damage(ctx context.Context, at *machine, fault diskFault, f Fault) {
	if at.disk.faults[fault].Swap(true) {
		return // it is already
	}
	if at.disk.unsound() {
		at.excused.Store(true)
	}
	sleep.For(ctx, f.For)
	at.disk.faults[fault].Store(false)
}

// disconnect disturbs the network around a node.
func (n *nemesis) disconnect(ctx context.Context, at *machine, f Fault) {
	change := func(l *simnet.Link, by int) {
		switch f.Kind {
		case SlowNet:
			l.Delay += time.Duration(by) * ms(f.Arg)
		case BadNet:
			l.Breaks += float64(by) * breakChance
		case LostReplies:
			l.Breaks += float64(int64(by)*f.Arg) / 100
		case LateRequests:
			l.Strays += float64(int64(by)*f.Arg) / 100
		default:
			l.Cuts += by
		}
	}
	for _, link := range n.links(at, f) {
		n.network.Change(link.from, link.to, func(l *simnet.Link) { change(l, 1) })
		defer n.network.Change(link.from, link.to, func(l *simnet.Link) { change(l, -1) })
	}
	sleep.For(ctx, f.For)
}

// breakChance is how often sending breaks the connection in a bad network.
const breakChance = 0.02

type direction struct{ from, to netip.Addr }

// links are those that a fault is about. Half of the faults around a broker also affect its clients.
func (n *nemesis) links(at *machine, f Fault) (all []direction) {
	var others []netip.Addr
	for _, other := range n.allMachines() {
		if other != at {
			others = append(others, other.ip)
		}
	}
	switch {
	case f.Kind == Cut || f.Kind == OneWay:
		others = []netip.Addr{n.other(at, f).ip}
	case f.Kind == LostReplies || f.Kind == LateRequests:
	case f.To%2 == 0:
		others = append(others, clientsIP)
	}
	for _, other := range others {
		if f.Kind != Deaf && f.Kind != LateRequests {
			all = append(all, direction{at.ip, other})
		}
		if !slices.Contains([]Kind{Dumb, OneWay, LostReplies}, f.Kind) {
			all = append(all, direction{other, at.ip})
		}
	}
	return all
}

// other is the second node of a fault: where the first is the leader, that may be the
// one that was meant.
func (n *nemesis) other(at *machine, f Fault) *machine {
	if other := n.nodes[f.To]; other != at {
		return other
	}
	return n.nodes[(f.To+1)%len(n.nodes)]
}

// alone runs what changes the members, unless something else does.
func (n *nemesis) alone(fn func() bool) bool {
	if !n.members.TryLock() {
		return false
	}
	defer n.members.Unlock()
	return fn()
}

// backAgain is how long it may take a node to become a voter again once all is well.
const backAgain = 5 * time.Minute

// wipe gives a node a new disk, when all others are well, and waits until it is a voter
// again.
func (n *nemesis) wipe(ctx context.Context, at *machine, f Fault) bool {
	before := at.running()
	if must.Try(n.allReady) != nil || !n.order(ctx, at, order{wipe: true, down: f.For}) {
		return false
	}
	n.awaitVoter(ctx, at, before)
	return true
}

// awaitVoter waits until a node whose process was another before votes, as far as the
// run lasts.
func (n *nemesis) awaitVoter(ctx context.Context, at *machine, before *process) {
	err := await(ctx, backAgain, func() { n.votes(ctx, at, before) })
	if err != nil && ctx.Err() == nil {
		n.fail("node %s is no voter again after %s: %v", at.name, backAgain, err)
	}
}

// votes fails unless the leader counts the directory of a node's new process as a voter.
func (n *nemesis) votes(ctx context.Context, at *machine, before *process) {
	must.Hold(at.running() != before, "it was not started again")
	at.ready()
	n.atLeader(ctx, func(ctx context.Context, p *process) {
		s := must.Get(p.node.Cluster(ctx))
		var roles []string // two while one directory replaces another
		for _, m := range s.Members {
			if m.ID == at.name {
				roles = append(roles, m.Role)
			}
		}
		must.Hold(slices.Equal(roles, []string{"voter"}), "the leader counts it as %v", roles)
	})
}

// removeAndJoin takes a node out of the cluster for good, and brings a new one in its
// place, as an operator does.
func (n *nemesis) removeAndJoin(ctx context.Context, at *machine, f Fault) bool {
	if must.Try(n.allReady) != nil {
		return false
	}
	before := at.running()
	err := await(ctx, backAgain, func() { n.remove(ctx, at) })
	if err != nil {
		n.say("%s was not removed: %v", at.name, err)
		return false
	}
	for ctx.Err() == nil && !n.order(ctx, at, order{wipe: true, down: f.For}) {
		n.say("%s was removed, and does not run", at.name)
	}
	err = await(ctx, backAgain, func() {
		if must.Try(func() { n.votes(ctx, at, before) }) != nil {
			n.atLeader(ctx, func(ctx context.Context, p *process) { must.Get(p.node.Join(ctx, at.peer())) })
		}
	})
	if err != nil && ctx.Err() == nil {
		n.fail("node %s cannot join again: %v", at.name, err)
	}
	n.awaitVoter(ctx, at, before)
	return true
}

// remove takes a node out of the cluster, unless it is out already.
func (n *nemesis) remove(ctx context.Context, at *machine) {
	n.atLeader(ctx, func(ctx context.Context, p *process) {
		s := must.Get(p.node.Cluster(ctx))
		if slices.ContainsFunc(s.Members, func(m raftnode.MemberStatus) bool { return m.ID == at.name }) {
			must.Do(p.node.Remove(ctx, at.name, false))
		}
	})
}

// atLeader does something at the node that leads.
func (c *cluster) atLeader(ctx context.Context, fn func(context.Context, *process)) {
	leader := c.leader()
	must.Hold(leader != nil, "nobody leads")
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	fn(ctx, leader.up())
}
