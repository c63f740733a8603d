package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/cpnode/cpnode/internal/base/sleep"
)

// ramp has brokers change from inline writes to the bucket and back. Its producers are not
// idempotent, so that the brokers alone keep the order.
func ramp(ctx context.Context, r *run) error {
	rates := size(r, []int64{10, 100, 1000, 3000, 10_000, 50_000, 10_000, 3000, 1000, 100, 10}, []int64{10, 5000, 10})
	r.describe("from 10 KiB/s to %s KiB/s and back", number(rates[len(rates)/2]))
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		l, err := p.live(ctx, everyZone(clientSetting{"not idempotent", kgo.DisableIdempotentWrite()},
			clientSetting{"64 requests in flight", kgo.MaxProduceRequestsInflightPerBroker(64)}))
		if err != nil {
			return err
		}
		watching, stop := context.WithCancel(ctx)
		var watcher errgroup.Group
		var largestLog float64
		watcher.Go(func() (err error) { largestLog, err = p.largestLog(watching); return err })
		var took latencies
		measured, err := p.measure(ctx, "live", func() (err error) {
			for _, rate := range rates {
				l.write(ctx, rate, r.length(4*time.Minute, 3*time.Second)/time.Duration(len(rates)))
			}
			took, err = l.flush(ctx)
			return err
		})
		stop()
		if err = errors.Join(err, watcher.Wait()); err != nil {
			return err
		}
		r.withRequests(measured).note("the last ten records, p50", took[max(0, len(took)-10):].quantile(0.5), " ms")
		r.note("slowest record", took.quantile(1), " ms")
		r.atMost("longest pause of a producer", l.longest.Seconds()*1000, 1000, " ms")
		r.note("largest raft log", largestLog/mebi, " MiB")
		return l.verify(ctx, "a", l.partitions)
	})
}

// largestLog is the most bytes of raft log that any node has until ctx ends.
func (p *peer) largestLog(ctx context.Context) (most float64, _ error) {
	for sleep.For(ctx, time.Second) == nil {
		for i := range p.cluster.Nodes {
			bytes, err := scrape(ctx, p.cluster.Nodes[i:i+1], `cpnode_store_file_bytes{file="raft_log"}`, `cpnode_store_file_bytes{file="raft_wal"}`)
			if err != nil && ctx.Err() == nil {
				return most, err
			}
			most = max(most, bytes)
		}
	}
	return most, nil
}
