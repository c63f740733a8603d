package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cpnode/cpnode/internal/base/sleep"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// value is the content of the record at an offset: a single producer numbers its records, and each is stored once.
func value(offset int64) string { return fmt.Sprintf("record %08d", offset) }

// producer writes one batch at a time to a partition, and retries each until it is acknowledged.
type producer struct {
	cluster *cluster
	ref     ops.LogRef
	at      int          // the broker that it tries first
	next    atomic.Int64 // number of acknowledged records
}

// send writes records in batches of the given size.
func (p *producer) send(ctx context.Context, records, batch int) {
	for end := p.next.Load() + int64(records); p.next.Load() < end; {
		p.sendBatch(ctx, min(batch, int(end-p.next.Load())))
	}
}

func (p *producer) sendBatch(ctx context.Context, records int) {
	base := p.next.Load()
	set := recordSet{ProducerID: 1, BaseSequence: int32(base), TimestampMs: time.Now().UnixMilli()}
	for o := base; o < base+int64(records); o++ {
		set.Records = append(set.Records, value(o))
	}
	brokers := p.cluster.layout.Brokers
	for {
		answer, err := call[produceAnswer](ctx, brokers[p.at%len(brokers)].HTTP, verbProduce, produceRequest{p.ref, set})
		if !errors.Is(err, errAgain) {
			must.Do(err)
			must.Hold(answer.Offset == base, "records %d to %d got the offset %d", base, base+int64(records)-1, answer.Offset)
			if answer.Diskless {
				p.at++ // any broker accepts the next
			}
			p.next.Add(int64(records))
			return
		}
		p.at++
		must.Hold(sleep.For(ctx, retryPause/5) == nil, "producing at offset %d: %w", base, errors.Join(context.Cause(ctx), err))
	}
}
