package compaction

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/cpnode/cpnode/jepsen/compaction/verify"
	"github.com/cpnode/cpnode/ops"
	"github.com/cpnode/cpnode/test/framework/must"
)

// Scripts run before the load, on keys that nobody writes again, so that what they aim at does not depend on chance.

var someValue = []byte("value")

// cutRow has a pass end inside a row: gathering joins its inline records with later ones while its swap is held.
func (r *round) cutRow(ctx context.Context) bool {
	const attempts = 4
	p, w := r.scriptLog(), r.newWriter("", kgo.NoCompression())
	defer w.client.Close()
	for i := range attempts {
		taken, rest := p.update("replaced", someValue), p.update(fmt.Sprint("rest-", i), someValue)
		_, release := r.bucket.catch(ctx, func(put) bool { return true }, func() {
			must.Do(w.write(ctx, p.update("replaced", someValue), taken))
		})
		defer release()
		must.Do(w.write(ctx, rest))
		var rows []ops.FoundBatch
		must.Retry(ctx, "the gatherer", func() {
			rows = must.Get(r.Control.FindBatches(ctx, p.rowsFrom(rest.Offset))).Responses[0].Batches
			must.Hold(len(rows) > 0, "the record is inline")
		})
		r.awaitPass(ctx, p, release)
		r.scanScript(ctx)
		if rows[0].BaseOffset <= taken.Offset {
			return true
		}
		must.Await(ctx, "the rest to be compacted", func() bool { return r.describe(ctx, p).DirtyBytes == 0 })
	}
	return false
}

// transactionScript has passes meet a tombstone, an aborted record and an open one. Then the producer that aborted commits.
func (r *round) transactionScript(ctx context.Context) {
	p := r.scriptLog()
	plain, first, second :=
		r.newWriter("", kgo.NoCompression()), r.newWriter("first", kgo.NoCompression()), r.newWriter("second", kgo.NoCompression())
	for _, w := range []*writer{plain, first, second} {
		defer w.client.Close()
	}
	must.Do(plain.write(ctx, p.update("aborted", someValue), p.update("open", someValue),
		p.update("deleted", someValue), p.update("deleted", nil)))
	must.Do(first.begin(ctx, p.update("aborted", someValue)))
	must.Do(first.end(ctx, kgo.TryAbort))
	must.Do(second.begin(ctx, p.update("open", someValue)))
	must.Sleep(ctx, 2*time.Second) // a pass has had time to do what it must not
	r.scanScript(ctx)
	r.awaitPass(ctx, p, func() { must.Do(second.end(ctx, kgo.TryAbort)) })
	must.Do(first.begin(ctx, p.update("committed", someValue)))
	must.Do(first.end(ctx, kgo.TryCommit))
	r.scanScript(ctx)
}

// scanScript reads at the leader, which has all that was acknowledged.
func (r *round) scanScript(ctx context.Context) {
	s := r.connect(must.Get(r.Cluster.Leader(ctx)))
	defer s.Close()
	for range 3 { // with fetches of several sizes
		r.addRead(s.scan(ctx, r.scriptLog(), 0, true, verify.UnderLoad))
	}
	found := verify.Check(&r.history)
	must.Hold(len(found) == 0, "it has found a violation")
}
