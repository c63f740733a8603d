package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/cpnode/cpnode/api/cost"
)

// monthlyCost is that of the phase's requests, if they went on.
func (p phase) monthlyCost() float64 {
	seconds := p.took.Seconds()
	return cost.ListPrices().OfRequests(float64(p.billed.Puts+p.billed.Lists)/seconds, float64(p.billed.Gets+p.billed.Heads)/seconds)
}

// requestCost counts requests once merging is under way, which a lower age brings about sooner.
func requestCost(ctx context.Context, r *run) error {
	const partitions, minAge = 100, "5000"
	r.describe("a month of requests at S3's list prices: %d partitions written in one zone, read in the two others, and merged", partitions)
	r.setting("`merge.min.age.ms=" + minAge + "`")
	for _, rate := range size(r, []float64{1, 10, 100}, []float64{1}) {
		err := r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
			l, err := p.live(ctx, streamConfig{partitions: partitions, route: viaBucket, producers: inZone("a", 2), settings: []clientSetting{linger(100 * time.Millisecond)}}, zones[1:]...)
			if err != nil {
				return err
			}
			return l.measureCost(ctx, rate)
		}, "--merge.min.age.ms", minAge)
		if err != nil {
			return err
		}
	}
	return nil
}

func (l *live) measureCost(ctx context.Context, rate float64) error {
	r := l.peer.run
	l.write(ctx, recordsIn(rate), size(r, 15*time.Second, time.Second))
	var sent int64
	measured, err := l.peer.measure(ctx, number(rate), func() error {
		sent = l.write(ctx, recordsIn(rate), r.length(30*time.Second, 2*time.Second))
		return nil
	})
	if err != nil {
		return err
	}
	if _, err := l.flush(ctx); err != nil {
		return err
	}
	_, missing, err := l.drain(ctx)
	if err != nil {
		return err
	}
	dollars, remark := measured.monthlyCost(), ""
	if written := measured.rate(sent); written < sustainedShare*rate {
		dollars, remark = dollars*rate/written, fmt.Sprintf(", extrapolated by requests a byte from %s MB/s", number(written))
	}
	if missing > 0 {
		remark += ", with consumers that fell behind"
	}
	merged := ratio(measured.Matching(isMerged).PutBytes, measured.Matching(isProduced).PutBytes)
	r.withRequests(measured).report(fmt.Sprintf("%s MB/s, counted for %.0f s", number(rate), measured.took.Seconds()),
		fmt.Sprintf("$%s%s (%s bytes merged a byte)", number(dollars), remark, number(merged)), target{})
	return nil
}
