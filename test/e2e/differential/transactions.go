package main

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// transactionKinds are the second part of a sequence. Two producers, one for each version of the transaction
// protocol, interleave their transactions in one topic and one group.
var transactionKinds = map[kmsg.Key]kind{
	kmsg.InitProducerID:       {3, aboutTransactions, (*generator).initTransactions},
	kmsg.AddPartitionsToTxn:   {15, aboutTransactions, (*generator).addPartitionsToTxn},
	kmsg.AddOffsetsToTxn:      {6, aboutTransactions, (*generator).addOffsetsToTxn},
	kmsg.Produce:              {8, aboutTransactions, (*generator).produceInTransaction},
	kmsg.TxnOffsetCommit:      {6, aboutTransactions, (*generator).txnOffsetCommit},
	kmsg.EndTxn:               {7, aboutTransactions, (*generator).endTxn},
	kmsg.DescribeTransactions: {30, aboutTransactions, (*generator).describeTransactions},
	kmsg.ListTransactions:     {6, aboutTransactions, (*generator).listTransactions},
	kmsg.FindCoordinator:      {1, aboutTransactions, (*generator).findTransactionCoordinator},
	kmsg.DescribeProducers:    {15, aboutTransactions, (*generator).describeOpenProducers},
	kmsg.Fetch:                {5, aboutTransactions, (*generator).fetchTransactions},
	kmsg.ListOffsets:          {3, aboutTransactions, (*generator).listStableOffsets},
	kmsg.OffsetCommit:         {1, aboutTransactions, (*generator).commitBesideTransactions},
	kmsg.OffsetFetch:          {5, aboutTransactions, (*generator).fetchStableOffsets},
}

// secondVersionSince are the versions from which on requests belong to transaction version 2 (KIP-890).
var secondVersionSince = map[kmsg.Key]int16{kmsg.Produce: 12, kmsg.TxnOffsetCommit: 5, kmsg.EndTxn: 5}

func isSecondVersion(key kmsg.Key, version int16) bool {
	since, ok := secondVersionSince[key]
	return ok && version >= since
}

const (
	transactionTopic, transactionGroup = "transactional", "copier"
	transactionTimeoutMs               = 600_000
)

// verification lets one sequence at a time write in a transaction. Kafka verifies the writes of several producers in one
// request, and gives all of them the error code for the request version of the first.
var verification sync.Mutex

var transactionalIDs = []string{"first", "second"}

// transactor is what a transactional producer knows. Kafka may raise an epoch by two where cpnode raises it by one,
// so epochs are compared with the producer's own.
type transactor struct {
	name            string
	id              int64
	epoch, previous int16
	sequence        map[int32]int32 // the next one, by partition
	written         map[int32]bool  // by the open transaction; its offsets count as offsetsPartition
}

const offsetsPartition = -1

// advance takes the ID and epoch of a response, and leaves there whether the epoch rose.
func (t *transactor) advance(id int64, epoch *int16) {
	rose := cmp.Compare(*epoch, t.epoch)
	if rose != 0 {
		t.id, t.epoch, t.previous, t.sequence, t.written = id, *epoch, t.epoch, map[int32]int32{}, map[int32]bool{}
	}
	*epoch = int16(rose)
}

func (s *side) setUpTransactions() error {
	s.disconnect() // and so the fetch session
	_, err := until[kmsg.Response](s, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: s.prefix + transactionGroup}, nil)
	_, loaded := until[kmsg.Response](s, &kmsg.OffsetFetchRequest{Version: 7, Group: s.prefix + transactionGroup}, nil)
	for _, name := range transactionalIDs {
		t := &transactor{name: s.prefix + name, epoch: -1}
		_, found := until[kmsg.Response](s, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: 1, CoordinatorKey: t.name}, nil)
		if err := errors.Join(found, s.restart(t), s.restart(t)); err != nil { // twice, so that there is a previous epoch
			return err
		}
		s.transactors = append(s.transactors, t)
	}
	return errors.Join(err, loaded)
}

// restart fences a producer by a new instance of it.
func (s *side) restart(t *transactor) error {
	a, err := until[*kmsg.InitProducerIDResponse](s, &kmsg.InitProducerIDRequest{TransactionalID: &t.name, TransactionTimeoutMillis: transactionTimeoutMs}, nil)
	if err == nil {
		t.advance(a.ProducerID, &a.ProducerEpoch)
	}
	return err
}

