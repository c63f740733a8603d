package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// timeLookup asks cold brokers for the offsets of one timestamp. The partitions reach it one
// after the other, so that the answers lie in all objects, and mostly inside a batch.
func timeLookup(ctx context.Context, r *run) error {
	partitions, each := size(r, 200, 20), size(r, 200, 40)
	wanted := time.Now().Add(-time.Minute).Truncate(time.Millisecond)
	answer := func(partition int32) int64 { return int64(int(partition) * each / partitions) }
	r.describe("look-up by time in %d partitions, cold", partitions)
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		s, err := p.stream(ctx, streamConfig{partitions: partitions, route: viaBucket, producers: zones[:1],
			timestamp: func(partition int32, n int64) time.Time {
				return wanted.Add(time.Duration(n-answer(partition)) * time.Millisecond)
			}})
		if err != nil {
			return err
		}
		if err := s.fillAt(ctx, int64(partitions*each), size(r, 5*time.Second, time.Second)); err != nil {
			return err
		}
		s.closeProducers()
		if err := p.restart(ctx); err != nil {
			return err
		}
		c, err := p.client("b")
		if err != nil {
			return err
		}
		var found kadm.ListedOffsets
		measured, err := p.measure(ctx, "cold", func() (err error) {
			found, err = kadm.NewClient(c).ListOffsetsAfterMilli(ctx, wanted.UnixMilli(), s.topic)
			return err
		})
		if err != nil {
			return err
		}
		r.withRequests(measured).atMost("all offsets", measured.took.Seconds(), 1, " s")
		for partition := range int32(partitions) {
			if got, ok := found.Lookup(s.topic, partition); !ok || got.Err != nil || got.Offset != answer(partition) {
				return fmt.Errorf("partition %d: found %+v, expected offset %d", partition, got, answer(partition))
			}
		}
		return nil
	})
}
