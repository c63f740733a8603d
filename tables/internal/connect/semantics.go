package connect

import (
	"encoding/base64"
	"encoding/json/jsontext"
	"slices"
	"time"
	"uuid"

	"github.com/cpnode/cpnode/internal/kafka/datum"
)

// conversion converts a non-null value of a field.
type conversion func(a *datum.Arena, field string, v *datum.Value) datum.Value

// rule converts a scalar from any of the kinds in from to the kind to.
type rule struct {
	from    []datum.Kind
	to      datum.Kind
	convert conversion
}

var (
	fromInteger = []datum.Kind{datum.Int, datum.Long} // JSON Schema has only longs, and a column may have been promoted
	fromText    = []datum.Kind{datum.String}
	fromBytes   = []datum.Kind{datum.Binary}
)

// rules holds the rules for scalars other than decimals, by semantic. Tables store these names, so no name may change its meaning.
//
// Some of Debezium's types need no rule. Year, MicroDuration and NanoDuration stay numbers, which can be summed. Uuid, ZonedTime and
// Interval are already text. Times of day become text, because Spark cannot read Iceberg's time type.
var rules = map[string]rule{
	"org.apache.kafka.connect.data.Date":      {fromInteger, datum.Date, date},
	"org.apache.kafka.connect.data.Time":      {fromInteger, datum.String, timeOfDay(time.Millisecond)},
	"org.apache.kafka.connect.data.Timestamp": {fromInteger, datum.TimestampTZ, timestamp(time.Millisecond)},

	"io.debezium.time.Date":           {fromInteger, datum.Date, date},
	"io.debezium.time.Time":           {fromInteger, datum.String, timeOfDay(time.Millisecond)},
	"io.debezium.time.MicroTime":      {fromInteger, datum.String, timeOfDay(time.Microsecond)},
	"io.debezium.time.NanoTime":       {fromInteger, datum.String, timeOfDay(time.Nanosecond)},
	"io.debezium.time.Timestamp":      {fromInteger, datum.Timestamp, timestamp(time.Millisecond)},
	"io.debezium.time.MicroTimestamp": {fromInteger, datum.Timestamp, timestamp(time.Microsecond)},
	"io.debezium.time.NanoTimestamp":  {fromInteger, datum.Timestamp, debeziumNanos},
	"io.debezium.time.ZonedTimestamp": {fromText, datum.TimestampTZ, isoTimestamp},
	"io.debezium.time.IsoDate":        {fromText, datum.Date, isoDate},
	"io.debezium.time.IsoTime":        {fromText, datum.String, isoTime},
	"io.debezium.time.IsoTimestamp":   {fromText, datum.Timestamp, isoTimestamp},
	"io.debezium.data.Json":           {fromText, datum.JSON, jsonText},

	datum.AvroPrefix + "time-millis":           {fromInteger, datum.String, timeOfDay(time.Millisecond)},
	datum.AvroPrefix + "time-micros":           {fromInteger, datum.String, timeOfDay(time.Microsecond)},
	datum.AvroPrefix + "timestamp-nanos":       {fromInteger, datum.TimestampTZ, nanos},
	datum.AvroPrefix + "local-timestamp-nanos": {fromInteger, datum.Timestamp, nanos},
	datum.AvroPrefix + "duration":              {fromBytes, datum.String, avroDuration},
	datum.AvroPrefix + "uuid":                  {fromBytes, datum.String, uuidText},

	datum.Base64: {fromText, datum.Binary, base64Bytes},
}

// tableType returns the table type for t's semantic, or nil if there is none. tableType does not check whether t's kind is convertible.
func (r Rules) tableType(t *datum.Type) *datum.Type {
	typed := &datum.Type{Name: t.Name, Semantic: t.Semantic}
	scalar, hasRule := rules[t.Semantic]
	switch {
	// Base64 text with a declared precision and scale holds the unscaled bytes of a decimal.
	case t.Semantic == datum.Base64 && t.Declared != nil:
		r.setDecimal(typed, t)
	case hasRule:
		typed.Kind = scalar.to
	case t.Semantic == datum.ProtobufTimeOfDay:
		typed.Kind = datum.String
	case t.Semantic == datum.ConnectDecimal, t.Semantic == datum.VariableScaleDecimal:
		r.setDecimal(typed, t)
	default:
		return nil
	}
	return typed
}

// conversionFrom is like conversionOf, but also converts a decimal that a reader returns as JSON text. Such a conversion needs
// from.Declared, which a table does not store.
func conversionFrom(from, to *datum.Type) conversion {
	if from.Kind == datum.JSON && to.Semantic == datum.ConnectDecimal {
		return decimalOfJSON(from.Declared, to)
	}
	return conversionOf(from, to)
}

// conversionOf returns the conversion between two types, or nil if there is none. Unlike conversionFrom, conversionOf only uses the parts
// of the types that a table stores.
func conversionOf(from, to *datum.Type) conversion {
	r, hasRule := rules[to.Semantic]
	switch {
	case hasRule && to.Kind == r.to && slices.Contains(r.from, from.Kind):
		return r.convert
	case to.Kind == datum.String && to.Semantic == datum.ProtobufTimeOfDay:
		return timeOfStruct(from)
	case to.Kind == datum.Decimal:
		return decimalConversion(from, to)
	}
	return nil
}

// fieldIndex returns the position of a struct's field with this name and any of the kinds, or -1.
func fieldIndex(t *datum.Type, name string, kinds ...datum.Kind) int {
	return slices.IndexFunc(t.Fields, func(f datum.Field) bool { return f.Name == name && slices.Contains(kinds, f.Type.Kind) })
}

// Placeholder is what Debezium sends for a large PostgreSQL value (TOAST) that an update did not change.
const Placeholder = "__debezium_unavailable_value"

// jsonText validates a string that Debezium marks as JSON. Debezium's placeholder for an unchanged TOAST value is not valid JSON, and so
// becomes a JSON string.
func jsonText(a *datum.Arena, field string, v *datum.Value) datum.Value {
	if string(v.Bytes) == Placeholder {
		return datum.Bytes([]byte(`"` + Placeholder + `"`))
	}
	if !jsontext.Value(v.Bytes).IsValid(jsontext.AllowDuplicateNames(true)) {
		return a.Lose(field, "is not JSON")
	}
	return *v
}

func base64Bytes(a *datum.Arena, field string, v *datum.Value) datum.Value {
	decoded, err := base64.StdEncoding.AppendDecode([]byte{}, v.Bytes)
	if err != nil {
		return a.Lose(field, "is not in base64")
	}
	return datum.Bytes(decoded)
}

func uuidText(a *datum.Arena, field string, v *datum.Value) datum.Value {
	b := v.Bytes
	if len(b) != 16 {
		return a.Lose(field, "does not have the 16 bytes of a UUID")
	}
	return datum.Bytes([]byte(uuid.UUID(b).String()))
}
