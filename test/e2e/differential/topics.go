package main

import (
	"cmp"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/cpnode/cpnode/ops"
)

func (g *generator) metadata() kmsg.Request {
	r := &kmsg.MetadataRequest{AllowAutoTopicCreation: pick(g, true, false), IncludeTopicAuthorizedOperations: pick(g, true, false)}
	byID := g.IntN(3) == 0 && g.version >= 12
	topics := some(g, func() kmsg.MetadataRequestTopic {
		if byID {
			return kmsg.MetadataRequestTopic{TopicID: g.id(g.dataTopic())}
		}
		return kmsg.MetadataRequestTopic{Topic: new(g.anyTopic())}
	})
	r.Topics = mostly(g, topics, nil, topics[:0])
	return r
}

func (g *generator) describeTopicPartitions() kmsg.Request {
	r := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: pick[int32](g, 2000, 2000, 0, 1, 2, 3)}
	r.Topics = some(g, func() kmsg.DescribeTopicPartitionsRequestTopic {
		return kmsg.DescribeTopicPartitionsRequestTopic{Topic: cmp.Or(g.anyTopic(), ".")} // Kafka fails on an empty name
	})
	if g.IntN(3) == 0 {
		topic := mostly(g, pick(g, r.Topics...).Topic, g.prefix+"other")
		r.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: topic, Partition: g.partition()}
	}
	return r
}

// settings has values for some keys; the first is valid.
var settings = [][]string{
	{"retention.ms", "86400000", "-1", " 7200000 ", "-2", "soon"},
	{"retention.bytes", "1000000000", "-1", "1.5"},
	{"cleanup.policy", "compact", "delete", "compact, delete", "", "never"},
	{"max.message.bytes", "2000000", "1048588", "-1", "99999999999"},
	{"compression.type", "lz4", "producer", "LZ4"},
	{"message.timestamp.type", "LogAppendTime", "CreateTime", "now"},
	{"min.cleanable.dirty.ratio", "0.25", "2"},
	{"preallocate", "true", "FALSE", "yes"},
	{"segment.bytes", "10485760", "1"},
	{"max.decompressed.message.bytes", "1000000", "0"},
	{"no.such.key", "1", "2"},
}

func (g *generator) setting() (key string, value *string) {
	s := pick(g, settings...)
	return s[0], mostly(g, new(pick(g, s[1], pick(g, s[1:]...))), nil)
}

// createTopics compares config values as they are stored. Kafka's response has them as they were written.
func (g *generator) createTopics() kmsg.Request {
	g.learn = func(response kmsg.Response) {
		for _, t := range response.(*kmsg.CreateTopicsResponse).Topics {
			for _, c := range t.Configs {
				if c.Value != nil {
					*c.Value = ops.CleanTopicConfig(map[string]string{c.Name: *c.Value})[c.Name]
				}
			}
		}
	}
	return &kmsg.CreateTopicsRequest{TimeoutMillis: 30_000, ValidateOnly: g.IntN(4) == 0, Topics: some(g, func() kmsg.CreateTopicsRequestTopic {
		t := kmsg.CreateTopicsRequestTopic{Topic: g.adminTopic(), NumPartitions: 1 + g.Int32N(3), ReplicationFactor: 1}
		switch key, value := g.setting(); g.IntN(10) { // one thing at most is odd: the order of checks is not compared
		case 0:
			t.NumPartitions = pick[int32](g, -1, 0, -2)
		case 1:
			t.ReplicationFactor = pick[int16](g, -1, 0, -2)
		case 2:
			t.NumPartitions, t.ReplicationFactor = pick[int32](g, -1, -1, 1), -1
			t.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Partition: pick[int32](g, 0, 0, 1), Replicas: pick(g, []int32{g.broker}, []int32{g.broker}, []int32{})}}
		case 3, 4, 5, 6:
			t.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: key, Value: value}}
		}
		return t
	})}
}