func (s *side) isOpen(t *transactor) bool {
	a, err := until[*kmsg.DescribeTransactionsResponse](s, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{t.name}}, nil)
	return err == nil && a.TransactionStates[0].State == "Ongoing"
}

// settleTransactions waits for Kafka, which writes the markers after it has answered EndTxn.
func (s *side) settleTransactions() error {
	r := &kmsg.ListTransactionsRequest{StateFilters: []string{"PrepareCommit", "PrepareAbort", "PrepareEpochFence"}}
	ours := func(t kmsg.ListTransactionsResponseTransactionState) bool {
		return strings.HasPrefix(t.TransactionalID, s.prefix)
	}
	_, err := until(s, r, func(a *kmsg.ListTransactionsResponse) bool { return !slices.ContainsFunc(a.TransactionStates, ours) })
	return err
}

// identity is what a request says of its producer.
type identity struct {
	name  string
	id    int64
	epoch int16
}

// transactor is the producer that sends this version of a request, with what it claims to be: mostly the truth.
func (g *generator) transactor(key kmsg.Key) (*transactor, identity) {
	t := g.transactors[0]
	if isSecondVersion(key, g.version) {
		t = g.transactors[1]
	}
	return t, g.identityOf(t)
}

func (g *generator) identityOf(t *transactor) identity {
	return mostly(g, identity{t.name, t.id, t.epoch}, identity{t.name, t.id, t.previous}, identity{t.name, t.id, t.previous},
		identity{t.name, t.id, t.epoch + 5}, identity{t.name, t.id + 1000, t.epoch}, identity{g.prefix + "unknown", t.id, t.epoch}, identity{"", t.id, t.epoch})
}

func (g *generator) findTransactionCoordinator() kmsg.Request {
	id := g.prefix + pick(g, transactionalIDs...)
	return &kmsg.FindCoordinatorRequest{CoordinatorType: 1, CoordinatorKey: pick(g, id, ""), CoordinatorKeys: []string{id, ""}}
}

func (g *generator) initTransactions() kmsg.Request {
	t := pick(g, g.transactors...)
	r := &kmsg.InitProducerIDRequest{TransactionalID: &t.name, TransactionTimeoutMillis: transactionTimeoutMs, ProducerID: -1, ProducerEpoch: -1}
	switch g.IntN(12) {
	case 0:
		r.TransactionalID = new("")
	case 1:
		r.TransactionTimeoutMillis = pick[int32](g, 0, -1, 900_001)
	case 2:
		r.ProducerID = t.id
	case 3:
		if other := pick(g, t.previous, t.epoch+5); !g.isOpen(t) { // Kafka aborts the transaction before it compares epochs
			r.ProducerID, r.ProducerEpoch = t.id, other
		}
	case 4:
		r.ProducerID, r.ProducerEpoch = t.id+1000, t.epoch
	case 5, 6, 7, 8:
		r.ProducerID, r.ProducerEpoch = t.id, t.epoch
	}
	g.learn = func(response kmsg.Response) {
		if a := response.(*kmsg.InitProducerIDResponse); a.ErrorCode == 0 {
			t.advance(a.ProducerID, &a.ProducerEpoch)
		}
	}
	return r
}

// transactionPartitions exist if the ID is invalid: the order of checks is not compared.
func (g *generator) transactionPartitions(as identity) (topic string, partitions []int32) {
	if as.name == "" {
		return g.prefix + transactionTopic, []int32{0}
	}
	return g.prefix + mostly(g, transactionTopic, "missing"), g.partitions()
}

func (g *generator) addPartitionsToTxn() kmsg.Request {
	_, as := g.transactor(kmsg.AddPartitionsToTxn)
	topic, partitions := g.transactionPartitions(as)
	return &kmsg.AddPartitionsToTxnRequest{TransactionalID: as.name, ProducerID: as.id, ProducerEpoch: as.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: partitions}}}
}

func (g *generator) addOffsetsToTxn() kmsg.Request {
	t, as := g.transactor(kmsg.AddOffsetsToTxn)
	group := transactionGroup
	if g.IntN(2) == 0 && t.written[offsetsPartition] { // before that, Kafka would add every group of its offsets partition
		group = "other-copier"
	}
	return &kmsg.AddOffsetsToTxnRequest{TransactionalID: as.name, ProducerID: as.id, ProducerEpoch: as.epoch,
		Group: g.prefix + group}
}

