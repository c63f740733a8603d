package group

import (
	"cmp"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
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
	c := StreamsConfig{ConsumerConfig: defaultMembers(groupconfig.StreamsTiming)}
	c.StandbyReplicas, _, c.MaxStandbyReplicas = builtInCounts(groupconfig.StreamsStandbyReplicas)
	c.InitialRebalanceDelay, _, _ = builtInDurations(groupconfig.StreamsInitialRebalanceDelay)
	return c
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

// Ranges returns the defaults and bounds that c gives to group configs.
func (c *StreamsConfig) Ranges() groupconfig.Ranges {
	ranges := c.rangesOf(groupconfig.StreamsTiming)
	_, shortest, longest := builtInDurations(groupconfig.StreamsInitialRebalanceDelay)
	ranges[groupconfig.StreamsInitialRebalanceDelay] = durationRange(c.InitialRebalanceDelay, shortest, longest)
	ranges[groupconfig.StreamsStandbyReplicas] = countRange(c.StandbyReplicas, 0, c.MaxStandbyReplicas)
	return ranges
}

// streamsSettings holds the effective settings of one streams group.
type streamsSettings struct {
	timing                           Timing
	initialDelay, taskOffsetInterval time.Duration
	standbyReplicas                  int
	acceptableRecoveryLag            int64
	tags                             []string // the keys of the client tags that determine a member's zone
}

// settings returns the settings of a group with the given config.
func (c *StreamsConfig) settings(config map[string]string) streamsSettings {
	ranges := c.Ranges()
	return streamsSettings{
		timing:                timingOf(groupconfig.StreamsTiming, ranges, config),
		initialDelay:          ranges.Duration(groupconfig.StreamsInitialRebalanceDelay, config),
		taskOffsetInterval:    ranges.Duration(groupconfig.StreamsTaskOffsetInterval, config),
		standbyReplicas:       int(ranges.Number(groupconfig.StreamsStandbyReplicas, config)),
		acceptableRecoveryLag: ranges.Number(groupconfig.StreamsAcceptableRecoveryLag, config),
		tags:                  groupconfig.ParseTagKeys(groupconfig.StreamsRackAwareTags.Text(config)),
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
