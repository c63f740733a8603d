package kafka

import "context"

// speedCPU compares the CPU time of the three brokers with that of the relay, under the same Java producer.
func speedCPU(ctx context.Context, r *run) error {
	r.describe("Java's producer with large batches, %d partitions, beside the relay", javaPartitions)
	var own, bare javaResult
	warmUp := size(r, 1500.0, 5) // it fills the read caches, since the first use of memory is paid only once
	if err := r.onCpnode(ctx, own.ofLargeBatches(warmUp)); err != nil {
		return err
	}
	if err := r.onRelay(ctx, bare.ofLargeBatches(warmUp)); err != nil {
		return err
	}
	cpu := pair{own: 1000 / own.efficiency, other: 1000 / bare.efficiency, unit: " ms", otherName: "the relay"}
	r.compare(cpu.shown("large batches: CPU for a MB"))
	return nil
}

func speedReplay(ctx context.Context, r *run) error {
	total := size(r, 1000.0, 30)
	r.describe("second replay of one partition, %s MB, beside the relay", number(total))
	replayInto := func(rate *float64) measure {
		return func(ctx context.Context, p *peer) (err error) {
			*rate, err = p.replayFromBucket(ctx, total, p.name, (*stream).secondReplay)
			return err
		}
	}
	rates := pair{unit: " MB/s", otherName: "the relay"}
	if err := r.onCpnode(ctx, replayInto(&rates.own), noMerging...); err != nil {
		return err
	}
	if err := r.onRelay(ctx, replayInto(&rates.other)); err != nil {
		return err
	}
	r.compare(rates.shown("replay of one partition"))
	return nil
}
