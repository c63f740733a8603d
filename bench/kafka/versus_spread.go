package kafka

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

var spreadBatches = []string{"batch.size=1048576", "linger.ms=100", "buffer.memory=134217728", "max.request.size=16777216"}

// spreadTurn is what one cluster has made of the load of versusSpread.
type spreadTurn struct{ rate, efficiency, objects float64 }

// versusSpread has large batches for few partitions, which are spread over all three brokers. The machine's noise is as large as the
// differences that matter, so each figure is that of the median pair of turns.
func versusSpread(ctx context.Context, r *run) error {
	const partitions = 10
	pairs := size(r, 9, 1)
	r.describe("Java's producer with large batches, %d partitions at three brokers", partitions)
	r.setting(fmt.Sprintf("`%s`; the median of %d alternating pairs", strings.Join(spreadBatches, " "), pairs))
	if r.baseline == "" {
		r.report("not measured", "needs `--baseline`", target{})
		return nil
	}
	var rates, efficiencies, objects []pair
	for i := range pairs {
		var own, baseline spreadTurn
		turns := []func() error{
			func() error { return r.onCpnode(ctx, own.on(partitions)) },
			func() error { return r.onNodes(ctx, (*peer).useBaseline, baseline.on(partitions)) },
		}
		if i%2 == 1 {
			slices.Reverse(turns)
		}
		for _, turn := range turns {
			if err := turn(); err != nil {
				return err
			}
		}
		rates = append(rates, pair{own.rate, baseline.rate, " MB/s", "the baseline"})
		efficiencies = append(efficiencies, pair{own.efficiency, baseline.efficiency, " MB", "the baseline"})
		objects = append(objects, pair{own.objects, baseline.objects, "", "the baseline"})
	}
	r.compare(median(rates, pair.ratio).held("large batches at three brokers: rate", atLeast, 0.95))
	r.compare(median(efficiencies, pair.ratio).held("the same: bytes for a second of CPU", atLeast, 0.95))
	r.compare(median(objects, pair.ratio).held("the same: objects", atMost, noWorse))
	return nil
}

// on fills in the turn, with a topic of so many partitions.
func (turn *spreadTurn) on(partitions int) measure {
	return func(ctx context.Context, p *peer) error {
		topic, err := p.createTopic(ctx, partitions, byDefault)
		if err != nil {
			return err
		}
		result, err := p.performanceInto(ctx, "spread", topic.Topic, size[int64](p.run, 1_000_000, 30_000), spreadBatches, 0)
		if err != nil {
			return err
		}
		*turn = spreadTurn{result.rate, result.efficiency, float64(result.Matching(isProduced).Puts)}
		return nil
	}
}