func (g *generator) produceInTransaction() kmsg.Request {
	const transactional, control = 1 << 4, 1 << 5
	t, as := g.transactor(kmsg.Produce)
	topic, partition, batch := g.prefix+transactionTopic, g.Int32N(dataPartitions), g.batch()
	batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = as.id, as.epoch, t.sequence[partition]
	batch.Attributes |= transactional
	r := &kmsg.ProduceRequest{TransactionID: &as.name, Acks: -1, TimeoutMillis: 30_000}
	switch odd := g.IntN(20); {
	case as.name != t.name && t.written[partition]: // Kafka checks the ID only for the first batch in a partition
		as.name = t.name
	case as != identity{t.name, t.id, t.epoch}: // one thing at most is odd
	case odd == 0:
		r.TransactionID = nil
	case !t.written[partition]: // Kafka adds the partition even if it then refuses the batch
	case odd == 1:
		batch.Attributes |= control
	case odd == 2:
		batch.Attributes &^= transactional
	}
	r.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: g.id(topic),
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: g.encode(batch, false)}}}}
	g.learn = func(response kmsg.Response) {
		if !g.factsOf(response).failed() {
			t.sequence[partition] += batch.NumRecords
			t.written[partition] = true
		}
	}
	return r
}

func (g *generator) txnOffsetCommit() kmsg.Request {
	t, as := g.transactor(kmsg.TxnOffsetCommit)
	group, generation := g.prefix+transactionGroup, int32(-1)
	member, instance := mostly(g, "", "stranger"), mostly(g, nil, new("instance"))
	if !t.written[offsetsPartition] || as != (identity{t.name, t.id, t.epoch}) { // as for Produce
		member, instance = "", nil
	}
	if odd := g.IntN(12); t.written[offsetsPartition] { // as for Produce
		if as.name = t.name; odd == 0 && as == (identity{t.name, t.id, t.epoch}) {
			generation = 3
		} else if odd == 1 && as == (identity{t.name, t.id, t.epoch}) && isSecondVersion(kmsg.TxnOffsetCommit, g.version) {
			group, generation = g.prefix+"unused", 3
			_ = g.findCoordinators() // a failure shows in the response
		}
	}
	g.learn = func(response kmsg.Response) {
		for _, p := range response.(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions {
			t.written[offsetsPartition] = t.written[offsetsPartition] || p.ErrorCode == 0
		}
	}
	name, partitions := g.transactionPartitions(as)
	topic := kmsg.TxnOffsetCommitRequestTopic{Topic: name, TopicID: g.id(name)}
	for _, p := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{
			Partition: p, Offset: g.Int64N(1000), LeaderEpoch: pick[int32](g, -1, 0), Metadata: pick(g, nil, new("note"))})
	}
	return &kmsg.TxnOffsetCommitRequest{TransactionalID: as.name, ProducerID: as.id, ProducerEpoch: as.epoch, Group: group,
		MemberID: member, InstanceID: instance, Generation: generation, Topics: []kmsg.TxnOffsetCommitRequestTopic{topic}}
}

// endTxn sometimes ends the open transaction of the other version's producer, as Flink may. That producer then starts
// anew: only cpnode recognizes a repeat in another version.
func (g *generator) endTxn() kmsg.Request {
	own, as := g.transactor(kmsg.EndTxn)
	t := own
	if other := pick(g, g.transactors...); g.IntN(5) == 0 && other != own && (other.written[0] || other.written[1]) {
		t, as = other, identity{other.name, other.id, other.epoch}
	}
	g.learn = func(response kmsg.Response) {
		a := response.(*kmsg.EndTxnResponse)
		if a.ErrorCode != 0 {
			return
		}
		if clear(t.written); isSecondVersion(kmsg.EndTxn, g.version) {
			t.advance(a.ProducerID, &a.ProducerEpoch)
		}
		if t != own {
			_ = g.restart(t) // a failure shows with its next request
		}
	}
	return &kmsg.EndTxnRequest{TransactionalID: as.name, ProducerID: as.id, ProducerEpoch: as.epoch, Commit: pick(g, true, false)}
}

// asksForRetry reports whether Kafka is still ending a transaction, or cpnode got EndTxn on a new connection.
func (f facts) asksForRetry() bool {
	for path, value := range f {
		if strings.HasSuffix(path, "ErrorCode") && (value == "CONCURRENT_TRANSACTIONS" || value == "COORDINATOR_LOAD_IN_PROGRESS") {
			return true
		}
	}
	return false
}
