package kafka

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// The rates, in MB/s, at which delivery is compared.
const easyRate, fullRate = 40.0, 200.0

// headlineFlow measures headlineLoad at a rate, on a new cluster whose Go runtime gets no limit from the environment.
func (r *run) headlineFlow(ctx context.Context, rate float64) (f countedFlow, _ error) {
	rate = size(r, rate, rate/20)
	r.describe("%s MB/s into %s", number(rate), headlineLoad)
	withoutLimit := func(p *peer) {
		p.cluster.Environ = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GOMEMLIMIT=") })
	}
	err := r.onNodes(ctx, withoutLimit, func(ctx context.Context, p *peer) error {
		l, err := p.headlineStream(ctx)
		if err != nil {
			return err
		}
		if f, err = l.warmFlow(ctx, number(rate), recordsIn(rate), 2*time.Second, r.length(15*time.Second, time.Second)); err != nil {
			return err
		}
		r.withRequests(f.phase).reportRate(f.written, f.offered)
		r.reportArrivals(f.flow)
		r.noteLatency("produce", f.produce)
		r.noteLatency("delivery", f.delivery)
		r.note("brokers' CPU", f.cpuPercent(), " % of a core")
		return nil
	})
	return f, err
}

func speedMemory(ctx context.Context, r *run) error {
	f, err := r.headlineFlow(ctx, fullRate)
	if err != nil {
		return err
	}
	peak := float64(r.peakMemory) / mebi
	row := speedRow{figure: fmt.Sprintf("a broker's peak memory at %s MB/s with readers, no `GOMEMLIMIT`", number(f.offered)),
		measured: number(peak) + " MiB", target: atMost(peak, 1000, " MiB")}
	r.compare(row.atRateOf(f.flow))
	return nil
}

func speedDelivery(ctx context.Context, r *run) error {
	easy, err := r.headlineFlow(ctx, easyRate)
	if err != nil {
		return err
	}
	full, err := r.headlineFlow(ctx, fullRate)
	if err != nil {
		return err
	}
	p99 := pair{own: full.deliveryP99(), other: easy.deliveryP99(), unit: " ms", otherName: "at " + number(easy.offered) + " MB/s"}
	r.compare(p99.shown("delivery p99 at " + number(full.offered) + " MB/s").atRateOf(full.flow))
	return nil
}

// speedProduce holds the PUTs to one for each broker and default commit interval, so that latency is not bought with them.
func speedProduce(ctx context.Context, r *run) error {
	const interval = 250 * time.Millisecond
	r.describe("%d MB/s through the bucket", lowRate)
	var own, baseline countedFlow
	flowInto := func(f *countedFlow, name string, with ...clientSetting) measure {
		return func(ctx context.Context, p *peer) (err error) {
			*f, err = p.lowFlow(ctx, name, viaBucket, size(r, 3*time.Second, time.Second), with...)
			return err
		}
	}
	p50 := speedRow{figure: r.title + ": produce p50"}
	if r.baseline != "" { // first, so that the profiles that remain are not its own
		if err := r.onNodes(ctx, (*peer).useBaseline, flowInto(&baseline, "the baseline")); err != nil {
			return err
		}
		p50.against = number(baseline.produce.quantile(0.5)) + " ms: the baseline"
	}
	if err := r.onCpnode(ctx, flowInto(&own, "cpnode")); err != nil {
		return err
	}
	p50.measured = number(own.produce.quantile(0.5)) + " ms"
	r.compare(p50.atRateOf(own.flow))

	intervals := int(own.took/interval) + 2 // the phase begins and ends inside one
	puts := pair{own: float64(own.Matching(isProduced).Puts), other: float64(len(zones) * intervals),
		otherName: fmt.Sprintf("one for each broker and %d ms", interval.Milliseconds())}
	r.compare(puts.held(fmt.Sprintf("the same: PUTs in %.0f s", own.took.Seconds()), atMost, 1))

	// With its default of 10 ms, a producer has used up its five requests in flight long before the object is closed.
	var lingering countedFlow
	if err := r.onCpnode(ctx, flowInto(&lingering, "lingering", linger(50*time.Millisecond))); err != nil {
		return err
	}
	measured := number(lingering.produce.quantile(0.5)) + " ms"
	r.compare(speedRow{figure: "the same with a linger time of 50 ms: produce p50", measured: measured})
	return nil
}