func (g *generator) deleteTopics() kmsg.Request {
	r := &kmsg.DeleteTopicsRequest{TimeoutMillis: 30_000, TopicNames: some(g, g.adminTopic)}
	byID := pick(g, true, false)
	for _, name := range r.TopicNames {
		if byID {
			r.Topics = append(r.Topics, kmsg.DeleteTopicsRequestTopic{TopicID: g.id(name)})
		} else {
			r.Topics = append(r.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
		}
	}
	return r
}

func (g *generator) createPartitions() kmsg.Request {
	return &kmsg.CreatePartitionsRequest{TimeoutMillis: 30_000, ValidateOnly: g.IntN(4) == 0, Topics: some(g, func() kmsg.CreatePartitionsRequestTopic {
		return kmsg.CreatePartitionsRequestTopic{Topic: g.adminTopic(), Count: g.Int32N(7) - 1,
			Assignment: mostly(g, nil, []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: pick(g, []int32{g.broker}, []int32{})}})}
	})}
}

// brokerKeys have the same default on both sides.
var brokerKeys = []string{
	"num.partitions", "message.max.bytes", "auto.create.topics.enable", "offsets.retention.minutes", "producer.id.expiration.ms",
	"transactional.id.expiration.ms", "connections.max.reauth.ms", "broker.session.timeout.ms", "log.cleaner.enable",
	"group.consumer.min.session.timeout.ms", "group.share.max.delivery.count.limit", "group.share.max.share.sessions",
	"errors.deadletterqueue.auto.create.topics.enable", "errors.deadletterqueue.topic.name.prefix",
}

func (g *generator) describeConfigs() kmsg.Request {
	r := &kmsg.DescribeConfigsRequest{IncludeSynonyms: pick(g, true, false), Resources: distinct(g, g.anyTopic, func(topic string) kmsg.DescribeConfigsRequestResource {
		return kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
			ConfigNames: pick(g, nil, nil, []string{}, []string{"cleanup.policy", "no.such.key"})}
	})}
	if g.IntN(4) == 0 {
		r.Resources = append(r.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker,
			ResourceName: pick(g, fmt.Sprint(g.broker), fmt.Sprint(g.broker), "77", "x"), ConfigNames: brokerKeys})
	}
	if g.IntN(4) == 0 {
		r.Resources = append(r.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig,
			ResourceName: mostly(g, g.prefix+"unused", ""), ConfigNames: []string{"consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"}})
	}
	return r
}

func (g *generator) alterConfigs() kmsg.Request {
	if name, value := g.groupSetting(); g.IntN(6) == 0 {
		return &kmsg.AlterConfigsRequest{ValidateOnly: g.IntN(4) == 0, Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: mostly(g, kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigResourceTypeUnknown), ResourceName: g.prefix + "unused",
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: value}}}}}
	}
	return &kmsg.AlterConfigsRequest{ValidateOnly: g.IntN(4) == 0, Resources: distinct(g, g.adminTopic, func(topic string) kmsg.AlterConfigsRequestResource {
		return kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, Configs: some(g, func() (c kmsg.AlterConfigsRequestResourceConfig) {
			c.Name, c.Value = g.setting()
			return c
		})}
	})}
}

func (g *generator) incrementalAlterConfigs() kmsg.Request {
	return &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: g.IntN(4) == 0, Resources: some(g, func() kmsg.IncrementalAlterConfigsRequestResource {
		if name, value := g.groupSetting(); g.IntN(5) == 0 {
			return kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: mostly(g, g.prefix+"unused", ""),
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: value, Op: pick[kmsg.IncrementalAlterConfigOp](g, 0, 0, 1)}}}
		}
		return kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: g.adminTopic(),
			Configs: some(g, func() (c kmsg.IncrementalAlterConfigsRequestResourceConfig) {
				c.Name, c.Value = g.setting()
				if c.Op = pick[kmsg.IncrementalAlterConfigOp](g, 0, 0, 0, 1, 1, 2, 3); c.Op > 1 && g.IntN(4) > 0 {
					c.Name, c.Value = "cleanup.policy", new(pick(g, "compact", "delete"))
				}
				return c
			})}
	})}
}

func (g *generator) listConfigResources() kmsg.Request {
	return &kmsg.ListConfigResourcesRequest{ResourceTypes: pick(g, []int8{2}, []int8{2, 4, 16}, []int8{3}, []int8{32})}
}
