package compact

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// retryEvery spaces the attempts to read a row that a pass could not read.
const retryEvery = time.Hour

// dropStillUnreadable leaves out the partitions that are due only for a row that still cannot be read. That takes one GET, where
// a pass would read the whole partition for nothing.
func (c *Compactor) dropStillUnreadable(ctx context.Context, due []ops.LogToCompact, totals *Totals) (worth []ops.LogToCompact) {
	for _, l := range due {
		var err error
		if l.Retry {
			err = c.readRow(ctx, l)
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			worth = append(worth, l)
		default:
			c.retriedAt[logOf(l)] = c.worker.Clock.Now()
			c.countUnreadable(totals, logOf(l), l.RetryOffset, err)
		}
	}
	return worth
}

func logOf(l ops.LogToCompact) store.LogKey {
	return store.LogKey{Topic: l.TopicID, Partition: l.Partition}
}

// forgetRetries allows a retry for the partitions whose last attempt is older than retryEvery.
func (c *Compactor) forgetRetries() {
	maps.DeleteFunc(c.retriedAt, func(_ store.LogKey, at time.Time) bool { return c.worker.Clock.Since(at).Abs() >= retryEvery })
}

// readRow returns why the record batch at l.RetryOffset cannot be read, or nil if it can or has been deleted.
func (c *Compactor) readRow(ctx context.Context, l ops.LogToCompact) error {
	s := source{Compactor: c}
	at := offsetRange{l.RetryOffset, l.RetryOffset + 1}
	w, err := s.list(ctx, &pass{TopicID: l.TopicID, Partition: l.Partition}, at, 1, true)
	if errors.Is(err, errPassLost) {
		return nil
	}
	if err == nil {
		err = s.read(ctx, []*window{w}, make([]byte, w.bytes))
	}
	if err != nil {
		return err
	}
	r := w.rows[0]
	if r.Damage != nil {
		return r.Damage
	}
	var unpacker recordbatch.Unpacker
	for b := range r.batches(at.from, at.to) {
		if b.end > w.logStart && !b.IsControl() {
			err = checkRecords(&unpacker, b)
		}
	}
	return err
}

func (c *Compactor) countUnreadable(totals *Totals, log store.LogKey, offset int64, reason error) {
	totals.Unreadable++
	c.metrics.unreadable.Inc()
	if reason == nil {
		return
	}
	c.logLimiter.Say("unreadable", func() {
		c.worker.Logger.Warn("a batch cannot be read; it is not compacted, and tombstones after it do not expire",
			"topic_id", log.Topic, "partition", log.Partition, "offset", offset, "error", reason)
	})
}
