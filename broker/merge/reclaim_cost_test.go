package merge

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/cpnode/cpnode/broker/merge/internal/mergetest"
	"github.com/cpnode/cpnode/objectstore"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/store"
)

// The list prices of S3 Standard in dollars, and of a mirror's transfer to another region.
const (
	pricePerByteDay    = 0.023 / (1 << 30) / 30
	pricePerPut        = 0.005 / 1000
	pricePerGet        = 0.0004 / 1000
	pricePerMirrorByte = 0.02 / (1 << 30)
)

const day = 24 * time.Hour

// retainedTopic is a topic with one partition, which gets rowBytes in each produced object.
type retainedTopic struct{ days, rowBytes int }

// lifetimeBill is the cost of some records from their first merge until all have expired. A steady cluster holds such records of every age,
// so its monthly bill is proportional.
type lifetimeBill struct {
	storage, requests float64
	produced, copied  int64
	// longestDead is the greatest age that dead bytes have reached.
	longestDead time.Duration
}

func (b lifetimeBill) total() float64 { return b.storage + b.requests }

// withMirror adds a copy in another region, which stores the same bytes, and transfers the records and every object that reclaiming writes.
func (b lifetimeBill) withMirror() float64 {
	return b.total() + b.storage + float64(b.produced+b.copied)*pricePerMirrorByte
}

// measureBill produces and merges records with the default sizes, and then runs retention, the merger and the file cleaner once a day.
func measureBill(t *testing.T, topics []retainedTopic, maxDeadAge time.Duration) (bill lifetimeBill) {
	w := newWorld(t, 1, func(c *Config) { c.MaxDeadAge = maxDeadAge })
	t.Cleanup(w.merger.buffer.release)
	retention := &ops.EnforceRetentionRequest{}
	for i, topic := range topics {
		id, ms := store.TopicID{14: 1, 15: byte(i)}, (time.Duration(topic.days) * day).Milliseconds()
		w.alter(id, fmt.Sprint("topic-", i), 1, map[string]string{"retention.ms": fmt.Sprint(ms)})
		retention.Requests = append(retention.Requests, ops.EnforceRetention{TopicID: id, RetentionBytes: -1, RetentionMs: ms})
	}
	for number := range sweepFiles {
		r := &ops.CommitFileRequest{ObjectKey: mergetest.SourceKey(number), Format: 1}
		var content []byte
		for i, topic := range topics {
			batch := ops.PlainBatch(retention.Requests[i].TopicID, 0, 1).At(int64(len(content)), int64(topic.rowBytes))
			r.Batches = append(r.Batches, batch.Stamped(w.Clock.Now().UnixMilli()))
			content = append(content, mergetest.RecordBatch(int64(number), topic.rowBytes)...)
		}
		r.FileSize = int64(len(content))
		bill.produced += r.FileSize
		w.PutObject(r.ObjectKey, content)
		w.Do(r)
	}
	written := map[string]bool{}
	w.pass(10 * time.Minute)
	for isLeft := true; isLeft; {
		isLeft = false
		require.NoError(t, w.Objects.List(t.Context(), "", "", func(o objectstore.Object) bool {
			isLeft = true
			written[o.Key] = true
			bill.storage += float64(o.Size) * pricePerByteDay
			return true
		}))
		w.Clock.Advance(day)
		w.Do(retention)
		w.once()
		w.clean()
		require.NoError(t, w.State.View(func(tx *store.ReadTx) error {
			since, err := tx.OldestDead()
			if since != 0 {
				bill.longestDead = max(bill.longestDead, w.Clock.Since(time.UnixMilli(since)))
			}
			return err
		}))
	}
	_, gets := w.Bucket.Counts()
	bill.requests = float64(len(written))*pricePerPut + float64(gets)*pricePerGet
	bill.copied = int64(testutil.ToFloat64(w.merger.metrics.movedBytes))
	return bill
}

// TestTheDefaultErasureBoundAddsLittleToTheBill prints the figures behind the section on erasure in docs/cleanup.md.
func TestTheDefaultErasureBoundAddsLittleToTheBill(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: copies about a gigabyte")
	}
	const object = 1 << 20 // the size of a produced object
	var usual []retainedTopic
	for _, days := range []int{1, 3, 7, 14, 30, 60, 90, 180, 365, 540} {
		usual = append(usual, retainedTopic{days, object / 10})
	}
	// All of these retentions are in one lifetime class, so the topics share their objects. A tiny topic expires soon after each rewrite,
	// which frees almost no storage.
	worst := []retainedTopic{{680, object * 9 / 10}}
	for days := 172; days < 670; days += 17 {
		worst = append(worst, retainedTopic{days, 100})
	}
	for name, topics := range map[string][]retainedTopic{
		"ten equal topics":      usual,
		"a large and a small":   {{170, object * 95 / 100}, {45, object * 5 / 100}},
		"a large and many tiny": worst,
	} {
		t.Run(name, func(t *testing.T) {
			without, with := measureBill(t, topics, 0), measureBill(t, topics, DefaultDeadAge)
			added := with.total()/without.total() - 1
			t.Logf("bill %+.1f %%, with a mirror %+.1f %%; copies of each byte %.2f, without the bound %.2f; "+
				"dead bytes stay %.0f days, without the bound %.0f", 100*added, 100*(with.withMirror()/without.withMirror()-1),
				float64(with.copied)/float64(with.produced), float64(without.copied)/float64(with.produced),
				with.longestDead.Hours()/24, without.longestDead.Hours()/24)
			require.Less(t, added, 0.03)
			require.Less(t, with.longestDead, 30*day*3/4)
		})
	}
}
