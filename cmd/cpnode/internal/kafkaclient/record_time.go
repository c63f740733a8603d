package kafkaclient

import (
	"fmt"
	"math"
	"time"
)

// TimestampUnits are those in which the lines of JSON may count.
var TimestampUnits = map[string]time.Duration{"s": time.Second, "ms": time.Millisecond, "us": time.Microsecond, "ns": time.Nanosecond}

// As milliseconds, the first range is in the first months of 1970, and the second begins in the year 5138.
const (
	minSeconds, maxSeconds = 1e8, 1e10
	minMicroseconds        = 1e14
)

// timeOf converts a line's timestamp. Without a unit it rejects one that looks like seconds, since retention would
// delete the record at once. A copied record really has its timestamp, so that is kept, with a warning.
func (in *Input) timeOf(timestamp int64, copied bool) (time.Time, error) {
	switch unit := in.TimestampUnit; {
	case unit == time.Second && timestamp > math.MaxInt64/int64(time.Second):
		return time.Time{}, fmt.Errorf("timestamp: %d is too large for --timestamp-unit s", timestamp)
	case unit == time.Second:
		return time.Unix(timestamp, 0), nil
	case unit == time.Millisecond:
		return time.UnixMilli(timestamp), nil
	case unit != 0:
		return time.UnixMilli(timestamp / int64(time.Millisecond/unit)), nil
	}
	t := time.UnixMilli(timestamp)
	inSeconds := timestamp >= minSeconds && timestamp < maxSeconds
	switch {
	case inSeconds && !copied:
		return t, fmt.Errorf("timestamp: %d is %s in milliseconds, and retention would delete the record; "+
			"use --timestamp-unit s if it counts seconds, or ms to keep it", timestamp, t.UTC().Format(time.DateOnly))
	case (inSeconds || timestamp >= minMicroseconds) && !in.warnedOfTime:
		in.warnedOfTime = true
		in.Warn(fmt.Sprintf("the timestamp %d is in the year %d, and retention counts from then; "+
			"use --timestamp-unit if it is not in milliseconds", timestamp, t.UTC().Year()))
	}
	return t, nil
}
