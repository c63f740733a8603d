package broker

import (
	"context"
	"maps"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/broker/internal/cluster"
	"github.com/cpnode/cpnode/broker/internal/recordbatch"
	"github.com/cpnode/cpnode/ops"
)

// Clients refresh their metadata only every five minutes, so a broker that joins would wait that long for its load.
// After a change of the brokers, a connection that was in use before it therefore gets NOT_LEADER_OR_FOLLOWER for each
// partition that has another leader now. It gets that once: any broker can serve any partition, and a client that comes
// back is served. So brokers that disagree about leaders, as in a rolling upgrade, stop nobody.

const (
	// redirectAfter lets a change reach all brokers, so that the client's next Metadata request shows it.
	redirectAfter = 500 * time.Millisecond
	// franz-go is redirected again at this interval, until it has been free to ask for metadata. It is served in between.
	redirectAgainAfter, redirectAgainFor = 750 * time.Millisecond, 7 * time.Second
	// maxRedirected bounds the partitions that a connection remembers. Others move with the client's metadata.
	maxRedirected = 1024
)

// membershipCursor is the change of the brokers up to which a connection's client has been redirected.
type membershipCursor struct {
	used    bool
	version uint64
}

// advance reports whether the brokers have changed since the last call, and whether that has settled. It reports a
// settled change once.
func (m *membershipCursor) advance(now cluster.Membership) (changed, settled bool) {
	if !m.used {
		m.used = true
		m.version = now.Version
	}
	changed = m.version != now.Version
	settled = changed && time.Since(now.Since) >= redirectAfter
	if settled {
		m.version = now.Version
	}
	return changed, settled
}

// relocation says which partitions a client should take to another address. The zero value moves none.
type relocation struct {
	leaders cluster.Leaders
	here    cluster.Endpoint
}

func (b *Broker) relocationFor(ctx context.Context, c *call) relocation {
	relocatable := c.conn.library().IsRelocatable()
	if c.Key() == int16(kmsg.Produce) {
		relocatable = c.conn.library().RelocatesProducer(c.GetVersion())
	}
	if !relocatable && b.brokers.InService() { // a client cannot stay with a broker that leaves
		return relocation{}
	}
	view := b.viewOf(ctx, c)
	id, _ := b.brokers.Self()
	self := view.All.ByID(id)
	switch {
	case self != nil:
		return relocation{view.Leaders, self.Endpoint}
	case b.draining():
		return relocation{leaders: view.Leaders}
	}
	return relocation{}
}

// moves compares addresses, because behind one load balancer a client cannot choose its broker.
func (r relocation) moves(topic *ops.TopicInfo, partition int32) bool {
	leader := r.leaders.Of(topic, partition)
	return leader != nil && leader.Endpoint != r.here
}

// producerRedirects moves the idempotent producers of one connection. Others may not retry, and would lose the batch.
type producerRedirects struct {
	cursor     membershipCursor
	relocation relocation
	renewed    time.Time // the relocation
	// successors has the partitions that were redirected, each with the batch that follows the rejected ones.
	successors map[ops.LogRef]batchSequence
}

type batchSequence struct {
	producerID int64
	epoch      int16
	sequence   int32
}

var noSuccessor = batchSequence{producerID: -1}

// update is called once for each request.
func (r *producerRedirects) update(ctx context.Context, b *Broker, c *call) {
	switch changed, settled := r.cursor.advance(b.brokers.Membership()); {
	case settled || (!changed && r.isDueAgain(b, c)):
		r.relocation = b.relocationFor(ctx, c)
		r.renewed = time.Now()
		if r.successors == nil {
			r.successors = map[ops.LogRef]batchSequence{}
		}
		// The others stay, because batches may still be in flight behind a rejected one.
		maps.DeleteFunc(r.successors, func(_ ops.LogRef, successor batchSequence) bool { return successor == noSuccessor })
	case changed:
		r.relocation = relocation{}
	}
}

func (r *producerRedirects) isDueAgain(b *Broker, c *call) bool {
	if !c.conn.library().IsFranzGo() || time.Since(r.renewed) < redirectAgainAfter {
		return false
	}
	return b.draining() || (len(r.successors) > 0 && time.Since(b.brokers.Membership().Since) < redirectAgainFor)
}

// rejects reports whether a batch is to be sent to another broker. So are the batches in flight behind it, which would
// be out of sequence without it.
func (r *producerRedirects) rejects(topic *ops.TopicInfo, partition int32, records recordbatch.Batch) bool {
	if r.successors == nil || records.ProducerID() < 0 {
		return false
	}
	log := ops.LogRef{TopicID: topic.TopicID, Partition: partition}
	batch := batchSequence{records.ProducerID(), records.ProducerEpoch(), records.Sequence()}
	successor, redirected := r.successors[log]
	if redirected && batch != successor { // the client knows, and has come back
		r.successors[log] = noSuccessor
		return false
	}
	if !redirected && (len(r.successors) >= maxRedirected || !r.relocation.moves(topic, partition)) {
		return false
	}
	batch.sequence = int32((int64(batch.sequence) + int64(records.Count())) & math.MaxInt32)
	r.successors[log] = batch
	return true
}
