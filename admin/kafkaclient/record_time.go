package kafkaclient

import (
	"cmp"
	"fmt"
	"math"
	"time"
)

// TimestampUnits are those in which the lines of JSON may count.
var TimestampUnits = map[string]time.Duration{"s": time.Second, "ms": time.Millisecond, "us": time.Microsecond, "ns": time.Nanosecond}

// As milliseconds, this range is in the first months of 1970.
const minSeconds, maxSeconds = 1e8, 1e10

// timeOf converts a line's timestamp. Without a unit it rejects one that looks like seconds, if retention may
// delete the record at once. Otherwise it is kept with a warning, as is that of a copied record, which really has it.
func (in *Input) timeOf(timestamp int64, copied bool) (time.Time, error) {
	unit := cmp.Or(in.TimestampUnit, time.Millisecond)
	if timestamp > math.MaxInt64/int64(unit) { // the client library counts nanoseconds, and would write another time
		return time.Time{}, fmt.Errorf("timestamp: %d is too large, since it is after the year 2262; "+
			"use --timestamp-unit with the unit that it counts, such as us or ns", timestamp)
	}
	t := time.Unix(0, timestamp*int64(unit)).Truncate(time.Millisecond)
	inSeconds := in.TimestampUnit == 0 && timestamp >= minSeconds && timestamp < maxSeconds
	switch {
	case inSeconds && !copied && in.config.expiry(time.Since(t)) != "":
		return t, fmt.Errorf("timestamp: %d is %s in milliseconds, and retention may delete the record immediately; "+
			"use --timestamp-unit s if it counts seconds, or ms to keep it", timestamp, t.UTC().Format(time.DateOnly))
	case inSeconds && !in.warnedOfTime:
		in.warnedOfTime = true
		in.Warn(fmt.Sprintf("the timestamp %d is in the year %d, and retention counts from then; "+
			"use --timestamp-unit if it is not in milliseconds", timestamp, t.UTC().Year()))
	}
	return t, nil
}
