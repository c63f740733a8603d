package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
)

// abortedReads compares cold replays of one log under both isolation levels.
func abortedReads(ctx context.Context, r *run) error {
	const partitions, producers, turns = 8, 20, 2
	transactions, records := size(r, 20, 10), size(r, 1000, 16)
	total := int64(producers * transactions * records)
	r.describe("cold replay of %s MB in transactions of %s records, a tenth of them aborted", number(megabytes(total)), number(records))
	r.setting("no merging")
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		topic, err := p.createTopic(ctx, partitions, byDefault)
		if err != nil {
			return err
		}
		all := make([]*transactor, producers)
		for i := range all {
			if all[i], err = p.transactor(topic.Topic, partitions, i, 2); err != nil {
				return err
			}
		}
		err = each(all, func(t *transactor) (err error) {
			defer t.Close()
			for i, shift := 0, t.next; i < transactions && err == nil; i++ {
				err = t.transact(ctx, records, (i+shift)%10 != 0)
			}
			return err
		})
		var uncommitted, committed time.Duration
		for turn := 0; turn < turns && err == nil; turn++ {
			if err = p.addColdRead(ctx, &uncommitted, topic.Topic, kgo.ReadUncommitted(), total); err == nil {
				err = p.addColdRead(ctx, &committed, topic.Topic, kgo.ReadCommitted(), total/10*9)
			}
		}
		if err != nil {
			return err
		}
		r.note("`read_uncommitted`", megabytes(turns*total)/uncommitted.Seconds(), " MB/s of the log")
		r.note("`read_committed`", megabytes(turns*total)/committed.Seconds(), " MB/s of the log")
		r.atLeast("ratio", ratio(uncommitted, committed), 0.9, "")
		return nil
	}, noMerging...)
}

func (p *peer) addColdRead(ctx context.Context, sum *time.Duration, topic string, isolation kgo.IsolationLevel, records int64) error {
	if err := p.restart(ctx, noMerging...); err != nil {
		return err
	}
	took, err := p.readAll(ctx, topic, isolation, records)
	*sum += took
	return err
}

// transactionRows writes the worst case for the state: no record is inline, so each row lies between markers. It writes what
// is gathered at once, and waits until that is merged.
func transactionRows(ctx context.Context, r *run) error {
	const perSecond, bound, aYear = 10, 100_000, 365 * 24 * time.Hour
	length, settled := size(r, 55*time.Second, 3*time.Second), size(r, 130*time.Second, 8*time.Second)
	r.describe("%d transactions a second into one partition, for %.0f s", perSecond, length.Seconds())
	flags := size(r, nil, []string{"--inline.gather.max.age.ms", "4000", "--merge.min.age.ms", "0", "--merge.interval.ms", "1000"})
	return r.onCpnode(ctx, func(ctx context.Context, p *peer) error {
		topic, err := p.createTopic(ctx, 1, viaBucket)
		if err != nil {
			return err
		}
		all, began := make([]*transactor, perSecond), time.Now()
		for i := range all {
			if all[i], err = p.transactor(topic.Topic, 1, i, 2); err != nil {
				return err
			}
		}
		seconds := int64(length / time.Second)
		measured, err := p.measure(ctx, "rows", func() error {
			defer func() { sleep.For(ctx, settled-time.Since(began)) }()
			return each(all, func(t *transactor) (err error) {
				for i, first := int64(0), time.Duration(t.next)*time.Second/perSecond; i < seconds && err == nil; i++ {
					sleep.For(ctx, first+time.Duration(i)*time.Second-time.Since(began))
					err = t.transact(ctx, 1, kgo.TryCommit)
				}
				return err
			})
		})
		if err != nil {
			return err
		}
		rows, err := p.gauge(ctx, "cpnode_batches")
		if err != nil {
			return err
		}
		r.withRequests(measured).note(fmt.Sprintf("rows after %.0f s", settled.Seconds()), rows, "")
		r.atMost(fmt.Sprintf("rows of a year at that rate, after the last pass of %d to 1", ops.MaxReplaced), rows*ratio(aYear, length)/ops.MaxReplaced, bound, "")
		_, err = p.readAll(ctx, topic.Topic, kgo.ReadCommitted(), seconds*perSecond)
		return err
	}, flags...)
}
