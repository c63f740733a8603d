package config

import (
	"errors"
	"fmt"
)

var kafkaKeys = []Key{
	{"kafka.listen.addr", false, func(c *Config) value { return address(&c.KafkaAddr, true) },
		"Address to serve Kafka's clients on; empty: none. It needs an object store, the same one for all nodes."},
	{"kafka.advertised.addr", false, func(c *Config) value { return address(&c.Kafka.AdvertisedAddr, true) },
		"Where Kafka's clients are told to find this node; empty: the address it serves them on."},
	{"kafka.insecure", false, func(c *Config) value { return boolean(&c.KafkaInsecure) },
		"Take SASL PLAIN without TLS, and Kafka's clients without a user beyond loopback: until access is on, they may change everything."},
	{"broker.rack", false, func(c *Config) value { return text(&c.Kafka.Rack, "") },
		"Zone that this node is in; clients with diskless_az=ZONE in their client.id are sent to brokers of theirs."},
	{"produce.commit.interval.ms", false, func(c *Config) value { return millis(&c.Kafka.CommitInterval, 0, 60_000) },
		"How often records are put into an object at most, unless it is full: each one costs money in most stores."},
	{"produce.inline.max.bytes", false, func(c *Config) value { return bytes(&c.Kafka.InlineMaxBytes, 0, mib/2) },
		"Records that travel in one commit, without a put; larger batches go by the object store. 0: all do. It needs feature level 6."},
	{"produce.inline.rate.bytes", false, func(c *Config) value { return bytes(&c.Kafka.InlineRateBytes, 1, gib) },
		"Such small batches a second, over 10 s, above which this broker puts them into objects too; below half of it they go inline again."},
	{"max.message.bytes", false, func(c *Config) value { return bytes(&c.Kafka.MaxMessageBytes, 1024, gib) },
		"Largest batch of records, as it is sent."},
	{"message.timestamp.after.max.ms", false, func(c *Config) value { return millis(&c.Kafka.MaxTimestampAhead, 0, 10*year) },
		"How far in the future a record's time may be."},
	{"socket.request.max.bytes", false, func(c *Config) value { return bytes(&c.Kafka.MaxRequestBytes, 1024, gib) },
		"Largest request of a Kafka client."},
	{"kafka.request.memory.bytes", false, func(c *Config) value { return bytes(&c.Kafka.MemoryBytes, 1024, 1024*gib) },
		"Memory for Kafka requests, decoded and with their responses; beyond it connections are not read. Produce takes at most three quarters, and an eighth is left for small requests. Answers with records have as much, and are shorter beyond it."},
	{"fetch.cache.max.bytes", false, func(c *Config) value { return bytes(&c.Kafka.CacheBytes, 0, 1024*gib) },
		"Memory for objects that consumers read, with the reads in flight, which may take 16 MiB in any case. Replays cannot take the 3/8 of it that belong to the newest records."},
	{"fetch.max.bytes", false, func(c *Config) value { return bytes(&c.Kafka.MaxFetchBytes, 1024, gib) },
		"Records in one answer to a Kafka client, but for its first batch."},
	{"auto.create.topics.enable", false, func(c *Config) value { return boolean(&c.Kafka.AutoCreateTopics) },
		"Create a topic when a Kafka client asks for it."},
	{"num.partitions", false, func(c *Config) value { return count(&c.Kafka.Partitions, 1, 10_000) },
		"Partitions of a topic for which a Kafka client names no number."},
	{"group.initial.rebalance.delay.ms", false, func(c *Config) value { return millis(&c.Kafka.InitialRebalanceDelay, 0, 600_000) },
		"How long the first member of a consumer group waits for others."},
	{"group.min.session.timeout.ms", false, func(c *Config) value { return millis(&c.Kafka.MinSessionTimeout, 1, year) },
		"Shortest session that a member of a consumer group may ask for."},
	{"group.max.session.timeout.ms", false, func(c *Config) value { return millis(&c.Kafka.MaxSessionTimeout, 1, year) },
		"Longest session that a member of a consumer group may ask for."},
	{"group.max.size", false, func(c *Config) value { return count(&c.Kafka.MaxGroupMembers, 1, 100_000) },
		"Members of one consumer group."},
}

// ServesKafka says whether the node has a port for Kafka's clients.
func (c *Config) ServesKafka() bool { return c.KafkaAddr != "" || c.KafkaTLSAddr != "" }

// validateKafka checks what Kafka's port needs besides its own keys.
func (c *Config) validateKafka() error {
	switch {
	case !c.ServesKafka():
		return nil
	case c.ObjectStore.Type == NoObjectStore && c.KafkaAddr == "":
		return errors.New("kafka.tls.listen.addr: records are kept in an object store: give object.store.type")
	case c.ObjectStore.Type == NoObjectStore:
		return errors.New("kafka.listen.addr: records are kept in an object store: give object.store.type")
	case c.Kafka.MaxSessionTimeout < c.Kafka.MinSessionTimeout:
		return errors.New("group.max.session.timeout.ms: must be at least group.min.session.timeout.ms")
	case c.Kafka.MemoryBytes < int64(c.Kafka.MaxRequestBytes):
		return fmt.Errorf("kafka.request.memory.bytes: must hold one request (socket.request.max.bytes, %d)", c.Kafka.MaxRequestBytes)
	}
	return nil
}
