package config

import "math"

// consumerGroupKeys are for groups of the consumer protocol (KIP-848).
var consumerGroupKeys = []Key{
	{"group.consumer.session.timeout.ms", false,
		func(c *Config) value { return millis(&c.Kafka.ConsumerGroups.Default.SessionTimeout, 2, math.MaxInt32) },
		"How long a member with group.protocol=consumer may be silent. A group overrides it with consumer.session.timeout.ms."},
	{"group.consumer.min.session.timeout.ms", false,
		func(c *Config) value { return millis(&c.Kafka.ConsumerGroups.Min.SessionTimeout, 1, math.MaxInt32) },
		"Minimum of a group's consumer.session.timeout.ms."},
	{"group.consumer.max.session.timeout.ms", false,
		func(c *Config) value { return millis(&c.Kafka.ConsumerGroups.Max.SessionTimeout, 1, math.MaxInt32) },
		"Maximum of a group's consumer.session.timeout.ms."},
	{"group.consumer.heartbeat.interval.ms", false, func(c *Config) value {
		return millis(&c.Kafka.ConsumerGroups.Default.HeartbeatInterval, 1, math.MaxInt32)
	},
		"How often such a member sends a heartbeat while it waits for nothing. A group overrides it with consumer.heartbeat.interval.ms."},
	{"group.consumer.min.heartbeat.interval.ms", false,
		func(c *Config) value { return millis(&c.Kafka.ConsumerGroups.Min.HeartbeatInterval, 1, math.MaxInt32) },
		"Minimum of a group's consumer.heartbeat.interval.ms."},
	{"group.consumer.max.heartbeat.interval.ms", false,
		func(c *Config) value { return millis(&c.Kafka.ConsumerGroups.Max.HeartbeatInterval, 1, math.MaxInt32) },
		"Maximum of a group's consumer.heartbeat.interval.ms."},
	{"group.consumer.assignment.interval.ms", false, func(c *Config) value {
		return millis(&c.Kafka.ConsumerGroups.Default.AssignmentInterval, 0, math.MaxInt32)
	},
		"Minimum time between two assignments of such a group. A group overrides it with consumer.assignment.interval.ms."},
	{"group.consumer.min.assignment.interval.ms", false,
		func(c *Config) value { return millis(&c.Kafka.ConsumerGroups.Min.AssignmentInterval, 0, math.MaxInt32) },
		"Minimum of a group's consumer.assignment.interval.ms."},
	{"group.consumer.max.assignment.interval.ms", false,
		func(c *Config) value { return millis(&c.Kafka.ConsumerGroups.Max.AssignmentInterval, 0, math.MaxInt32) },
		"Maximum of a group's consumer.assignment.interval.ms."},
	{"group.consumer.max.size", false, func(c *Config) value { return count(&c.Kafka.ConsumerGroups.MaxMembers, 1, 100_000) },
		"Maximum number of members in such a group."},
}
