package progress

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/cpnode/cpnode/jepsen/nemesis"
	"github.com/cpnode/cpnode/jepsen/progress/verify"
	"github.com/cpnode/cpnode/server/localcluster"
	"github.com/cpnode/cpnode/test/framework/must"
)

const (
	// faultLength is above both bounds, so that a cluster that only waits for the end of the fault breaks them.
	faultLength = verify.MaxRecoveryPoint + 5*time.Second
	// crashLength is above the bound of kafka-go too, so every client must go on as if the process were gone for good.
	crashLength = verify.MaxPause + verify.SlowRejoin + 5*time.Second
	// calmLength is how long a broker is watched after its return, for flapping.
	calmLength = 4 * time.Second
)

// play records and checks an episode. inject returns when all nodes are ready again, and sets e.Fault.
func (r *running) play(ctx context.Context, e *verify.Episode, inject func()) {
	e.Brokers = localcluster.IDs(r.brokers)
	o := r.newObserver(e)
	defer o.close()
	o.awaitService(ctx)
	r.awaitClients(ctx, localcluster.Patience)
	e.Watched.Begin = r.now()
	o.start(ctx)
	failure := must.Try(func() {
		inject()
		o.awaitService(ctx)
		must.Sleep(ctx, calmLength)
		o.awaitService(ctx) // a broker that has left again is reported for flapping, not for staying away
		r.awaitClients(ctx, localcluster.Patience)
	})
	acked := verify.Span{Begin: r.delivered, End: r.now()}
	// The checker reports what is still unread.
	_ = must.Try(func() {
		poll(ctx, localcluster.Patience, "the groups to catch up", func() string { return strings.Join(r.ledger.unread(acked), "; ") })
	})
	r.delivered = acked.End
	e.Unread = r.ledger.unread(acked)
	e.Watched.End = r.now()
	e.Samples = o.close()
	e.Streams = r.ledger.streams(e.Watched.Begin)
	e.Starved = r.starved.all()
	must.Do(errors.Join(failure, r.conclude(e)))
}

// hold lets a fault last, and notes when it did. The machine may be starved for as long again without shortening it.
func (r *running) hold(ctx context.Context, e *verify.Episode, length time.Duration) {
	e.Fault.Begin = r.now()
	defer func() { e.Fault.End = r.now() }()
	for left := length; left > 0; {
		must.Sleep(ctx, left)
		passed := verify.Span{Begin: e.Fault.Begin, End: r.now()}
		left = length + min(length, passed.Overlap(r.starved.all())) - (passed.End - passed.Begin)
	}
}

// conclude checks an episode, prints the result and saves the history.
func (r *running) conclude(e *verify.Episode) error {
	result := verify.Check(e)
	r.results = append(r.results, result)
	history := must.Get(json.Marshal(e))
	path := r.Path(fmt.Sprintf("episode-%d-%s.json", len(r.results), e.Name))
	return errors.Join(printEpisode(r.Out, result), os.WriteFile(path, history, 0o600))
}

// crashes are the shared faults that take a broker away without a drain.
var crashes = []string{"kill", "pause", "cut", "mix", "slow", "boot"}

// isOutage reports whether a shared fault has left some clients no healthy way: it has cost the quorum, or frozen their broker for
// less than their own time-outs.
func isOutage(name string, f nemesis.Fault) bool {
	switch name {
	case "kill", "pause":
		return len(f.Nodes) > 1
	case "cut":
		return f.Kind == "all apart"
	case "slow":
		return strings.HasPrefix(f.Kind, "frozen")
	}
	return name == "mix" || name == "boot"
}

// Meet implements runner.Target. A shared fault may take any broker away, but the bounds hold under it too.
func (r *running) Meet(ctx context.Context, fault string) {
	e := &verify.Episode{Name: fault}
	e.Want.Crash = slices.Contains(crashes, fault)
	r.play(ctx, e, func() {
		e.Fault.Begin = r.now()
		defer func() { e.Fault.End = r.now() }()
		e.Want.Outage = isOutage(fault, r.Inject(ctx, fault))
	})
}
