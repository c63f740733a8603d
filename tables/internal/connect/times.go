package connect

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

func date(a *datum.Arena, field string, v *datum.Value) datum.Value {
	if infinite := InfinityOfDays(v.Int); infinite.Present {
		return DayOf(infinite)
	}
	return a.Date(field, v.Int)
}

func timestamp(unit time.Duration) conversion {
	return func(a *datum.Arena, field string, v *datum.Value) datum.Value {
		if infinite := InfinityOfCount(v.Int, unit); infinite.Present {
			return infinite
		}
		return a.Time(field, v.Int, unit.Microseconds())
	}
}

func nanos(a *datum.Arena, field string, v *datum.Value) datum.Value {
	return instant(a, field, time.Unix(0, v.Int))
}

func debeziumNanos(a *datum.Arena, field string, v *datum.Value) datum.Value {
	if infinite := InfinityOfCount(v.Int, time.Nanosecond); infinite.Present {
		return infinite
	}
	return nanos(a, field, v)
}

// instant converts a time to a timestamp value, rounded down to microseconds.
func instant(a *datum.Arena, field string, t time.Time) datum.Value {
	v := a.Time(field, t.UnixMicro(), 1)
	if t.Nanosecond()%1000 != 0 {
		a.Lose(field, "has digits beyond microseconds, and is rounded down")
	}
	return v
}

func isoTimestamp(a *datum.Arena, field string, v *datum.Value) datum.Value {
	t, err := time.Parse(time.RFC3339Nano, string(v.Bytes))
	if err == nil {
		return instant(a, field, t)
	}
	if infinite := InfinityOfText(string(v.Bytes)); infinite.Present {
		return infinite
	}
	return a.Lose(field, "is not a time of ISO 8601 within the years 1 to 9999")
}

// withoutZone removes the Z that Debezium appends to dates and times that have no zone.
func withoutZone(text []byte) []byte { return bytes.TrimSuffix(text, []byte("Z")) }

func isoDate(a *datum.Arena, field string, v *datum.Value) datum.Value {
	t, err := time.Parse(time.DateOnly, string(withoutZone(v.Bytes)))
	if err == nil {
		return a.Date(field, t.UnixMicro()/datum.MicrosPerDay)
	}
	if infinite := InfinityOfText(string(v.Bytes)); infinite.Present {
		return DayOf(infinite)
	}
	return a.Lose(field, "is not a date of ISO 8601 within the years 1 to 9999")
}

func isoTime(_ *datum.Arena, _ string, v *datum.Value) datum.Value {
	return datum.Bytes(withoutZone(v.Bytes))
}

// timeOfDay returns a conversion from a count of units to the text of a time of day. Any count is accepted, because PostgreSQL has
// 24:00:00, and MySQL has negative times and hundreds of hours.
func timeOfDay(unit time.Duration) conversion {
	perSecond := uint64(time.Second / unit)
	return func(_ *datum.Arena, _ string, v *datum.Value) datum.Value {
		var text []byte
		count := uint64(v.Int)
		if v.Int < 0 {
			text = []byte("-")
			count = -count
		}
		seconds := count / perSecond
		text = fmt.Appendf(text, "%02d:%02d:%02d", seconds/3600, seconds/60%60, seconds%60)
		return datum.Bytes(appendFraction(text, count%perSecond*uint64(unit)))
	}
}

// appendFraction appends the fraction of a second without trailing zeros.
func appendFraction(text []byte, nanoseconds uint64) []byte {
	if nanoseconds == 0 {
		return text
	}
	return bytes.TrimRight(fmt.Appendf(text, ".%09d", nanoseconds), "0")
}

// timeOfStruct returns the conversion for google.type.TimeOfDay to text, or nil if the struct is missing one of the four integer fields.
func timeOfStruct(from *datum.Type) conversion {
	var positions []int
	for _, name := range []string{"hours", "minutes", "seconds", "nanos"} {
		positions = append(positions, fieldIndex(from, name, fromInteger...))
	}
	if slices.Contains(positions, -1) {
		return nil
	}
	return func(a *datum.Arena, field string, v *datum.Value) datum.Value {
		var parts [4]int64
		for i, largest := range [...]int64{24, 59, 60, 999_999_999} {
			parts[i] = v.Items[positions[i]].Int
			if parts[i] < 0 || parts[i] > largest {
				return a.Lose(field, "is not a time of day")
			}
		}
		text := fmt.Appendf(nil, "%02d:%02d:%02d", parts[0], parts[1], parts[2])
		return datum.Bytes(appendFraction(text, uint64(parts[3])))
	}
}

// avroDuration formats months, days and milliseconds as an ISO 8601 duration, which is also the form of Debezium's Interval.
func avroDuration(a *datum.Arena, field string, v *datum.Value) datum.Value {
	if len(v.Bytes) != 12 {
		return a.Lose(field, "does not have the 12 bytes of a duration")
	}
	months := binary.LittleEndian.Uint32(v.Bytes)
	days := binary.LittleEndian.Uint32(v.Bytes[4:])
	millis := uint64(binary.LittleEndian.Uint32(v.Bytes[8:]))
	text := fmt.Appendf(nil, "P%dM%dDT%d", months, days, millis/1000)
	return datum.Bytes(append(appendFraction(text, millis%1000*uint64(time.Millisecond)), 'S'))
}
