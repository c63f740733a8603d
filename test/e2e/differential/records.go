package main

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// firstTimestamp is long ago, so that a time of the broker's own can be told from those of records.
const firstTimestamp = 1_600_000_000_000

func (g *generator) produce() kmsg.Request {
	r := &kmsg.ProduceRequest{Acks: mostly[int16](g, pick[int16](g, -1, 1), 0, 2), TimeoutMillis: 30_000}
	topic, partition := g.dataTopic(), g.partition()
	log := fmt.Sprint(topic, partition)
	batch := g.batch()
	if g.IntN(3) == 0 && r.Acks == -1 {
		batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = g.producer, 0, g.sequence[log]
		g.learn = func(response kmsg.Response) {
			if !g.factsOf(response).failed() {
				g.sequence[log] += batch.NumRecords
			}
		}
	}
	limited := topic == g.prefix+"limited" || topic == g.prefix+"uncompressed"
	tooLarge := limited && len(batch.Records) > 400
	records := g.encode(batch, r.Acks != 2 && !tooLarge) // one thing at most is odd: the order of checks is not compared
	r.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: g.id(topic),
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: records}}}}
	return r
}

func (g *generator) batch() kmsg.RecordBatch {
	n := 1 + g.Int32N(4)
	b := kmsg.RecordBatch{Magic: 2, LastOffsetDelta: n - 1, NumRecords: n, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		PartitionLeaderEpoch: -1, FirstTimestamp: firstTimestamp + g.Int64N(1000)}
	for i := range n {
		r := kmsg.Record{OffsetDelta: i, TimestampDelta64: int64(i) * g.Int64N(100), Value: make([]byte, mostly(g, 10, 600))}
		r.Length = int32(len(r.AppendTo(nil)) - 1) // a length of 0 takes one byte
		b.Records, b.MaxTimestamp = r.AppendTo(b.Records), max(b.MaxTimestamp, b.FirstTimestamp+r.TimestampDelta64)
	}
	if g.IntN(4) == 0 {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		_, _ = w.Write(b.Records) // into memory
		_ = w.Close()
		b.Attributes, b.Records = 1, packed.Bytes()
	}
	return b
}

// encode damages some batches, before or after their checksum is made.
func (g *generator) encode(b kmsg.RecordBatch, mayDamage bool) []byte {
	damage := -1
	if mayDamage {
		damage = g.IntN(40)
	}
	switch damage {
	case 0:
		b.MaxTimestamp = -1
	case 1:
		b.NumRecords++
	case 2:
		b.LastOffsetDelta++
	case 3:
		b.FirstTimestamp, b.MaxTimestamp = b.FirstTimestamp*1000, b.MaxTimestamp*1000
	case 4:
		b.FirstOffset = 5
	}
	data := b.AppendTo(nil)
	binary.BigEndian.PutUint32(data[8:], uint32(len(data)-12))
	binary.BigEndian.PutUint32(data[17:], crc32.Checksum(data[21:], crc32.MakeTable(crc32.Castagnoli)))
	switch damage {
	case 5:
		data[len(data)-1] ^= 1
	case 6:
		return data[:len(data)-3]
	case 7:
		return []byte{}
	case 8:
		return append(data, data...)
	}
	return data
}

// fetch goes on with its session where the last Fetch of that version has opened one.
func (g *generator) fetch() kmsg.Request {
	r := kmsg.NewPtrFetchRequest()
	r.ReplicaID, r.MaxBytes, r.IsolationLevel, r.SessionEpoch = -1, 1<<20, pick[int8](g, 0, 1), pick[int32](g, -1, 0, 0)
	session, goesOn, skips := &g.session, g.IntN(3) > 0, mostly[int32](g, 0, 5)
	if goesOn && session.id != 0 && g.version >= 7 && sessionFormat(session.version) == sessionFormat(g.version) {
		r.SessionID, r.SessionEpoch = session.id, session.epoch+skips
	}
	r.Topics = distinct(g, g.dataTopic, func(topic string) kmsg.FetchRequestTopic {
		return kmsg.FetchRequestTopic{Topic: topic, TopicID: g.id(topic), Partitions: distinct(g, g.partition, func(partition int32) kmsg.FetchRequestTopicPartition {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset, p.PartitionMaxBytes, p.CurrentLeaderEpoch = partition, mostly(g, g.Int64N(6), -1, 9999), 1<<20, pick[int32](g, -1, 0)
			p.LastFetchedEpoch = pick[int32](g, -1, -1, 0, 0, 3)
			return p
		})}
	})
	forgotten, partitions := g.dataTopic(), g.partitions()
	named := slices.ContainsFunc(r.Topics, func(t kmsg.FetchRequestTopic) bool { return t.Topic == forgotten })
	if g.IntN(2) == 0 && !named { // Kafka serves a partition that is both named and forgotten, if that empties the session
		r.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: forgotten, TopicID: g.id(forgotten), Partitions: partitions}}
	}
	// Among several partitions, the brokers share small limits out differently.
	// Their zstd batches differ in size.
	if limit := pick[int32](g, 0, 1, 300); g.IntN(2) == 0 && r.SessionEpoch == -1 && r.Topics[0].Topic != g.prefix+"zstd" {
		r.Topics, r.Topics[0].Partitions = r.Topics[:1], r.Topics[0].Partitions[:1]
		*pick(g, &r.MaxBytes, &r.Topics[0].Partitions[0].PartitionMaxBytes) = limit
	}
	g.learn = func(response kmsg.Response) {
		if a := response.(*kmsg.FetchResponse); a.ErrorCode == 0 { // in cpnode a connection has one session
			session.id, session.epoch, session.version = a.SessionID, r.SessionEpoch+1, g.version
		}
	}
	return r
}

