package group

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/broker/group/internal/assignor"
	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/ops"
)

// StreamsConfig configures streams groups (KIP-1071). The zero value means DefaultStreamsConfig.
type StreamsConfig struct {
	// ConsumerConfig holds the members' timing and their maximum number. Each stream thread is a member.
	ConsumerConfig
	// StandbyReplicas is the default number of standby tasks per stateful task. A group may set up to MaxStandbyReplicas.
	StandbyReplicas, MaxStandbyReplicas int
	// InitialRebalanceDelay is how long the first member of a group waits for others, unless the group config overrides the delay.
	InitialRebalanceDelay time.Duration
}

// DefaultStreamsConfig returns Kafka's defaults, plus a limit for MaxMembers.
func DefaultStreamsConfig() StreamsConfig {
	return StreamsConfig{ConsumerConfig: DefaultConsumerConfig(), MaxStandbyReplicas: 2, InitialRebalanceDelay: 3 * time.Second}
}

// Validate returns an error for the first invalid field.
func (c *StreamsConfig) Validate() error {
	if *c == (StreamsConfig{}) {
		return nil
	}
	return cmp.Or(
		configerr.AtLeast("MaxMembers", c.MaxMembers, 1),
		c.ConsumerConfig.Validate(),
		configerr.AtLeast("StandbyReplicas", c.StandbyReplicas, 0),
		configerr.AtLeast("MaxStandbyReplicas", c.MaxStandbyReplicas, c.StandbyReplicas),
		configerr.AtLeast("InitialRebalanceDelay", c.InitialRebalanceDelay, 0),
	)
}

// streamsNumber holds the default and the bounds of a numeric group config key.
type streamsNumber struct{ fallback, low, high int64 }

// numbers returns the numeric group config keys. Keys for which nodes have no setting use Kafka's defaults and bounds.
func (c *StreamsConfig) numbers() map[string]streamsNumber {
	duration := func(of func(Timing) time.Duration) streamsNumber {
		return streamsNumber{of(c.Default).Milliseconds(), of(c.Min).Milliseconds(), of(c.Max).Milliseconds()}
	}
	return map[string]streamsNumber{
		ops.StreamsSessionTimeout:        duration(func(t Timing) time.Duration { return t.SessionTimeout }),
		ops.StreamsHeartbeatInterval:     duration(func(t Timing) time.Duration { return t.HeartbeatInterval }),
		ops.StreamsAssignmentInterval:    duration(func(t Timing) time.Duration { return t.AssignmentInterval }),
		ops.StreamsInitialRebalanceDelay: {c.InitialRebalanceDelay.Milliseconds(), 0, math.MaxInt32},
		ops.StreamsStandbyReplicas:       {int64(c.StandbyReplicas), 0, int64(c.MaxStandbyReplicas)},
		ops.StreamsWarmupReplicas:        {2, 0, 20},
		ops.StreamsTaskOffsetInterval:    {60_000, 15_000, math.MaxInt32},
		ops.StreamsAcceptableRecoveryLag: {10_000, 0, math.MaxInt64},
	}
}

// Defaults returns the default of each numeric group config key. Durations are in milliseconds.
func (c *StreamsConfig) Defaults() map[string]int64 {
	defaults := map[string]int64{}
	for key, n := range c.numbers() {
		defaults[key] = n.fallback
	}
	return defaults
}

// StreamsChoices returns the defaults of the non-numeric group config keys. Nodes have no setting for these keys.
func StreamsChoices() map[string]string {
	return map[string]string{ops.StreamsAssignor: assignor.StickyName, ops.StreamsAssignorOffload: "true", ops.StreamsRackAwareTags: ""}
}

// streamsSettings holds the effective settings of one streams group.
type streamsSettings struct {
	timing                           Timing
	initialDelay, taskOffsetInterval time.Duration
	standbyReplicas                  int
	acceptableRecoveryLag            int64
	tags                             []string // the keys of the client tags that determine a member's zone
}

// settings returns the settings of a group with the given config. Values are clamped, because the config may have been set under different
// bounds.
func (c *StreamsConfig) settings(config map[string]string) streamsSettings {
	numbers := c.numbers()
	number := func(key string) int64 {
		n, err := strconv.ParseInt(config[key], 10, 64)
		if err != nil {
			return numbers[key].fallback
		}
		return min(max(n, numbers[key].low), numbers[key].high)
	}
	duration := func(key string) time.Duration { return time.Duration(number(key)) * time.Millisecond }
	timing := Timing{duration(ops.StreamsSessionTimeout), duration(ops.StreamsHeartbeatInterval), duration(ops.StreamsAssignmentInterval)}
	return streamsSettings{
		timing:                timing.consistent(),
		initialDelay:          duration(ops.StreamsInitialRebalanceDelay),
		taskOffsetInterval:    duration(ops.StreamsTaskOffsetInterval),
		standbyReplicas:       int(number(ops.StreamsStandbyReplicas)),
		acceptableRecoveryLag: number(ops.StreamsAcceptableRecoveryLag),
		tags:                  ops.ParseTagKeys(config[ops.StreamsRackAwareTags]),
	}
}

// configure applies the group's config, and schedules a new target if the number of standby replicas or the tags have changed.
func (s *streamsGroup) configure(config map[string]string) {
	before := s.settings
	s.settings = s.group.term.config.Streams.settings(config)
	s.group.timing = s.settings.timing
	// The initial rebalance delay is running, and its length may have changed.
	if s.delayed {
		s.group.scheduleCheck(s.delayEnd())
	}
	if before.standbyReplicas != s.settings.standbyReplicas || !slices.Equal(before.tags, s.settings.tags) {
		s.retarget()
	}
}

// Check validates the streams.* keys of a group's config. The error message is meant for the administrator.
func (c *StreamsConfig) Check(config map[string]string) error {
	numbers := c.numbers()
	values := c.Defaults()
	for _, key := range slices.Sorted(maps.Keys(config)) {
		bounds, isNumber := numbers[key]
		if _, isChoice := StreamsChoices()[key]; !isNumber && !isChoice {
			known := slices.AppendSeq(slices.Collect(maps.Keys(numbers)), maps.Keys(StreamsChoices()))
			slices.Sort(known)
			return fmt.Errorf("unknown group config %.100q; the keys of streams groups are %s", key, strings.Join(known, ", "))
		}
		if err := ops.CheckGroupConfig(key, config[key]); err != nil {
			return err
		}
		values[key], _ = strconv.ParseInt(config[key], 10, 64) // checked above for a numeric key
		if isNumber && (values[key] < bounds.low || values[key] > bounds.high) {
			return fmt.Errorf("%s: %.100q must be %d to %d", key, config[key], bounds.low, bounds.high)
		}
	}
	if values[ops.StreamsHeartbeatInterval] >= values[ops.StreamsSessionTimeout] {
		return fmt.Errorf("%s must be less than %s", ops.StreamsHeartbeatInterval, ops.StreamsSessionTimeout)
	}
	return nil
}
