package sim

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/jepsen/sim/simbucket"
)

// clientsNotice is how long the loss of a machine counts as a fault. Nothing resets its connections, so the clients' own time-outs decide.
// franz-go waits 20 s for a response. Each of its five requests that are queued for that broker then dials twice for 10 s, whatever its
// metadata says by then.
const clientsNotice = 20*time.Second + 5*2*10*time.Second

// retire ends a broker without disks for good: by a drain, or with its machine.
func (n *nemesis) retire(ctx context.Context, at *machine, f Fault) bool {
	if at.running() == nil || at.retired.Swap(true) {
		return false
	}
	if f.Kind == Lose {
		defer sleep.For(ctx, clientsNotice)
		return n.crash(at, Fault{}, true)
	}
	return n.order(ctx, at, order{})
}

// bucketVictims are the machines whose paths a fault of the bucket hits.
func (n *nemesis) bucketVictims(f Fault) []*machine {
	switch f.Node {
	case All:
		return n.allMachines()
	case Zone:
		return slices.DeleteFunc(n.allMachines(), func(m *machine) bool { return m.zone != n.nodes[f.To].zone })
	}
	if at := n.victim(f); at != nil {
		return []*machine{at}
	}
	return nil
}

// disturbBucket puts a fault on the paths of machines, for its time.
func disturbBucket(ctx context.Context, f Fault, machines ...*machine) {
	var fault simbucket.Fault
	chance := float64(f.Arg) / 100
	switch f.Kind {
	case BucketFails:
		fault.Errors = chance
	case BucketSilent:
		fault.Silence = chance
	case BucketUnsure:
		fault.LostResponses = chance
	case BucketBusy:
		fault.Throttling = chance
	case BucketDenies:
		fault.ReadsDenied = true
	case BucketAway:
		fault.ErrorPage = true
	case BucketSlow:
		fault.Delay = ms(f.Arg)
	case BucketNarrow:
		fault.BytesPerSecond = f.Arg << 10
	case BucketLags:
		fault.HiddenFor = ms(f.Arg)
	}
	for _, m := range machines {
		defer m.bucket.Load().Inject(fault)()
	}
	sleep.For(ctx, f.For)
}

// uploaders are parts of the keys that tell who has uploaded an object: anybody, one of the workers, or a table.
var uploaders = []string{"/", "/gathered/", "/merged/", "/compacted/", "/metadata/"}

const (
	// uploadWithin is how long a fault waits for its upload, and then for any other.
	uploadWithin = 2 * time.Second
	// slowCommit is what each write to the logs takes while a fault aims at a commit.
	slowCommit = 200 * time.Millisecond
)

// interruptCommit hits a process between the proposal of an object and its result. A fault at a random time seldom does, since that
// takes milliseconds.
func (n *nemesis) interruptCommit(ctx context.Context, at *machine, f Fault) bool {
	awaitPut := func(part string) bool {
		ctx, cancel := context.WithTimeout(ctx, uploadWithin)
		defer cancel()
		return at.bucket.Load().AwaitPut(ctx, func(key string) bool { return strings.Contains(key, part) }) == nil
	}
	if !awaitPut(uploaders[f.Arg]) && !awaitPut(uploaders[0]) {
		return false
	}
	var slow sync.WaitGroup
	defer slow.Wait()
	slow.Go(func() { slowDown(ctx, slowCommit, 3*slowCommit, n.nodes...) })
	sleep.For(ctx, time.Duration(n.chance()*1.5*float64(slowCommit)))
	switch f.Kind {
	case KillInCommit:
		return n.crash(at, f, false)
	case StopInCommit:
		return n.order(ctx, at, order{down: f.For, skipsDrain: true})
	}
	n.disconnect(ctx, at, Fault{Kind: Deaf, For: f.For, To: f.To})
	return true
}
