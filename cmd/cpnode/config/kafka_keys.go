package config

import (
	"cmp"
	"math"
)

var kafkaKeys = []Key{
	{"kafka.listen.addr", false, func(c *Config) value { return address(&c.KafkaAddr, true) },
		"Address of the plaintext Kafka listener; empty disables it. Requires an object store, which must be the same on all nodes."},
	{"kafka.advertised.addr", false, func(c *Config) value { return address(&c.Kafka.AdvertisedAddr, true) },
		"Address advertised to Kafka clients; empty uses the listen address."},
	{"listeners", false, func(c *Config) value { return listText(&c.KafkaListeners, "NAME://host:port,...") },
		"Named Kafka listeners, as in Kafka. Clients receive each broker's address for the listener that they connected to. " +
			"kafka.listen.addr is the listener PLAINTEXT, and kafka.tls.listen.addr is the listener SSL."},
	{"advertised.listeners", false, func(c *Config) value { return listText(&c.KafkaAdvertisedListeners, "NAME://host:port,...") },
		"Addresses advertised to the clients of each listener; a listener that is omitted advertises its listen address."},
	{"listener.security.protocol.map", false, func(c *Config) value { return listText(&c.KafkaProtocolMap, "NAME:PROTOCOL,...") },
		"Security protocol of each listener whose name is not itself a protocol: PLAINTEXT, SSL, " +
			"SASL_PLAINTEXT or SASL_SSL. The last two always require authentication."},
	{"kafka.insecure", false, func(c *Config) value { return boolean(&c.KafkaInsecure) },
		"Allow SASL PLAIN without TLS, and unauthenticated Kafka clients on non-loopback addresses. Until access control is " +
			"enabled, they have full access."},
	{"broker.rack", false, func(c *Config) value { return text(&c.Kafka.Rack, "") },
		"Availability zone of this broker. Clients whose zone is known use the brokers in that zone."},
	{"broker.rack.file", false, func(c *Config) value { return path(&c.RackFile) },
		"File that contains the broker's zone, read at startup if broker.rack is empty. The file may be empty."},
	{"client.subnet.zone.map", false, func(c *Config) value { return listText(&c.Kafka.SubnetZones, "SUBNET=ZONE,...") },
		"Zone of the clients in each IPv4 or IPv6 subnet, such as 10.0.16.0/20=us-east-1a. The longest matching prefix wins."},
	{"listener.zone.map", false, func(c *Config) value { return listText(&c.Kafka.ListenerZones, "NAME:ZONE,...") },
		"Zone of the clients of each listener, for clients that match no subnet in client.subnet.zone.map."},
	{"broker.peer.addr", false, func(c *Config) value { return address(&c.Kafka.PeerAddr, true) },
		"Address of a Kafka listener at which other brokers reach this broker, to detect its crash and to forward group " +
			"requests; empty uses the listen address of the first listener."},
	{"broker.drain.ms", false, func(c *Config) value { return millis(&c.Kafka.DrainTime, 0, 600_000) },
		"How long a broker drains after SIGTERM, directing its clients to the other brokers, " +
			"before it stops. A second signal ends the drain."},
	{"broker.failover.enable", false, func(c *Config) value { return boolean(&c.StoreFailover) },
		"Take this broker out of service, and make this node give up Raft leadership, while it " +
			"cannot use the object store and other brokers can."},
	{"produce.commit.interval.ms", false, func(c *Config) value { return millis(&c.Kafka.CommitInterval, 0, 60_000) },
		"Minimum interval between object uploads, unless an object fills up sooner. Most object stores charge per upload."},
	{"produce.pacing.enable", false, func(c *Config) value { return boolean(&c.Kafka.PaceProducers) },
		"Reduce the latency of Java producers by returning throttle times that shift their requests to the end of the commit interval."},
	{"produce.rows.per.second", false, func(c *Config) value { return count(&c.Kafka.RowsPerSecond, 0, 100_000_000) },
		"Target for the metadata rows that the cluster commits per second, divided equally among the brokers. An object needs " +
			"one row for each partition in it. A broker that exceeds its share lengthens its commit interval, up to 1 s. 0 never " +
			"lengthens the interval."},
	{"produce.inline.max.bytes", false, func(c *Config) value { return bytes(&c.Kafka.InlineMaxBytes, 0, mib/2) },
		"Maximum size of the records that one commit stores inline (in the Raft log, without an upload); " +
			"larger batches go to the object store. 0 disables inline writes."},
	{"produce.inline.rate.bytes", false, func(c *Config) value { return bytes(&c.Kafka.InlineRateBytes, 1, gib) },
		"Bytes per second of small batches, averaged over 10 s, above which this broker uploads small batches as objects " +
			"instead of storing them inline; inline writes resume below half this rate."},
	{"produce.inline.budget.bytes", false, func(c *Config) value { return bytes(&c.Kafka.InlineBudgetBytes, 0, gib) },
		"Bytes per second that this broker stores inline beyond produce.inline.rate.bytes, for held-back producers (producers " +
			"whose throughput is limited by their requests in flight). The broker's share of inline.budget.bytes also applies. 0 " +
			"disables this budget."},
	{"inline.budget.unlimited", false, func(c *Config) value { return boolean(&c.InlineBudgetUnlimited) },
		"Lift the limits inline.budget.bytes and produce.inline.budget.bytes, unless they are set explicitly. Enable " +
			"this key on all nodes and brokers if cross-zone (cross-AZ) traffic is free."},
	{"max.message.bytes", false, func(c *Config) value { return bytes(&c.Kafka.MaxMessageBytes, 1024, gib) },
		"Maximum size of a record batch, as sent (after compression)."},
	{"message.max.bytes", false, func(c *Config) value { return optional(&c.MessageMaxBytes, bytes(&c.MessageMaxBytes, 1024, gib)) },
		"Kafka's name for max.message.bytes. If both keys are set, message.max.bytes takes precedence."},
	{"message.timestamp.after.max.ms", false, func(c *Config) value {
		return millis(&c.Kafka.MaxTimestampAhead, 0, maxTimestampAheadMs)
	},
		"How far in the future a record's timestamp may be."},
	{"socket.request.max.bytes", false, func(c *Config) value { return bytes(&c.Kafka.MaxRequestBytes, 1024, gib) },
		"Maximum size of a Kafka request."},
	{"max.connections.per.ip", false, func(c *Config) value { return connectionsPerIP(&c.Kafka.MaxConnectionsPerIP) },
		"Maximum number of Kafka connections to this broker from one IP address. 0 admits only the addresses that have an override."},
	{"max.connections.per.ip.overrides", false,
		func(c *Config) value { return listText(&c.Kafka.MaxConnectionsPerIPOverrides, "HOST:LIMIT,...") },
		"Connection limits for individual IP addresses or host names, such as 10.0.0.7:1000. Names are resolved at startup."},
	{"kafka.request.memory.bytes", false, func(c *Config) value { return bytes(&c.Kafka.MemoryBytes, 1024, 1024*gib) },
		"Memory for decoded Kafka requests and their responses; when it is exhausted, the broker stops reading from connections. " +
			"Produce can use at most three quarters, and an eighth is reserved for small requests. Responses with records have a " +
			"separate budget of the same size, and become smaller when that budget is exhausted."},
	{"fetch.cache.max.bytes", false, func(c *Config) value { return bytes(&c.Kafka.CacheBytes, 0, 1024*gib) },
		"Memory for the read cache, including reads in flight, which can always use 16 MiB. 3/8 of the cache is reserved " +
			"for the newest records and is not available to consumers reading old data."},
	{"fetch.max.bytes", false, func(c *Config) value { return bytes(&c.Kafka.MaxFetchBytes, 1024, math.MaxInt32) },
		"Maximum size of the records in one Fetch response; the first batch is always returned."},
	{"auto.create.topics.enable", false, func(c *Config) value { return boolean(&c.Kafka.AutoCreateTopics) },
		"Create a topic automatically when a Kafka client requests its metadata."},
	{"delete.topic.enable", false, func(c *Config) value { return negated(&c.Kafka.DisableTopicDeletion) },
		"Allow Kafka clients to delete topics. This key does not affect cpnode topic delete or the HTTP API."},
	{"num.partitions", false, func(c *Config) value { return count(&c.Kafka.Partitions, 1, 10_000) },
		"Default number of partitions for topics created by Kafka clients."},
	{"group.initial.rebalance.delay.ms", false, func(c *Config) value { return millis(&c.Kafka.InitialRebalanceDelay, 0, 600_000) },
		"How long the first rebalance of a new consumer group waits for more members."},
	{"group.min.session.timeout.ms", false, func(c *Config) value { return millis(&c.Kafka.MinSessionTimeout, 1, year) },
		"Minimum session timeout allowed for consumer group members."},
	{"group.max.session.timeout.ms", false, func(c *Config) value { return millis(&c.Kafka.MaxSessionTimeout, 1, year) },
		"Maximum session timeout allowed for consumer group members."},
	{"group.max.size", false, func(c *Config) value { return count(&c.Kafka.MaxGroupMembers, 1, 100_000) },
		"Maximum number of members in a consumer group."},
	{"transaction.max.timeout.ms", false, func(c *Config) value { return millis(&c.Kafka.MaxTransactionTimeout, 1, math.MaxInt32) },
		"Maximum transaction timeout that a producer may request. An open transaction blocks read_committed " +
			"consumers for up to this long. Flink requests one hour by default."},
	{"migration.source.file", false, func(c *Config) value { return path(&c.Kafka.MigrationSourceFile) },
		"A client.properties file for the Kafka cluster that cpnode migrate copies from. Every node and " +
			"broker needs the file, which is reloaded when it changes."},
	{"migration.max.bytes.per.second", false, func(c *Config) value { return bytes(&c.Kafka.MigrationBytesPerSecond, 0, 1024*gib) },
		"Maximum rate at which this broker copies from the source cluster of a migration; 0 means no limit."},
}

// connectionsPerIP converts between Kafka's values and those of broker.Config, whose zero value means no limit.
func connectionsPerIP(to *int) value {
	asInKafka := max(cmp.Or(*to, math.MaxInt32), 0)
	v := count(&asInKafka, 0, math.MaxInt32)
	parse := v.set
	v.set = func(text string) error {
		if err := parse(text); err != nil {
			return err
		}
		switch asInKafka {
		case 0:
			*to = -1
		case math.MaxInt32:
			*to = 0
		default:
			*to = asInKafka
		}
		return nil
	}
	return v
}
