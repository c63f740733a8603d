package kafka

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// liftedBudgets let the Raft log take all that held-back producers send.
var liftedBudgets = []string{"--inline.budget.unlimited=true"}

// speedDefaults prices both systems at cpnode's rate, so that the slower one does not seem cheaper.
func speedDefaults(ctx context.Context, r *run) error {
	load := billLoad{partitions: 100, flatOut: true}
	ownCounts, theirCounts, err := r.countBills(ctx, []billLoad{load})
	if err != nil {
		return err
	}
	own := ownCounts[load]
	theirs := theirCounts[load]
	rates := pair{own: own.rate(own.written), other: theirs.rate(theirs.written), unit: " MB/s", otherName: "Apache Kafka"}
	r.compare(rates.held("Java with its defaults, "+load.String(), atLeast, 1))
	bills := pair{own: own.billAt(rates.own).total(), other: theirs.billAt(rates.own).total(), unit: " $", otherName: "Apache Kafka"}
	r.compare(bills.held("the same: a month at cpnode's rate", atMost, 0.5))
	return nil
}

func speedLifted(ctx context.Context, r *run) error {
	const partitions = 10
	r.describe("one Java producer with its defaults, %d partitions, with the budgets lifted", partitions)
	r.setting("`" + strings.Join(liftedBudgets, " ") + "`; Apache Kafka has a longer warm-up")
	length := r.length(10*time.Second, time.Second)
	turnInto := func(rate *float64, warmUp time.Duration) measure {
		return func(ctx context.Context, p *peer) error {
			result, err := p.untunedTurn(ctx, partitions, byDefault, size(r, warmUp, time.Second), length)
			if err != nil {
				return err
			}
			*rate = result.rate
			r.reportUntuned(p.name, result)
			if p.cluster != nil {
				r.withRequests(result.phase).note("bytes through the log", result.logShare(), " %")
			}
			return nil
		}
	}
	rates := pair{unit: " MB/s", otherName: "Apache Kafka"}
	if err := r.onCpnode(ctx, turnInto(&rates.own, 5*time.Second), liftedBudgets...); err != nil {
		return err
	}
	if err := r.onKafka(ctx, turnInto(&rates.other, 35*time.Second)); err != nil {
		return err
	}
	r.compare(rates.held(r.title, atLeast, 1))
	return nil
}

// speedCopy shows the rate of the copy too, because one that stands still disturbs nobody.
func speedCopy(ctx context.Context, r *run, source *peer) error {
	r.describe("%d records a second, beside a first copy at the default limit", smallRate)
	s, err := source.backlog(ctx, copiedPartitions, 1, size(r, 2000.0, 200))
	if err != nil {
		return err
	}
	runs := make([]besideCopy, r.stallRuns())
	for i := range runs {
		err := r.onCpnode(ctx, func(ctx context.Context, p *peer) (err error) {
			runs[i], err = p.writeBesideCopy(ctx, s.topic)
			return err
		}, source.asSource())
		if err != nil {
			return err
		}
	}
	middle := median(runs, func(b besideCopy) float64 { return b.p99.own })
	r.compare(middle.p99.capped(fmt.Sprintf("small writes beside a copy of %s MB/s: p99", number(middle.copyRate)), maxDisturbedP99))
	return nil
}
