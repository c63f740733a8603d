package main

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// createTopicWith takes config keys and their values in turn.
func createTopicWith(topic string, config ...string) *kmsg.CreateTopicsRequest {
	t := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}
	for pair := range slices.Chunk(config, 2) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: pair[0], Value: &pair[1]})
	}
	return &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{t}}
}

// badCompactionInput has no ids, so both sides get the same requests.
func badCompactionInput(s *side, seed uint64) (requests []kmsg.Request) {
	const minLag, maxLag = "min.compaction.lag.ms", "max.compaction.lag.ms"
	topic, g := s.prefix+"compacted", &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	set := func(validateOnly bool, key, value string) kmsg.Request {
		return &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: validateOnly, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}}}}}
	}
	for version := int16(3); version <= 12; version++ {
		requests = append(requests, &kmsg.ProduceRequest{Version: version, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{Topic: topic,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Records: g.encode(g.batchWithSomeKeys(), false)}}}}})
	}
	requests = append(requests, set(false, maxLag, "1000"), &kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000,
		Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}}}})
	for _, validateOnly := range []bool{true, false} {
		create := createTopicWith(s.prefix+"lags", minLag, "2", maxLag, "1")
		create.ValidateOnly = validateOnly
		requests = append(requests, create, set(validateOnly, minLag, "1001"), set(validateOnly, minLag, "1000"),
			&kmsg.AlterConfigsRequest{ValidateOnly: validateOnly, Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic,
				ResourceName: topic, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: minLag, Value: new("2")}, {Name: maxLag, Value: new("1")}}}}})
	}
	return requests
}

// batchWithSomeKeys has at least one record without a key, and may have timestamps that are out of bounds.
func (g *generator) batchWithSomeKeys() kmsg.RecordBatch {
	b := g.batch()
	b.Attributes, b.Records = 0, nil
	keyless := g.Int32N(b.NumRecords)
	for i := range b.NumRecords {
		r := kmsg.Record{OffsetDelta: i, Key: pick(g, nil, []byte{}, []byte("key")), TimestampDelta64: mostly[int64](g, 0, 1<<50)}
		if i == keyless {
			r.Key = nil
		}
		r.Length = int32(len(r.AppendTo(nil)) - 1) // a length of 0 takes one byte
		b.Records = r.AppendTo(b.Records)
	}
	return b
}

// refusalOf also has the records that a response to Produce blames.
func (s *side) refusalOf(r kmsg.Request) (facts, error) {
	response, err := s.ask(r)
	if err != nil {
		return nil, err
	}
	f := s.factsOf(response)
	if produced, ok := response.(*kmsg.ProduceResponse); ok {
		for _, blamed := range produced.Topics[0].Partitions[0].ErrorRecords {
			f[fmt.Sprintf(".ErrorRecords[%d]", blamed.RelativeOffset)] = "blamed"
		}
	}
	return f, nil
}
