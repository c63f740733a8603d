"""Rewrites records of Kafka's JsonConverter in the forms of Confluent's converters for Protobuf and JSON Schema.

This model of them is for runs without CONFLUENT_PLUGINS. It has the types that Debezium writes for PostgreSQL.
"""
import json
from datetime import timedelta
from typing import Any

from confluent_kafka.schema_registry import Schema
from google.protobuf.json_format import ParseDict

from formats import Json, compile_row
from topics import EPOCH, Topic

CONNECT = "org.apache.kafka.connect.data."
MESSAGES = {CONNECT + "Decimal": "confluent.type.Decimal", CONNECT + "Date": "google.type.Date",
            CONNECT + "Time": "google.type.TimeOfDay", CONNECT + "Timestamp": "google.protobuf.Timestamp"}
IMPORTS = ["confluent/type/decimal", "google/type/date", "google/type/timeofday", "google/protobuf/timestamp"]


def protobuf_message(schema: Json) -> str:
    """With optional.for.nullables=true. Fields are numbered by their position, and lose the names of Debezium's types."""
    nested = {}
    fields = []
    for number, field in enumerate(schema["fields"], 1):
        item = field.get("items", field)
        kind = MESSAGES.get(item.get("name")) or {"boolean": "bool", "int16": "int32"}.get(item["type"], item["type"])
        if kind == "struct":
            kind = item["name"].split(".")[-1]
            nested[kind] = protobuf_message(item)
        label = "repeated" if "items" in field else "optional" if field["optional"] else ""
        options = ""
        if kind == "confluent.type.Decimal":
            params = [f'{{key: "{key.split(".")[-1]}", value: "{value}"}}' for key, value in item["parameters"].items()]
            options = f"[(confluent.field_meta) = {{params: [{', '.join(params)}]}}]"
        fields.append(f"{label} {kind} {field['field']} = {number} {options};")
    return f"message {schema['name'].split('.')[-1]} {{ {' '.join([*fields, *nested.values()])} }}"


def protobuf_value(schema: Json, value: Any) -> Any:
    if value is None:
        return None
    match MESSAGES.get(schema.get("name"), schema["type"]):
        case "struct":
            return {field["field"]: protobuf_value(field, value[field["field"]]) for field in schema["fields"]}
        case "array":
            return [protobuf_value(schema["items"], item) for item in value]
        case "confluent.type.Decimal":
            return {"value": value, "scale": int(schema["parameters"]["scale"])}
        case "google.type.Date":
            day = EPOCH + timedelta(days=value)
            return {"year": day.year, "month": day.month, "day": day.day}
        case "google.type.TimeOfDay":
            clock = EPOCH + timedelta(milliseconds=value)
            return {"hours": clock.hour, "minutes": clock.minute, "seconds": clock.second, "nanos": clock.microsecond * 1000}
        case "google.protobuf.Timestamp":
            return (EPOCH + timedelta(milliseconds=value)).isoformat()
    return value


def write_framed(topic: Topic, schema: Schema, data: bytes) -> None:
    schema_id = topic.cluster.registry.register_schema(f"{topic.name}-value", schema)
    topic.write(None, b"\0" + schema_id.to_bytes(4) + data)


def write_protobuf(topic: Topic, schema: Json, payload: Json) -> None:
    package = schema["name"].rpartition(".")[0]
    text = f"package {package};" + "".join(f'import "{name}.proto";' for name in IMPORTS) + protobuf_message(schema)
    row = compile_row('import "confluent/meta.proto";' + text, schema["name"])  # the converter uses its option without this import
    first_message = b"\0"
    data = ParseDict(protobuf_value(schema, payload), row()).SerializeToString()
    write_framed(topic, Schema('syntax = "proto3";' + text, "PROTOBUF"), first_message + data)


def json_schema_of(schema: Json) -> Json:
    match kind := schema["type"]:
        case "struct":
            properties = {field["field"]: json_schema_of(field) | {"connect.index": i} for i, field in enumerate(schema["fields"])}
            own = {"type": "object", "properties": properties}
        case "array":
            own = {"type": "array", "items": json_schema_of(schema["items"])}
        case "bytes":
            own = {"type": "string", "connect.type": kind}
        case "float" | "double":
            own = {"type": "number", "connect.type": "float32" if kind == "float" else "float64"}
        case "string" | "boolean":
            own = {"type": kind}
        case _:
            own = {"type": "integer", "connect.type": kind}
    for source, target in ("name", "title"), ("parameters", "connect.parameters"):
        if source in schema:
            own[target] = schema[source]
    return {"oneOf": [{"type": "null"}, own]} if schema["optional"] else own


def write_json_schema(topic: Topic, schema: Json, payload: Json) -> None:
    """Decimals stay in base64, which is the converter's default."""
    write_framed(topic, Schema(json.dumps(json_schema_of(schema)), "JSON"), json.dumps(payload).encode())
