package transactions

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/transactions/verify"
	"github.com/cpnode/cpnode/test/framework/must"
)

const impatientID = "impatient"

// impatient is a producer of transaction version 1 that aborts without waiting for its batches, as kafkajs may. It
// repeats no request: after an error it takes a new epoch, at any broker.
type impatient struct {
	*round
	lives  int
	frozen sync.Mutex // is held to stop it before a commit
}

func (r *round) startImpatient(ctx context.Context) {
	i := &impatient{round: r}
	r.startCopier(ctx, impatientID, &i.frozen, i.live)
}

func (i *impatient) live(ctx context.Context) {
	i.lives++
	p := &producer{round: i.round, id: impatientID, out: i.sink, name: fmt.Sprint(impatientID, ".", i.lives), sequences: map[int32]int32{}}
	p.conn = i.anyBroker()
	defer p.close()
	must.Do(p.initProducerID(ctx, copierTimeout))
	for p.begin(0); ; p.begin(p.next) {
		partition := rand.N(i.sink.partitions)
		i.abortInFlight(ctx, p, partition)
		i.commitOne(ctx, p, partition)
		p.close() // a broker would soon take a connection that waits for each batch through the log
		must.Sleep(ctx, i.rest)
	}
}

// abortInFlight sends a batch for the bucket, the abort, and the start of the next transaction, and only then reads
// the responses. One connection carries all, so the batch arrives first.
func (i *impatient) abortInFlight(ctx context.Context, p *producer, partition int32) {
	requests := []kmsg.Request{p.addRequest(partition), p.batch(partition, kafka.LargeBytes), p.endRequest(abort), p.addRequest(partition)}
	responses := must.Get(p.conn.pipeline(ctx, requests...))
	must.Do(errors.Join(errorOf(responses[0]), errorOf(responses[2]), errorOf(responses[3])))
	if err := errorOf(responses[1]); errors.Is(err, kerr.InvalidTxnState) {
		p.sequences[partition]--
		i.count(outlivedBatches)
	} else {
		must.Do(err)
	}
	i.count(impatientID + aborts)
	p.begin(p.next - 1)
}

func (i *impatient) commitOne(ctx context.Context, p *producer, partition int32) {
	must.Do(p.conn.ask(ctx, p.batch(partition, 0)))
	i.frozen.Lock()
	at := now()
	i.frozen.Unlock()
	i.committing(verify.Commit{Txn: p.txn(), ID: p.id, Records: p.records, Since: p.since, At: at})
	must.Do(p.endTxn(ctx, commit))
	i.committed(p.txn(), now())
	i.count(impatientID + commits)
}
