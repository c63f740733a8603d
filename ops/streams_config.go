package ops

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// StreamsGroupType is the type of a group whose members are the threads of a Kafka Streams application, and hold its tasks (KIP-1071).
const StreamsGroupType = "streams"

// The keys of a streams group's config.
const (
	StreamsAcceptableRecoveryLag = "streams.acceptable.recovery.lag"
	StreamsAssignmentInterval    = "streams.assignment.interval.ms"
	StreamsAssignor              = "streams.assignor.name"
	StreamsAssignorOffload       = "streams.assignor.offload.enable"
	StreamsHeartbeatInterval     = "streams.heartbeat.interval.ms"
	StreamsInitialRebalanceDelay = "streams.initial.rebalance.delay.ms"
	StreamsStandbyReplicas       = "streams.num.standby.replicas"
	StreamsWarmupReplicas        = "streams.num.warmup.replicas"
	StreamsRackAwareTags         = "streams.rack.aware.assignment.tags"
	StreamsSessionTimeout        = "streams.session.timeout.ms"
	StreamsTaskOffsetInterval    = "streams.task.offset.interval.ms"
)

var streamsConfigKeys = []string{
	StreamsAcceptableRecoveryLag, StreamsAssignmentInterval, StreamsAssignor, StreamsAssignorOffload, StreamsHeartbeatInterval,
	StreamsInitialRebalanceDelay, StreamsStandbyReplicas, StreamsWarmupReplicas, StreamsRackAwareTags, StreamsSessionTimeout,
	StreamsTaskOffsetInterval,
}

// maxTagKeysBytes bounds the value of StreamsRackAwareTags.
const maxTagKeysBytes = 1000

// ParseTagKeys returns the keys in a value of StreamsRackAwareTags.
func ParseTagKeys(value string) (keys []string) {
	if strings.TrimSpace(value) == "" {
		return nil
	}
	for key := range strings.SplitSeq(value, ",") {
		keys = append(keys, strings.TrimSpace(key))
	}
	return keys
}

// checkTagKeys returns an error unless value is a list of distinct keys, which may be empty.
func checkTagKeys(value string) error {
	if len(value) > maxTagKeysBytes {
		return fmt.Errorf("must be at most %d bytes", maxTagKeysBytes)
	}
	keys := ParseTagKeys(value)
	if slices.Contains(keys, "") || len(slices.Compact(slices.Sorted(slices.Values(keys)))) < len(keys) {
		return errors.New("must be distinct keys of client tags, separated by commas")
	}
	return nil
}

// checkRecoveryLag returns an error unless value is a non-negative 64-bit integer in canonical form.
func checkRecoveryLag(value string) error {
	if n, err := strconv.ParseInt(value, 10, 64); err != nil || n < 0 || strconv.FormatInt(n, 10) != value {
		return errors.New("must be a number of records")
	}
	return nil
}

// checkStreamsAssignor returns an error unless value names the only assignor that there is.
func checkStreamsAssignor(value string) error {
	if value != "sticky" {
		return errors.New("must be sticky")
	}
	return nil
}
