// Package redirect moves the clients of one connection to the new leaders of their partitions after brokers have joined or left.
//
// Clients refresh their metadata only every five minutes, so a broker that joins would wait that long for its load. After a change
// of the brokers, a connection that was in use before it therefore gets NOT_LEADER_OR_FOLLOWER for each partition that has another
// leader now. It gets that once: any broker can serve any partition, and a client that comes back is served. So brokers that
// disagree about leaders, as in a rolling upgrade, stop nobody.
//
// No type here is safe for concurrent use, and the zero value of each is ready.
package redirect

import (
	"maps"
	"time"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/internal/kafka/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

const (
	// SettleTime lets a change reach all brokers, so that the client's next Metadata request shows it.
	SettleTime = 500 * time.Millisecond
	// RepeatInterval is how often a producer that may ignore a redirect gets another, for up to repeatFor, by when it has been free
	// to ask for metadata. It is served in between.
	RepeatInterval = 750 * time.Millisecond
	repeatFor      = 7 * time.Second
	// maxRedirected bounds the partitions that a connection remembers. Others move with the client's metadata.
	maxRedirected = 1024
)

// Cursor is the change of the brokers up to which a connection's client has been redirected.
type Cursor struct {
	used    bool
	version uint64
}

// Advance reports whether the brokers have changed since the first call or the last settled change, and whether that was at least
// SettleTime ago. It reports a settled change once.
func (c *Cursor) Advance(now cluster.Membership) (changed, settled bool) {
	if !c.used {
		c.used = true
		c.version = now.Version
	}
	changed = c.version != now.Version
	settled = changed && time.Since(now.Since) >= SettleTime
	if settled {
		c.version = now.Version
	}
	return changed, settled
}

// Relocation says which partitions a client should take to another address. The zero value moves none.
type Relocation struct {
	Leaders cluster.Leaders
	// Here is this broker's address. It is zero if the broker has left, and then all partitions move.
	Here cluster.Endpoint
}

// Moves reports whether a partition's leader has another address. Behind one load balancer a client cannot choose its broker.
func (r Relocation) Moves(topic *ops.TopicInfo, partition int32) bool {
	leader := r.Leaders.Of(topic, partition)
	return leader != nil && leader.Endpoint != r.Here
}

// Producers moves the idempotent producers of one connection. Other producers may not retry, and would lose the batch.
type Producers struct {
	cursor     Cursor
	relocation Relocation
	renewed    time.Time // when relocation was computed
	// successors has the partitions that were redirected, each with the batch that follows the rejected ones, or with
	// noSuccessor once the client has come back.
	successors map[ops.LogRef]batchSequence
}

// batchSequence identifies a record batch of an idempotent producer.
type batchSequence struct {
	producerID int64
	epoch      int16
	sequence   int32
}

var noSuccessor = batchSequence{producerID: -1}

// Update is called once for each Produce request. It calls relocate if redirects are due: after a settled change of the brokers,
// and with repeats also later, for a producer that may ignore them at first. draining says whether this broker drains.
func (p *Producers) Update(now cluster.Membership, repeats, draining bool, relocate func() Relocation) {
	switch changed, settled := p.cursor.Advance(now); {
	case settled || (!changed && repeats && p.isDueAgain(now, draining)):
		p.relocation = relocate()
		p.renewed = time.Now()
		if p.successors == nil {
			p.successors = map[ops.LogRef]batchSequence{}
		}
		// The other partitions stay, because batches may still be in flight behind a rejected one.
		maps.DeleteFunc(p.successors, func(_ ops.LogRef, successor batchSequence) bool { return successor == noSuccessor })
	case changed:
		p.relocation = Relocation{}
	}
}

func (p *Producers) isDueAgain(now cluster.Membership, draining bool) bool {
	if time.Since(p.renewed) < RepeatInterval {
		return false
	}
	return draining || (len(p.successors) > 0 && time.Since(now.Since) < repeatFor)
}

// Rejects reports whether a batch is to be sent to another broker. So are the batches in flight behind it, which would
// be out of sequence without it.
func (p *Producers) Rejects(topic *ops.TopicInfo, partition int32, records recordbatch.Batch) bool {
	if p.successors == nil || records.ProducerID() < 0 {
		return false
	}
	log := ops.LogRef{TopicID: topic.TopicID, Partition: partition}
	batch := batchSequence{records.ProducerID(), records.ProducerEpoch(), records.Sequence()}
	successor, redirected := p.successors[log]
	if redirected && batch != successor { // the client knows, and has come back
		p.successors[log] = noSuccessor
		return false
	}
	if !redirected && (len(p.successors) >= maxRedirected || !p.relocation.Moves(topic, partition)) {
		return false
	}
	batch.sequence = records.NextSequence()
	p.successors[log] = batch
	return true
}
