package group

import (
	"cmp"
	"time"

	"github.com/cpnode/cpnode/internal/base/configerr"
	"github.com/cpnode/cpnode/internal/kafka/groupconfig"
)

// ShareSettings control how the records of a share group are delivered.
type ShareSettings struct {
	// LockDuration is how long a member may hold an acquired record before the record is delivered again.
	LockDuration time.Duration
	// DeliveryLimit is the maximum number of deliveries of a record. MaxLocks limits the acquired records per partition.
	DeliveryLimit, MaxLocks int
	// AutoOffsetReset is where a partition without a start offset begins.
	AutoOffsetReset groupconfig.OffsetReset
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

// ShareConfig configures share groups (KIP-932). The zero value means DefaultShareConfig.
type ShareConfig struct {
	// Default applies to a group without overrides. Min and Max bound the overrides.
	Default, Min, Max ShareLimits
	// MaxMembers is the maximum number of members in a group.
	MaxMembers int
}

// DefaultShareConfig returns Kafka's defaults.
func DefaultShareConfig() ShareConfig {
	members := defaultMembers(groupconfig.ShareTiming)
	c := ShareConfig{MaxMembers: 200}
	c.Default.Timing, c.Min.Timing, c.Max.Timing = members.Default, members.Min, members.Max
	c.Default.LockDuration, c.Min.LockDuration, c.Max.LockDuration = builtInDurations(groupconfig.ShareLockDuration)
	c.Default.DeliveryLimit, c.Min.DeliveryLimit, c.Max.DeliveryLimit = builtInCounts(groupconfig.ShareDeliveryLimit)
	c.Default.MaxLocks, c.Min.MaxLocks, c.Max.MaxLocks = builtInCounts(groupconfig.ShareMaxLocks)
	return c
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

// Ranges returns the defaults and bounds that c gives to group configs.
func (c *ShareConfig) Ranges() groupconfig.Ranges {
	ranges := c.members().rangesOf(groupconfig.ShareTiming)
	ranges[groupconfig.ShareLockDuration] = durationRange(c.Default.LockDuration, c.Min.LockDuration, c.Max.LockDuration)
	ranges[groupconfig.ShareDeliveryLimit] = countRange(c.Default.DeliveryLimit, c.Min.DeliveryLimit, c.Max.DeliveryLimit)
	ranges[groupconfig.ShareMaxLocks] = countRange(c.Default.MaxLocks, c.Min.MaxLocks, c.Max.MaxLocks)
	return ranges
}

// limits returns the numeric settings of a group with the given config.
func (c *ShareConfig) limits(config map[string]string) ShareLimits {
	if len(config) == 0 {
		return c.Default
	}
	ranges := c.Ranges()
	return ShareLimits{
		Timing:        timingOf(groupconfig.ShareTiming, ranges, config),
		LockDuration:  ranges.Duration(groupconfig.ShareLockDuration, config),
		DeliveryLimit: int(ranges.Number(groupconfig.ShareDeliveryLimit, config)),
		MaxLocks:      int(ranges.Number(groupconfig.ShareMaxLocks, config)),
	}
}

// Settings returns the delivery settings of a group with the given config.
func (c *ShareConfig) Settings(config map[string]string) ShareSettings {
	limits := c.limits(config)
	reset, _ := groupconfig.ParseOffsetReset(groupconfig.ShareAutoOffsetReset.Text(config)) // a stored value is valid
	return ShareSettings{
		LockDuration: limits.LockDuration, DeliveryLimit: limits.DeliveryLimit, MaxLocks: limits.MaxLocks, AutoOffsetReset: reset,
		ReadCommitted: groupconfig.ShareIsolationLevel.Text(config) == "read_committed", Renew: groupconfig.ShareRenew.IsTrue(config),
	}
}
