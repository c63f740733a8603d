package groupconfig

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
)

// Range is the default of a number, and the inclusive bounds of what a group may set. Durations are in milliseconds.
type Range struct{ Default, Min, Max int64 }

// Ranges has the ranges that a broker's configuration sets. Any other key has its built-in Range.
type Ranges map[*Key]Range

// Of returns the range of a number.
func (r Ranges) Of(key *Key) Range {
	if own, isSet := r[key]; isSet {
		return own
	}
	return key.Range
}

// Number returns the effective value of a key in a config. The value is clamped, because it may have been set under different bounds.
func (r Ranges) Number(key *Key, config map[string]string) int64 {
	within := r.Of(key)
	n, err := strconv.ParseInt(config[key.Name], 10, 64)
	if err != nil {
		return within.Default
	}
	return min(max(n, within.Min), within.Max)
}

// Duration is Number for a key in milliseconds.
func (r Ranges) Duration(key *Key, config map[string]string) time.Duration {
	return time.Duration(r.Number(key, config)) * time.Millisecond
}

// Check returns why a broker with these ranges rejects the whole config of a group, or nil.
func (r Ranges) Check(config map[string]string) error {
	if err := Validate(config, nil); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(config)) {
		if err := r.checkBounds(Find(name), config[name]); err != nil {
			return err
		}
	}
	for _, t := range []Timing{ConsumerTiming, ShareTiming, StreamsTiming} {
		if r.Number(t.HeartbeatInterval, config) >= r.Number(t.SessionTimeout, config) {
			return fmt.Errorf("%s must be less than %s", t.HeartbeatInterval.Name, t.SessionTimeout.Name)
		}
	}
	return nil
}

// checkBounds takes a well-formed value.
func (r Ranges) checkBounds(key *Key, value string) error {
	within := r.Of(key)
	n, _ := strconv.ParseInt(value, 10, 64)
	if !key.IsNumber() || (n >= within.Min && n <= within.Max) {
		return nil
	}
	var settings string
	if key.BrokerBounds {
		settings = fmt.Sprintf(" (%s and %s)", key.BrokerKey("min."), key.BrokerKey("max."))
	}
	return fmt.Errorf("%s: %q must be %d to %d%s", key.Name, value, within.Min, within.Max, settings)
}
