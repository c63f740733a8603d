package group

import (
	"cmp"
	"time"

	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
)

// Timing holds the timeouts and intervals that a consumer-protocol group can override in its group config.
type Timing struct {
	// SessionTimeout is how long a member may go without a heartbeat before being removed.
	SessionTimeout time.Duration
	// HeartbeatInterval is the heartbeat interval of a member that has its whole assignment.
	HeartbeatInterval time.Duration
	// AssignmentInterval is the minimum time between two target assignments.
	AssignmentInterval time.Duration
}

// timingOf returns the timing of a group with the given config. A heartbeat interval that is not shorter than the session timeout is
// reduced to a third of the timeout, so that a member can send several heartbeats within its session.
func timingOf(keys groupconfig.Timing, ranges groupconfig.Ranges, config map[string]string) Timing {
	t := Timing{
		SessionTimeout:     ranges.Duration(keys.SessionTimeout, config),
		HeartbeatInterval:  ranges.Duration(keys.HeartbeatInterval, config),
		AssignmentInterval: ranges.Duration(keys.AssignmentInterval, config),
	}
	if t.HeartbeatInterval >= t.SessionTimeout {
		t.HeartbeatInterval = max(t.SessionTimeout/3, time.Millisecond)
	}
	return t
}

// builtInDurations returns the default and the bounds that the table gives a key in milliseconds.
func builtInDurations(key *groupconfig.Key) (defaultValue, low, high time.Duration) {
	r := key.Range
	return time.Duration(r.Default) * time.Millisecond, time.Duration(r.Min) * time.Millisecond, time.Duration(r.Max) * time.Millisecond
}

// builtInCounts is builtInDurations for any other number.
func builtInCounts(key *groupconfig.Key) (defaultValue, low, high int) {
	return int(key.Range.Default), int(key.Range.Min), int(key.Range.Max)
}

func durationRange(defaultValue, low, high time.Duration) groupconfig.Range {
	return groupconfig.Range{Default: defaultValue.Milliseconds(), Min: low.Milliseconds(), Max: high.Milliseconds()}
}

func countRange(defaultValue, low, high int) groupconfig.Range {
	return groupconfig.Range{Default: int64(defaultValue), Min: int64(low), Max: int64(high)}
}

// ConsumerConfig configures groups that use the consumer protocol (KIP-848). The zero value means DefaultConsumerConfig.
type ConsumerConfig struct {
	// Default applies to a group without overrides. Min and Max bound the overrides.
	Default, Min, Max Timing
	// MaxMembers is the maximum number of members in a group.
	MaxMembers int
}

// DefaultConsumerConfig returns Kafka's defaults, plus a limit for MaxMembers.
func DefaultConsumerConfig() ConsumerConfig { return defaultMembers(groupconfig.ConsumerTiming) }

func defaultMembers(keys groupconfig.Timing) ConsumerConfig {
	c := ConsumerConfig{MaxMembers: 10_000}
	c.Default.SessionTimeout, c.Min.SessionTimeout, c.Max.SessionTimeout = builtInDurations(keys.SessionTimeout)
	c.Default.HeartbeatInterval, c.Min.HeartbeatInterval, c.Max.HeartbeatInterval = builtInDurations(keys.HeartbeatInterval)
	c.Default.AssignmentInterval, c.Min.AssignmentInterval, c.Max.AssignmentInterval = builtInDurations(keys.AssignmentInterval)
	return c
}

// Validate returns an error for the first invalid field.
func (c *ConsumerConfig) Validate() error {
	if *c == (ConsumerConfig{}) {
		return nil
	}
	return cmp.Or(
		configerr.AtLeast("Default.HeartbeatInterval", c.Default.HeartbeatInterval, time.Millisecond),
		configerr.AtLeast("Default.SessionTimeout", c.Default.SessionTimeout, c.Default.HeartbeatInterval+time.Millisecond),
		configerr.AtLeast("Default.AssignmentInterval", c.Default.AssignmentInterval, 0),
		configerr.AtLeast("Min.HeartbeatInterval", c.Min.HeartbeatInterval, time.Millisecond),
		configerr.AtLeast("Min.SessionTimeout", c.Min.SessionTimeout, time.Millisecond),
		configerr.AtLeast("Max.SessionTimeout", c.Max.SessionTimeout, c.Min.SessionTimeout),
		configerr.AtLeast("Max.HeartbeatInterval", c.Max.HeartbeatInterval, c.Min.HeartbeatInterval),
		configerr.AtLeast("Max.AssignmentInterval", c.Max.AssignmentInterval, c.Min.AssignmentInterval),
		configerr.AtLeast("MaxMembers", c.MaxMembers, 1),
	)
}

// Ranges returns the defaults and bounds that c gives to group configs.
func (c *ConsumerConfig) Ranges() groupconfig.Ranges { return c.rangesOf(groupconfig.ConsumerTiming) }

func (c *ConsumerConfig) rangesOf(keys groupconfig.Timing) groupconfig.Ranges {
	return groupconfig.Ranges{
		keys.SessionTimeout:     durationRange(c.Default.SessionTimeout, c.Min.SessionTimeout, c.Max.SessionTimeout),
		keys.HeartbeatInterval:  durationRange(c.Default.HeartbeatInterval, c.Min.HeartbeatInterval, c.Max.HeartbeatInterval),
		keys.AssignmentInterval: durationRange(c.Default.AssignmentInterval, c.Min.AssignmentInterval, c.Max.AssignmentInterval),
	}
}

// timing returns the timing of a group with the given config.
func (c *ConsumerConfig) timing(config map[string]string) Timing {
	if len(config) == 0 {
		return c.Default
	}
	return timingOf(groupconfig.ConsumerTiming, c.Ranges(), config)
}
