package group

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/ops"
)

// ShareSettings control how the records of a share group are delivered.
type ShareSettings struct {
	// LockDuration is how long a member may hold an acquired record before the record is delivered again.
	LockDuration time.Duration
	// DeliveryLimit is the maximum number of deliveries of a record. MaxLocks limits the acquired records per partition.
	DeliveryLimit, MaxLocks int
	// AutoOffsetReset is where a partition without a start offset begins.
	AutoOffsetReset ops.OffsetReset
	// ReadCommitted withholds open and aborted transactions. Renew allows members to renew their locks.
	ReadCommitted, Renew bool
}

// ShareLimits holds the numeric settings that a share group can override in its group config.
type ShareLimits struct {
	Timing
	// LockDuration, DeliveryLimit and MaxLocks are described in ShareSettings.
	LockDuration            time.Duration
	DeliveryLimit, MaxLocks int
}

// Keys returns the values by group config key. Durations are in milliseconds.
func (l ShareLimits) Keys() map[string]int64 {
	return map[string]int64{
		ops.ShareSessionTimeout:     l.SessionTimeout.Milliseconds(),
		ops.ShareHeartbeatInterval:  l.HeartbeatInterval.Milliseconds(),
		ops.ShareAssignmentInterval: l.AssignmentInterval.Milliseconds(),
		ops.ShareLockDuration:       l.LockDuration.Milliseconds(),
		ops.ShareDeliveryLimit:      int64(l.DeliveryLimit),
		ops.ShareMaxLocks:           int64(l.MaxLocks),
	}
}

// ShareConfig configures share groups (KIP-932). The zero value means DefaultShareConfig.
type ShareConfig struct {
	// Default applies to a group without overrides. Min and Max bound the overrides.
	Default, Min, Max ShareLimits
	// MaxMembers is the maximum number of members in a group.
	MaxMembers int
}

// DefaultShareConfig returns Kafka's defaults.
func DefaultShareConfig() ShareConfig {
	timing := DefaultConsumerConfig()
	return ShareConfig{
		Default:    ShareLimits{timing.Default, 30 * time.Second, 5, 2000},
		Min:        ShareLimits{timing.Min, 15 * time.Second, 2, 100},
		Max:        ShareLimits{timing.Max, 60 * time.Second, 10, 4000},
		MaxMembers: 200,
	}
}

// members returns the settings that share groups have in common with consumer groups.
func (c *ShareConfig) members() *ConsumerConfig {
	return &ConsumerConfig{c.Default.Timing, c.Min.Timing, c.Max.Timing, c.MaxMembers}
}

// The highest limits that a node may set, as in Kafka.
const maxDeliveryLimit, maxLocks = 25, 10_000

// Validate returns an error for the first invalid field.
func (c *ShareConfig) Validate() error {
	if *c == (ShareConfig{}) {
		return nil
	}
	return cmp.Or(
		c.members().Validate(),
		c.Default.validate("Default", &ShareLimits{}),
		c.Min.validate("Min", &ShareLimits{}),
		c.Max.validate("Max", &c.Min),
	)
}

// validate checks the lock duration, the delivery limit and the lock limit. least holds their lower bounds, and name prefixes the field
// name in an error.
func (l *ShareLimits) validate(name configerr.Name, least *ShareLimits) error {
	switch {
	case l.DeliveryLimit > maxDeliveryLimit:
		return configerr.Errorf(name+".DeliveryLimit", "%d must be at most %d", l.DeliveryLimit, maxDeliveryLimit)
	case l.MaxLocks > maxLocks:
		return configerr.Errorf(name+".MaxLocks", "%d must be at most %d", l.MaxLocks, maxLocks)
	}
	return cmp.Or(
		configerr.AtLeast(name+".LockDuration", l.LockDuration, max(least.LockDuration, time.Millisecond)),
		configerr.AtLeast(name+".DeliveryLimit", l.DeliveryLimit, max(least.DeliveryLimit, 1)),
		configerr.AtLeast(name+".MaxLocks", l.MaxLocks, max(least.MaxLocks, 1)),
	)
}

// limits returns the numeric settings of a group with the given config. Values are clamped, because the config may have been set under
// different bounds.
func (c *ShareConfig) limits(config map[string]string) ShareLimits {
	if len(config) == 0 {
		return c.Default
	}
	values := c.Default.Keys()
	low := c.Min.Keys()
	high := c.Max.Keys()
	for key := range values {
		if n, err := strconv.ParseInt(config[key], 10, 32); err == nil {
			values[key] = min(max(n, low[key]), high[key])
		}
	}
	duration := func(key string) time.Duration { return time.Duration(values[key]) * time.Millisecond }
	timing := Timing{duration(ops.ShareSessionTimeout), duration(ops.ShareHeartbeatInterval), duration(ops.ShareAssignmentInterval)}
	return ShareLimits{
		timing.consistent(), duration(ops.ShareLockDuration), int(values[ops.ShareDeliveryLimit]), int(values[ops.ShareMaxLocks]),
	}
}

// Settings returns the delivery settings of a group with the given config.
func (c *ShareConfig) Settings(config map[string]string) ShareSettings {
	limits := c.limits(config)
	reset, _ := ops.ParseOffsetReset(config[ops.ShareAutoOffsetReset]) // defaults to latest
	return ShareSettings{
		LockDuration: limits.LockDuration, DeliveryLimit: limits.DeliveryLimit, MaxLocks: limits.MaxLocks, AutoOffsetReset: reset,
		ReadCommitted: config[ops.ShareIsolationLevel] == "read_committed", Renew: config[ops.ShareRenew] != "false",
	}
}

// ShareChoices returns the defaults of the non-numeric group config keys. Nodes have no setting for these keys.
func ShareChoices() map[string]string {
	return map[string]string{ops.ShareAutoOffsetReset: "latest", ops.ShareIsolationLevel: "read_uncommitted", ops.ShareRenew: "true"}
}

// Check validates the share.* keys of a group's config. The error message is meant for the administrator.
func (c *ShareConfig) Check(config map[string]string) error {
	values := c.Default.Keys()
	low := c.Min.Keys()
	high := c.Max.Keys()
	for _, key := range slices.Sorted(maps.Keys(config)) {
		_, isNumber := values[key]
		if !isNumber && ShareChoices()[key] == "" {
			known := slices.AppendSeq(slices.Collect(maps.Keys(values)), maps.Keys(ShareChoices()))
			return fmt.Errorf("unknown group config %.100q; the keys of share groups are %v", key, slices.Sorted(slices.Values(known)))
		}
		if err := ops.CheckGroupConfig(key, config[key]); err != nil {
			return err
		}
		values[key], _ = strconv.ParseInt(config[key], 10, 32) // checked above for a numeric key
		if isNumber && (values[key] < low[key] || values[key] > high[key]) {
			return fmt.Errorf("%s: %.100q must be %d to %d (group.share.min.%s and group.share.max.%[5]s)",
				key, config[key], low[key], high[key], strings.TrimPrefix(key, "share."))
		}
	}
	if values[ops.ShareHeartbeatInterval] >= values[ops.ShareSessionTimeout] {
		return fmt.Errorf("%s must be less than %s", ops.ShareHeartbeatInterval, ops.ShareSessionTimeout)
	}
	return nil
}
