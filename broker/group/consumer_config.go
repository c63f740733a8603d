package group

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/ops"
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

// Keys maps each group config key to the field that the key sets.
func (t *Timing) Keys() map[string]*time.Duration {
	return map[string]*time.Duration{
		ops.GroupSessionTimeout:     &t.SessionTimeout,
		ops.GroupHeartbeatInterval:  &t.HeartbeatInterval,
		ops.GroupAssignmentInterval: &t.AssignmentInterval,
	}
}

// ConsumerConfig configures groups that use the consumer protocol (KIP-848). The zero value means DefaultConsumerConfig.
type ConsumerConfig struct {
	// Default applies to a group without overrides. Min and Max bound the overrides.
	Default, Min, Max Timing
	// MaxMembers is the maximum number of members in a group.
	MaxMembers int
}

// DefaultConsumerConfig returns Kafka's defaults, plus a limit for MaxMembers.
func DefaultConsumerConfig() ConsumerConfig {
	return ConsumerConfig{
		Default:    Timing{45 * time.Second, 5 * time.Second, time.Second},
		Min:        Timing{45 * time.Second, 5 * time.Second, 0},
		Max:        Timing{60 * time.Second, 15 * time.Second, 15 * time.Second},
		MaxMembers: 10_000,
	}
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

// timing returns the timing of a group with the given config. Values are clamped, because the config may have been set under different
// bounds.
func (c *ConsumerConfig) timing(config map[string]string) Timing {
	if len(config) == 0 {
		return c.Default
	}
	t := c.Default
	for key, to := range t.Keys() {
		if ms, err := strconv.ParseInt(config[key], 10, 32); err == nil {
			*to = min(max(millis(int32(ms)), *c.Min.Keys()[key]), *c.Max.Keys()[key])
		}
	}
	return t.consistent()
}

// consistent returns the timing, with the heartbeat interval reduced to a third of the session timeout if the interval is not shorter than
// the timeout. A member can then send several heartbeats within its session.
func (t *Timing) consistent() Timing {
	if t.HeartbeatInterval >= t.SessionTimeout {
		t.HeartbeatInterval = max(t.SessionTimeout/3, time.Millisecond)
	}
	return *t
}

// Check validates a group's config. The error message is meant for the administrator.
func (c *ConsumerConfig) Check(config map[string]string) error {
	t := c.Default
	for _, key := range slices.Sorted(maps.Keys(config)) {
		to := t.Keys()[key]
		if to == nil {
			return fmt.Errorf("unknown group config %.100q; the keys are %v, share.* for share groups, and streams.* for streams groups",
				key, slices.Sorted(maps.Keys(t.Keys())))
		}
		low := c.Min.Keys()[key].Milliseconds()
		high := c.Max.Keys()[key].Milliseconds()
		ms, err := strconv.ParseInt(config[key], 10, 32)
		if err != nil || ms < low || ms > high {
			return fmt.Errorf("%s: %.100q must be %d to %d (group.consumer.min.%s and group.consumer.max.%[5]s)",
				key, config[key], low, high, key[len("consumer."):])
		}
		*to = millis(int32(ms))
	}
	if t.HeartbeatInterval >= t.SessionTimeout {
		return fmt.Errorf("%s must be less than %s", ops.GroupHeartbeatInterval, ops.GroupSessionTimeout)
	}
	return nil
}
