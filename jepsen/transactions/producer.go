package transactions

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/jepsen/kafka"
	"github.com/cpnode/cpnode/jepsen/transactions/verify"
	"github.com/cpnode/cpnode/test/framework/must"
)

// producer is a transactional producer that a script drives request by request. It pretends to copy partition 0 of the
// source. Methods return what a broker may rightly refuse; whether it was right is for the checker to say.
type producer struct {
	round     *round
	conn      *conn
	id, group string
	out       topic
	name      string // unique in the round
	pid       int64
	epoch     int16
	since     int64 // when it got its epoch
	sequences map[int32]int32

	// The current transaction:
	number  int
	added   map[int32]bool
	records int
	next    int64 // the source record to copy
}

// newProducer fences its predecessors. An empty group means that it commits no offsets.
func (r *round) newProducer(ctx context.Context, version int, id, group string, out topic, timeout time.Duration) *producer {
	p := &producer{round: r, id: id, group: group, out: out, name: fmt.Sprint(id, ".", len(r.producers)), sequences: map[int32]int32{}}
	p.conn = &conn{site: &r.site, addr: r.brokers[len(r.producers)%len(r.brokers)].Addr, version: version}
	r.producers = append(r.producers, p)
	begin := now()
	must.Do(insist(ctx, func() error { return p.initProducerID(ctx, timeout) }))
	r.fenced(id, begin)
	p.begin(0)
	return p
}

// initProducerID sends InitProducerId once.
func (p *producer) initProducerID(ctx context.Context, timeout time.Duration) error {
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID, request.TransactionTimeoutMillis = &p.id, int32(timeout.Milliseconds())
	response, err := request.RequestWith(ctx, p.conn)
	if err != nil {
		return err
	}
	p.pid, p.epoch, p.since = response.ProducerID, response.ProducerEpoch, now()
	return kerr.ErrorForCode(response.ErrorCode)
}

func (p *producer) close() { p.conn.close() }

func (p *producer) txn() string { return fmt.Sprint(p.name, ".", p.number) }

// begin starts the next transaction at a source record. It sends nothing.
func (p *producer) begin(from int64) {
	p.number, p.added, p.records, p.next = p.number+1, map[int32]bool{}, 0, from
}

// abandon returns the producer as it is now, with its connection, to send a request that was delayed on the way.
// The producer itself goes on with a new connection.
func (p *producer) abandon() *producer {
	old := *p
	p.conn = &conn{site: old.conn.site, addr: old.conn.addr, version: old.conn.version}
	p.round.producers = append(p.round.producers, &old)
	return &old
}

// add adds a partition to a transaction of version 1.
func (p *producer) add(ctx context.Context, partition int32) error {
	if p.conn.version > 1 || p.added[partition] {
		return nil
	}
	p.added[partition] = true
	return p.insist(ctx, p.addRequest(partition))
}

func (p *producer) addRequest(partition int32) kmsg.Request {
	return &kmsg.AddPartitionsToTxnRequest{TransactionalID: p.id, ProducerID: p.pid, ProducerEpoch: p.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: p.out.name, Partitions: []int32{partition}}}}
}

// write copies the next record to each of these partitions, inline.
func (p *producer) write(ctx context.Context, partitions ...int32) error {
	for _, partition := range partitions {
		if err := p.add(ctx, partition); err != nil {
			return err
		}
		if err := p.insist(ctx, p.batch(partition, 0)); err != nil {
			return err
		}
	}
	return nil
}

// batch makes the request that copies the next record.
func (p *producer) batch(partition int32, ballast int) *kmsg.ProduceRequest {
	value := append(copyOf(p.txn(), 0, fmt.Sprint(p.next)), kafka.Ballast(ballast)...)
	records := kafka.TransactionalBatch(p.pid, p.epoch, p.sequences[partition], value)
	p.sequences[partition]++
	p.records, p.next = p.records+1, p.next+1
	return &kmsg.ProduceRequest{TransactionID: &p.id, Acks: -1, TimeoutMillis: int32(requestTimeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{
			{Topic: p.out.name, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: records}}},
		}}
}

// insist repeats a request until it succeeds or the broker refuses it for good.
func (p *producer) insist(ctx context.Context, request kmsg.Request) error {
	return insist(ctx, func() error { return p.conn.ask(ctx, request) })
}

// sendOffsets adds the offset after the copied records to the transaction.
func (p *producer) sendOffsets(ctx context.Context) error {
	if p.conn.version == 1 {
		request := &kmsg.AddOffsetsToTxnRequest{TransactionalID: p.id, ProducerID: p.pid, ProducerEpoch: p.epoch, Group: p.group}
		if err := p.insist(ctx, request); err != nil {
			return err
		}
	}
	return p.txnOffsetCommit(ctx)
}

func (p *producer) txnOffsetCommit(ctx context.Context) error {
	request := &kmsg.TxnOffsetCommitRequest{TransactionalID: p.id,
		Group: p.group, ProducerID: p.pid, ProducerEpoch: p.epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: p.round.source.name,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: p.next, LeaderEpoch: -1}}}}}
	finder := p.round.connect(p.conn.addr)
	defer finder.close()
	return insist(ctx, func() error {
		coordinator, err := finder.coordinator(ctx, p.group)
		if err != nil {
			return err
		}
		defer coordinator.close()
		coordinator.version = p.conn.version
		return coordinator.ask(ctx, request)
	})
}

// end commits or aborts, and begins the next transaction where a copier would.
func (p *producer) end(ctx context.Context, commit bool) error {
	if commit {
		p.round.committing(verify.Commit{Txn: p.txn(), ID: p.id, Group: p.group, Records: p.records, Since: p.since, At: now()})
	}
	if err := insist(ctx, func() error { return p.endTxn(ctx, commit) }); err != nil {
		return err
	}
	if commit {
		p.round.committed(p.txn(), now())
		p.begin(p.next)
	} else {
		p.begin(p.next - int64(p.records))
	}
	return nil
}

func (p *producer) endRequest(commit bool) *kmsg.EndTxnRequest {
	return &kmsg.EndTxnRequest{TransactionalID: p.id, ProducerID: p.pid, ProducerEpoch: p.epoch, Commit: commit}
}

// endTxn sends EndTxn once.
func (p *producer) endTxn(ctx context.Context, commit bool) error {
	response, err := p.endRequest(commit).RequestWith(ctx, p.conn)
	if err != nil {
		return err
	}
	if response.ErrorCode == 0 && p.conn.version > 1 {
		p.pid, p.epoch, p.since, p.sequences = response.ProducerID, response.ProducerEpoch, now(), map[int32]int32{}
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

// finish sends the offsets and ends the transaction. Neither may fail.
func (p *producer) finish(ctx context.Context, commit bool) {
	if p.group != "" {
		must.Do(p.sendOffsets(ctx))
	}
	must.Do(p.end(ctx, commit))
}