// sessionFormat is the same for the versions that can share a session: 12 adds diverging epochs, and 13 topic ids.
func sessionFormat(version int16) int16 { return min(max(version, 11), 13) }

func (g *generator) listOffsets() kmsg.Request {
	return &kmsg.ListOffsetsRequest{ReplicaID: pick[int32](g, -1, -1, 0, debuggingConsumer), IsolationLevel: pick[int8](g, 0, 1),
		TimeoutMillis: 30_000,
		Topics: distinct(g, g.dataTopic, func(topic string) kmsg.ListOffsetsRequestTopic {
			return kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: some(g, func() kmsg.ListOffsetsRequestTopicPartition {
				at, partition := pick(g, -1, -2, -3, firstTimestamp+g.Int64N(1300), pick[int64](g, 0, -4, -5, -6, -7)), g.partition()
				// Appended batches may share a millisecond on one side only, and Kafka still finds a record that was deleted.
				if at == -3 && (topic == g.prefix+"appended" || g.trimmed[fmt.Sprint(topic, partition)]) {
					at = -1
				}
				return kmsg.ListOffsetsRequestTopicPartition{Partition: partition, CurrentLeaderEpoch: pick[int32](g, -1, 0), Timestamp: at}
			})}
		})}
}

func (g *generator) offsetForLeaderEpoch() kmsg.Request {
	return &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: distinct(g, g.dataTopic, func(topic string) kmsg.OffsetForLeaderEpochRequestTopic {
		return kmsg.OffsetForLeaderEpochRequestTopic{Topic: topic, Partitions: distinct(g, g.partition, func(p int32) kmsg.OffsetForLeaderEpochRequestTopicPartition {
			return kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: p, CurrentLeaderEpoch: pick[int32](g, -1, 0), LeaderEpoch: mostly[int32](g, 0, -1, 3)}
		})}
	})}
}

func (g *generator) deleteRecords() kmsg.Request {
	g.learn = func(response kmsg.Response) {
		for _, t := range response.(*kmsg.DeleteRecordsResponse).Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && p.LowWatermark > 0 {
					g.trimmed[fmt.Sprint(t.Topic, p.Partition)] = true
				}
			}
		}
	}
	return &kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000, Topics: distinct(g, g.dataTopic, func(topic string) kmsg.DeleteRecordsRequestTopic {
		return kmsg.DeleteRecordsRequestTopic{Topic: topic, Partitions: distinct(g, g.partition, func(p int32) kmsg.DeleteRecordsRequestTopicPartition {
			return kmsg.DeleteRecordsRequestTopicPartition{Partition: p, Offset: mostly(g, g.Int64N(4), -1, -2, 9999)}
		})}
	})}
}

// initProducerID compares whether the response has the id that the request named.
func (g *generator) initProducerID() kmsg.Request {
	r := &kmsg.InitProducerIDRequest{TransactionTimeoutMillis: pick[int32](g, 0, -1, 60_000, math.MaxInt32),
		ProducerID: pick(g, -1, 0, 0, g.producer, -2), ProducerEpoch: pick[int16](g, -1, 0, 0, 3, math.MaxInt16, -2)}
	g.learn = func(response kmsg.Response) {
		if a := response.(*kmsg.InitProducerIDResponse); a.ErrorCode == 0 && (a.ProducerID == r.ProducerID || a.ProducerID == g.producer) {
			a.ErrorCode = kerr.DuplicateResource.Code // ids themselves are not compared
		}
	}
	return r
}

func (g *generator) describeProducers() kmsg.Request {
	return &kmsg.DescribeProducersRequest{Topics: distinct(g, g.dataTopic, func(topic string) kmsg.DescribeProducersRequestTopic {
		return kmsg.DescribeProducersRequestTopic{Topic: topic, Partitions: g.partitions()}
	})}
}

func (g *generator) describeLogDirs() kmsg.Request {
	return &kmsg.DescribeLogDirsRequest{Topics: distinct(g, g.dataTopic, func(topic string) kmsg.DescribeLogDirsRequestTopic {
		return kmsg.DescribeLogDirsRequestTopic{Topic: topic, Partitions: g.partitions()}
	})}
}
