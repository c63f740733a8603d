package main

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (g *generator) describeTransactions() kmsg.Request {
	g.learn = func(response kmsg.Response) {
		states := response.(*kmsg.DescribeTransactionsResponse).TransactionStates
		for i := range states {
			s := &states[i]
			if at := slices.IndexFunc(g.transactors, func(t *transactor) bool { return t.name == s.TransactionalID }); at >= 0 {
				s.ProducerEpoch -= g.transactors[at].epoch
			}
			if s.State != "Ongoing" { // cpnode does not keep when a completed transaction began
				s.StartTimestamp = -1
			}
			for _, t := range s.Topics {
				slices.Sort(t.Partitions)
			}
		}
	}
	return &kmsg.DescribeTransactionsRequest{TransactionalIDs: distinct(g, func() string { return mostly(g, g.prefix+pick(g, transactionalIDs...), g.prefix+"unknown", "") }, func(id string) string { return id })}
}

func (g *generator) listTransactions() kmsg.Request {
	return &kmsg.ListTransactionsRequest{
		StateFilters:           pick(g, nil, nil, []string{"Ongoing"}, []string{"Empty", "CompleteCommit", "Dead"}, []string{"ongoing"}, []string{"CompleteAbort", "Unknown"}),
		ProducerIDFilters:      pick(g, nil, nil, []int64{g.transactors[0].id, -7}),
		DurationFilterMillis:   pick[int64](g, -1, -1, 3_600_000),
		TransactionalIDPattern: pick(g, nil, new(""), new(".*-f|.*-first"), new("second"), new("(")),
	}
}

// describeOpenProducers compares the producers with an open transaction. Kafka also derives state from markers.
func (g *generator) describeOpenProducers() kmsg.Request {
	type producer = kmsg.DescribeProducersResponseTopicPartitionActiveProducer
	g.learn = func(response kmsg.Response) {
		p := &response.(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0]
		p.ActiveProducers = slices.DeleteFunc(p.ActiveProducers, func(a producer) bool { return a.CurrentTxnStartOffset < 0 })
		slices.SortFunc(p.ActiveProducers, func(x, y producer) int { return cmp.Compare(x.CurrentTxnStartOffset, y.CurrentTxnStartOffset) })
		for i := range p.ActiveProducers {
			p.ActiveProducers[i].ProducerEpoch, p.ActiveProducers[i].CoordinatorEpoch = 0, 0
		}
	}
	return &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: g.prefix + transactionTopic, Partitions: []int32{g.Int32N(dataPartitions)}}}}
}

// fetchTransactions compares the aborted transactions that begin within the response. Kafka lists them in the order
// of their markers, and may add later ones.
func (g *generator) fetchTransactions() kmsg.Request {
	type aborted = kmsg.FetchResponseTopicPartitionAbortedTransaction
	r, p, topic := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition(), g.prefix+transactionTopic
	r.ReplicaID, r.MaxBytes, r.IsolationLevel, r.SessionEpoch = -1, 1<<20, mostly[int8](g, 1, 0), -1
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = g.Int32N(dataPartitions), g.Int64N(pick[int64](g, 1, 20, 100)), 1<<20
	r.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: g.id(topic), Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	g.learn = func(response kmsg.Response) {
		for _, t := range response.(*kmsg.FetchResponse).Topics {
			a := &t.Partitions[0]
			a.AbortedTransactions = slices.DeleteFunc(a.AbortedTransactions, func(x aborted) bool { return x.FirstOffset >= a.LastStableOffset || len(a.RecordBatches) == 0 })
			slices.SortFunc(a.AbortedTransactions, func(x, y aborted) int { return cmp.Compare(x.FirstOffset, y.FirstOffset) })
		}
	}
	return r
}

// listStableOffsets does not ask for the largest timestamp: markers may share a millisecond on one side only.
func (g *generator) listStableOffsets() kmsg.Request {
	p := kmsg.ListOffsetsRequestTopicPartition{Partition: g.Int32N(dataPartitions), CurrentLeaderEpoch: -1, Timestamp: pick(g, -1, -1, -2, firstTimestamp+g.Int64N(1300))}
	return &kmsg.ListOffsetsRequest{ReplicaID: -1, IsolationLevel: mostly[int8](g, 1, 0), TimeoutMillis: 30_000,
		Topics: []kmsg.ListOffsetsRequestTopic{{Topic: g.prefix + transactionTopic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}}
}

func (g *generator) commitBesideTransactions() kmsg.Request {
	topic := g.prefix + transactionTopic
	return &kmsg.OffsetCommitRequest{Group: g.prefix + transactionGroup, Generation: -1, RetentionTimeMillis: -1, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, TopicID: g.id(topic),
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: g.Int32N(dataPartitions), Offset: 1000 + g.Int64N(1000), LeaderEpoch: -1}}}}}
}

func (g *generator) fetchStableOffsets() kmsg.Request {
	topic, group, partitions := g.prefix+transactionTopic, g.prefix+transactionGroup, g.partitions()
	r := &kmsg.OffsetFetchRequest{Group: group, RequireStable: mostly(g, true, false), Groups: []kmsg.OffsetFetchRequestGroup{{Group: group, MemberEpoch: -1}}}
	if g.IntN(3) > 0 || g.version < 2 {
		r.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: partitions}}
		r.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, TopicID: g.id(topic), Partitions: partitions}}
	}
	return r
}
