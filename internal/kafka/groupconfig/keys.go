package groupconfig

import "math"

// Timing has the keys that every type of group but Classic has, each under its own prefix.
type Timing struct{ SessionTimeout, HeartbeatInterval, AssignmentInterval *Key }

func timing(groupType GroupType) Timing {
	prefix := string(groupType) + "."
	return Timing{
		SessionTimeout: integer(groupType, prefix+"session.timeout.ms", Range{45_000, 45_000, 60_000},
			"A member that sends no heartbeat for this long is removed.", brokerBounds),
		HeartbeatInterval: integer(groupType, prefix+"heartbeat.interval.ms", Range{5000, 5000, 15_000},
			"How often members send a heartbeat.", brokerBounds),
		AssignmentInterval: integer(groupType, prefix+"assignment.interval.ms", Range{1000, 0, 15_000},
			"The shortest time between two computations of the assignment.", brokerBounds),
	}
}

// The timing of each type of group.
var (
	ConsumerTiming = timing(Consumer)
	ShareTiming    = timing(Share)
	StreamsTiming  = timing(Streams)
)

// The keys of share groups (KIP-932), and of their dead-letter topics (KIP-1191).
var (
	ShareLockDuration = integer(Share, "share.record.lock.duration.ms", Range{30_000, 15_000, 60_000},
		"How long a member may hold a record before it is delivered again.", brokerBounds)
	ShareDeliveryLimit = integer(Share, "share.delivery.count.limit", Range{5, 2, 10},
		"The maximum number of delivery attempts for a record.", brokerBounds)
	ShareMaxLocks = integer(Share, "share.partition.max.record.locks", Range{2000, 100, 4000},
		"How many records of a partition may be in flight, counted from the first unfinished record.", brokerBounds)
	ShareAutoOffsetReset = text(Share, "share.auto.offset.reset", "latest", checkOffsetReset, "latest, earliest, by_duration:PT1H",
		"Where the group begins in a topic that is new to it. Added partitions start at offset 0.")
	ShareIsolationLevel = oneOf(Share, "share.isolation.level", []string{"read_uncommitted", "read_committed"},
		"Whether members get all records (read_uncommitted) or only committed ones (read_committed).")
	ShareRenew = oneOf(Share, "share.renew.acknowledge.enable", []string{"true", "false"},
		"Whether members may renew the lock of a record.", boolean)

	DeadLetterTopic = text(Share, "errors.deadletterqueue.topic.name", "", checkDeadLetterTopic, "a name that begins with dlq.",
		"The dead-letter topic for the records that a share group fails to process.")
	DeadLetterCopy = oneOf(Share, "errors.deadletterqueue.copy.record.enable", []string{"false", "true"},
		"Whether a dead-letter record has the original key and value.", boolean)
)

// The keys of streams groups (KIP-1071).
var (
	StreamsStandbyReplicas = integer(Streams, "streams.num.standby.replicas", Range{0, 0, 2},
		"How many standby tasks each stateful task gets.")
	StreamsRackAwareTags = text(Streams, "streams.rack.aware.assignment.tags", "", checkTagKeys, "keys of client.tag.*, with commas",
		"The client tags across whose values a task and its standby tasks are spread, if there are enough instances.", list)
	StreamsInitialRebalanceDelay = integer(Streams, "streams.initial.rebalance.delay.ms", Range{3000, 0, math.MaxInt32},
		"How long the first member waits for others before tasks are assigned.")
	StreamsTaskOffsetInterval = integer(Streams, "streams.task.offset.interval.ms", Range{60_000, 15_000, math.MaxInt32},
		"How often members report the changelog offsets of their tasks.", describedOnlyIfSet)
	StreamsAcceptableRecoveryLag = long(Streams, "streams.acceptable.recovery.lag", Range{10_000, 0, math.MaxInt64},
		"This config is passed to members, and does not change the assignment.", describedOnlyIfSet)

	_ = oneOf(Streams, "streams.assignor.name", []string{"sticky"}, "The task assignor. Only sticky is supported.")
	_ = oneOf(Streams, "streams.assignor.offload.enable", []string{"true", "false"}, "",
		boolean, inert("assignments are always computed in the background"))
	_ = integer(Streams, "streams.num.warmup.replicas", Range{2, 0, 20}, "",
		describedOnlyIfSet, inert("no warm-up tasks are assigned"))
)
