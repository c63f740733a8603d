package write

import "time"

// linger returns how long a new object stays open. Normally the result is the commit interval, because PUTs cost money and commits are
// serialized. After an idle period, the object stays open just long enough to collect records that were sent at the same time.
func (w *Writer) linger() time.Duration {
	interval := w.interval()
	w.metrics.interval.Set(interval.Seconds())
	if w.objects.inFlight > 0 {
		return interval
	}
	return max(interval-time.Since(w.objects.lastClosed), w.config.CommitInterval/idleLingerDivisor)
}

// maxInterval bounds the latency that the row budget adds.
const maxInterval = time.Second

// interval returns the commit interval, extended while objects have more rows than this broker's row budget allows. A longer interval
// lowers the row rate because an object has one row per partition, regardless of how long the object was open. A row is the control plane's
// record of a range of batches, and the row budget limits the new rows per second.
func (w *Writer) interval() time.Duration {
	var budget int64
	if w.config.RowsPerSecond != nil {
		budget = w.config.RowsPerSecond()
	}
	if budget == 0 {
		return w.config.CommitInterval
	}
	needed := time.Duration(w.lastRows.Load()) * time.Second / time.Duration(budget)
	return max(w.config.CommitInterval, min(needed, maxInterval))
}

// idleLingerDivisor gives the linger after an idle period as a fraction of the interval: 5 of 250 ms.
const idleLingerDivisor = 50
