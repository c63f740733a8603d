package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	deadLetterTopicKey = "errors.deadletterqueue.topic.name"
	deadLetterCopyKey  = "errors.deadletterqueue.copy.record.enable"
	deadLetterPrefix   = "dlq."
)

// configureDeadLetters compares the configs of a group, and what is rejected as their values.
func (q *queue) configureDeadLetters() {
	describe := func(what string) {
		q.compare(what, &kmsg.DescribeConfigsRequest{Version: 4, IncludeSynonyms: true, Resources: []kmsg.DescribeConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: q.name,
			ConfigNames: []string{deadLetterTopicKey, deadLetterCopyKey},
		}}})
	}
	describe("defaults")
	inOrder(map[string][2]string{
		"no name":        {deadLetterTopicKey, ""},
		"missing topic":  {deadLetterTopicKey, deadLetterPrefix + "missing"},
		"internal name":  {deadLetterTopicKey, "__dead"},
		"invalid name":   {deadLetterTopicKey, deadLetterPrefix + "no/name"},
		"without prefix": {deadLetterTopicKey, "dead"},
		"boolean":        {deadLetterCopyKey, " TRUE"},
		"no boolean":     {deadLetterCopyKey, "yes"},
		"key of topics":  {"errors.deadletterqueue.group.enable", "true"},
	}, func(what string, setting [2]string) {
		r := q.setting(setting[0], setting[1])
		r.ValidateOnly = true
		q.compare(what, r)
	})
	q.configure(deadLetterTopicKey, deadLetterPrefix+q.name)
	q.configure(deadLetterCopyKey, "true")
	describe("set")
}

// writeDeadLetters gives up records of three partitions in each way, and compares their letters in a topic of two.
func (q *queue) writeDeadLetters() {
	dead := deadLetterPrefix + q.name
	source := createTopicWith(q.name)
	source.Topics[0].NumPartitions = 3
	q.change(source)
	target := createTopicWith(dead, "errors.deadletterqueue.group.enable", "true")
	target.Topics[0].NumPartitions = 2
	q.change(target)
	q.configure("share.auto.offset.reset", "earliest")
	q.configure("share.delivery.count.limit", "2")
	q.configure(deadLetterTopicKey, dead)
	for partition := range int32(3) {
		q.writeJobs(partition)
	}
	m := &sharer{queue: q, line: newSide(q.addr, q.prefix), id: "member"}
	q.sharers = append(q.sharers, m)
	m.awaitAssignment(3)

	m.fetch("fetching", 100)
	m.ack("rejecting", acks(0, 2, reject, accept, release))
	q.compareDeadLetters("without copies", dead, 0, 1)
	q.configure(deadLetterCopyKey, "true")
	m.fetch("fetching again", 100)
	m.ack("releasing at the limit", acks(2, 2, release))
	q.compareDeadLetters("exhausted", dead, 0, 2)
	m.ack("releasing the last", acks(3, 3, release))
	m.fetch("fetching the last", 100)
	m.ack("rejecting at the limit", acks(3, 3, reject))
	q.compareDeadLetters("rejected at the limit", dead, 0, 3)

	for partition := int32(1); partition < 3; partition++ {
		fetch := m.fetchRequest(100)
		fetch.Topics[0].Partitions[0].Partition = partition
		m.send("fetching another partition", fetch)
		ack := m.ackRequest(acks(0, 3, reject))
		ack.Topics[0].Partitions[0].Partition = partition
		m.send("rejecting a batch", ack)
	}
	q.compareDeadLetters("of partition 1", dead, 1, 4)
	q.compareDeadLetters("of partition 2", dead, 0, 7)
}

// writeJobs writes a compressed batch whose keys and values are present, null and empty.
func (q *queue) writeJobs(partition int32) {
	if q.err != nil {
		return
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(q.addr), kgo.DefaultProduceTopic(q.name), kgo.ManualFlushing(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.GzipCompression()))
	if err != nil {
		q.err = err
		return
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	results := kgo.AbortingFirstErrPromise(client)
	for _, r := range []*kgo.Record{
		{Key: []byte("key"), Value: []byte(strings.Repeat("value", 40)), Headers: []kgo.RecordHeader{{Key: "own", Value: []byte("h")}}},
		{Key: []byte{}, Value: []byte{}}, {Value: []byte("keyless")}, {Key: []byte("tombstone")},
	} {
		r.Partition = partition
		r.Timestamp = time.Now().Add(-time.Hour)
		client.Produce(ctx, r, results.Promise())
	}
	q.err = cmp.Or(client.Flush(ctx), results.Err())
}

// compareDeadLetters waits until a partition has so many letters, and compares all that a consumer sees of them.
func (q *queue) compareDeadLetters(what, topic string, partition int32, count int) {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition = partition
	asked.PartitionMaxBytes = 1 << 20
	request := kmsg.NewPtrFetchRequest()
	request.Version = 12
	request.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	var fetched kgo.FetchPartition
	prepare(q, request, func(response *kmsg.FetchResponse) bool {
		result := &response.Topics[0].Partitions[0]
		fetched, _ = kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, result, kgo.DefaultDecompressor(), nil)
		return len(fetched.Records) >= count
	})
	letters := facts{}
	for _, r := range fetched.Records {
		described := fmt.Sprintf("key %q (null %t), value %q (null %t), headers %q, producer %d, attributes %v, recent %t",
			r.Key, r.Key == nil, r.Value, r.Value == nil, r.Headers, r.ProducerID, r.Attrs, time.Since(r.Timestamp) < time.Hour/2)
		letters[fmt.Sprintf(".Records[%d]", r.Offset)] = strings.ReplaceAll(described, q.prefix, "")
	}
	q.exchanges = append(q.exchanges, exchange{what, request, letters})
}
