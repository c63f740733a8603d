package kafka

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// addedRoundTrip is long enough for the noise of a loaded machine not to count.
const addedRoundTrip = 40 * time.Millisecond

// wideTransaction is the number of partitions of a wide transaction.
const wideTransaction = 50

// roundTripCase is one unit of a producer's work.
type roundTripCase struct {
	figure string
	limit  float64 // 0: it has no target
	do     func(*rdkafkaReplay, context.Context) error
}

// At one broker, librdkafka's five requests in flight allow no fewer than 10 commits for 50 partitions. With AddPartitionsToTxn
// and EndTxn that makes 12 writes in sequence, of 2 round trips each at a follower.
var roundTripCases = []roundTripCase{
	{"a transaction over 50 partitions at one follower", 0, (*rdkafkaReplay).transactAtCoordinator},
	{"the same over all three brokers", 0, (*rdkafkaReplay).transactEverywhere},
	{"a transaction with offsets", 8, (*rdkafkaReplay).transactWithOffsets},
	{"50 partitions at one follower, without a transaction", 0, (*rdkafkaReplay).produceIdempotently},
}

// speedRoundTrips counts the round trips between nodes that follow each other in a producer's work. They are the time that a delay
// between the nodes adds, divided by that delay.
func speedRoundTrips(ctx context.Context, r *run) error {
	r.describe("round trips between nodes, for the requests of librdkafka")
	r.setting(fmt.Sprintf("%s more for each round trip between nodes; the coordinators are a follower", addedRoundTrip))
	var d distance
	var interposeErr error
	interpose := func(p *peer) { interposeErr = d.interpose(ctx, p) }
	err := r.onNodes(ctx, interpose, func(ctx context.Context, p *peer) error {
		if interposeErr != nil {
			return nil
		}
		producer, err := p.replayRdkafka(ctx)
		if err != nil {
			return err
		}
		for _, c := range roundTripCases {
			trips, err := d.countRoundTrips(size(r, 9, 3), func() error { return c.do(producer, ctx) })
			if err != nil {
				return fmt.Errorf("%s: %w", c.figure, err)
			}
			r.note(c.figure, trips, "")
			whole := math.Round(trips)
			row := speedRow{figure: "round trips: " + c.figure, measured: number(whole)}
			if c.limit > 0 {
				row.target = atMost(whole, c.limit, "")
			}
			r.compare(row)
		}
		return nil
	})
	return errors.Join(interposeErr, err)
}

// countRoundTrips compares the median times of do with and without the delay.
func (d *distance) countRoundTrips(runs int, do func() error) (float64, error) {
	var medians []time.Duration
	for _, roundTrip := range []time.Duration{0, addedRoundTrip} {
		d.setRoundTrip(roundTrip)
		var times []time.Duration
		for range 1 + runs {
			took, err := timed(time.Now(), do)
			if err != nil {
				return 0, err
			}
			times = append(times, took)
		}
		medians = append(medians, median(times[1:], time.Duration.Seconds)) // the first may have opened connections
	}
	return ratio(medians[1]-medians[0], addedRoundTrip), nil
}

var widePartitions = firstPartitions(wideTransaction)

// transactAtCoordinator is the transaction of a client that names its zone, and so has one broker.
func (k *rdkafkaReplay) transactAtCoordinator(ctx context.Context) error {
	return k.transact(ctx, widePartitions, func() error { return k.produce(ctx, k.coordinator, &k.transactional, widePartitions) })
}

// transactEverywhere is that of a client without a zone.
func (k *rdkafkaReplay) transactEverywhere(ctx context.Context) error {
	return k.transact(ctx, widePartitions, func() error {
		var all errgroup.Group
		for i, share := range slices.Collect(slices.Chunk(widePartitions, 1+wideTransaction/len(k.brokers))) {
			all.Go(func() error { return k.produce(ctx, k.brokers[i], &k.transactional, share) })
		}
		return all.Wait()
	})
}

// transactWithOffsets sends the offsets while its one record is on its way.
func (k *rdkafkaReplay) transactWithOffsets(ctx context.Context) error {
	one := firstPartitions(1)
	return k.transact(ctx, one, func() error {
		var both errgroup.Group
		both.Go(func() error { return k.produce(ctx, k.coordinator, &k.transactional, one) })
		both.Go(func() error { return k.sendOffsets(ctx) })
		return both.Wait()
	})
}

func (k *rdkafkaReplay) produceIdempotently(ctx context.Context) error {
	return k.produce(ctx, k.coordinator, &k.idempotent, widePartitions)
}
