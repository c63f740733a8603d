package main

import (
	"errors"
	"os"
	"slices"
	"time"

	"github.com/IBM/sarama"
)

// ledger is the topic of the transactions, and their group.
var ledger = topic + "-ledger"

func commitAndAbort() {
	must(admin().CreateTopic(ledger, &sarama.TopicDetail{NumPartitions: 2, ReplicationFactor: -1}, false))
	producer := transactional("a", time.Minute)
	for i, value := range []string{"first", "aborted", "second", "aborted"} {
		begin(producer, value)
		must(producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{topic: {{Offset: int64(i + 1), LeaderEpoch: -1}}}, ledger))
		if value == "aborted" {
			must(producer.AbortTxn())
		} else {
			must(producer.CommitTxn())
		}
	}
	must(producer.Close())
	offsets, err := admin().ListConsumerGroupOffsets(ledger, map[string][]int32{topic: {0}})
	must(err)
	offset := offsets.GetBlock(topic, 0).Offset
	check(offset == 3, "the group's offset is %d, not 3", offset)
	expect(sarama.ReadCommitted, "first", "second")
	expect(sarama.ReadUncommitted, "first", "aborted", "second", "aborted")
}

func timeOut() {
	slow, other := transactional("slow", 2*time.Second), transactional("b", time.Minute)
	begin(slow, "timed out")
	begin(other, "third")
	must(other.CommitTxn())
	expect(sarama.ReadCommitted, "first", "second", "third") // which waits for the time-out
	cannotCommit(slow)
}

func fence() {
	zombie := transactional("c", time.Minute)
	begin(zombie, "fenced")
	successor := transactional("c", time.Minute)
	cannotCommit(zombie)
	begin(successor, "fourth")
	must(successor.CommitTxn())
	expect(sarama.ReadCommitted, "first", "second", "third", "fourth")
}

func transactional(name string, timeout time.Duration) sarama.SyncProducer {
	c := config()
	c.Producer.Idempotent, c.Net.MaxOpenRequests = true, 1
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Return.Successes = true
	c.Producer.Partitioner = sarama.NewManualPartitioner
	c.Producer.Transaction.ID, c.Producer.Transaction.Timeout = topic+"-"+name, timeout
	producer, err := sarama.NewSyncProducer(os.Args[1:2], c)
	must(err)
	return producer
}

// begin opens a transaction with a record in both partitions of the ledger.
func begin(producer sarama.SyncProducer, value string) {
	must(producer.BeginTxn())
	must(producer.SendMessages([]*sarama.ProducerMessage{
		{Topic: ledger, Partition: 0, Value: sarama.StringEncoder(value)}, {Topic: ledger, Partition: 1, Value: sarama.StringEncoder(value)}}))
}

func cannotCommit(producer sarama.SyncProducer) {
	err := producer.CommitTxn()
	check(errors.Is(err, sarama.ErrProducerFenced) || errors.Is(err, sarama.ErrInvalidProducerEpoch), "the commit: %v", err)
}

// expect checks that both partitions of the ledger begin with these values.
func expect(isolation sarama.IsolationLevel, values ...string) {
	c := config()
	c.Consumer.IsolationLevel = isolation
	consumer, err := sarama.NewConsumer(os.Args[1:2], c)
	must(err)
	for partition := range int32(2) {
		reader, err := consumer.ConsumePartition(ledger, partition, 0)
		must(err)
		var read []string
		for len(read) < len(values) {
			select {
			case r := <-reader.Messages():
				read = append(read, string(r.Value))
			case <-time.After(30 * time.Second):
				check(false, "no record after %q of %q", read, values)
			}
		}
		must(reader.Close())
		check(slices.Equal(read, values), "isolation level %d reads %q, not %q", isolation, read, values)
	}
	must(consumer.Close())
}
