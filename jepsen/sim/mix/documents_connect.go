package mix

import (
	"encoding/binary"
	"time"
)

type object = map[string]any

const day = 24 * time.Hour

// typedFields have the logical types of Kafka Connect and Debezium, each with its value in a record and in a table.
var typedFields = []struct {
	schema           object
	payload, inTable func(*document) any
}{
	{
		object{"field": "price", "type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": object{"scale": "2"}},
		func(d *document) any { return binary.BigEndian.AppendUint32(nil, uint32(d.amount*100)) },
		func(d *document) any { return d.amount },
	},
	{
		object{"field": "day", "type": "int32", "name": "io.debezium.time.Date"},
		func(d *document) any { return d.time.UnixMilli() / day.Milliseconds() },
		func(d *document) any { return d.time.UnixMilli() / day.Milliseconds() },
	},
	{
		object{"field": "placed", "type": "int64", "name": "org.apache.kafka.connect.data.Timestamp"},
		func(d *document) any { return d.time.UnixMilli() },
		func(d *document) any { return d.time.UnixMicro() },
	},
	{
		object{"field": "zoned", "type": "string", "name": "io.debezium.time.ZonedTimestamp"},
		func(d *document) any { return d.time.In(time.FixedZone("", 3600)).Format(time.RFC3339Nano) },
		func(d *document) any { return d.time.UnixMicro() },
	},
	{
		object{"field": "hour", "type": "int64", "name": "io.debezium.time.MicroTime"},
		func(d *document) any { return d.time.UnixMicro() % day.Microseconds() },
		func(d *document) any { return d.time.Format("15:04:05.999999") },
	},
}

func connectField(name, kind string) object { return object{"field": name, "type": kind} }

func connectStruct(name string, fields ...object) object {
	return object{"field": name, "name": name, "type": "struct", "fields": fields}
}

func connectSchema(name string, d *document) object {
	fields := []object{
		connectField("person", "string"), connectField("note", "string"), connectField("amount", []string{"int32", "int64", "double"}[d.shape]),
		{"field": "tags", "type": "array", "items": object{"type": "string"}},
		{"field": "place", "type": "map", "keys": object{"type": "string"}, "values": object{"type": "string"}},
	}
	if d.shape > 0 {
		fields = append(fields, connectField("paid", "boolean"))
	}
	for _, f := range typedFields {
		fields = append(fields, f.schema)
	}
	return connectStruct(name, fields...)
}

func connectPayload(d *document) object {
	payload := d.fields()
	for _, f := range typedFields {
		payload[f.schema["field"].(string)] = f.payload(d)
	}
	if d.omitsNote {
		payload["note"] = placeholder
	}
	return payload
}

func connectColumns(d *document) object {
	columns := object{}
	for _, f := range typedFields {
		columns[f.schema["field"].(string)] = f.inTable(d)
	}
	return columns
}

// envelope has its members in the order of Kafka's JsonConverter.
type envelope struct {
	Schema  object `json:"schema"`
	Payload object `json:"payload"`
}

func connectRecord(d *document) envelope {
	return envelope{connectSchema("Order", d), connectPayload(d)}
}

func debeziumRecord(d *document) envelope {
	schema := connectStruct("Envelope", connectSchema("before", d), connectSchema("after", d),
		connectStruct("source", connectField("table", "string")), connectField("op", "string"))
	payload := object{"before": nil, "after": connectPayload(d), "source": object{"table": "orders"}, "op": "u"}
	if d.isDeletion {
		payload["before"], payload["after"] = payload["after"], payload["before"]
		payload["op"] = "d"
	}
	return envelope{schema, payload}
}
