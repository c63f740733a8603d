"""A topic for each format, with all its types at their limits. Each function returns the topic and the types of its columns."""
import base64
import math
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID

from formats import Json, avro, json_schema, protobuf, record
from topics import EPOCH, Cluster, Topic

Case = tuple[Topic, dict[str, str]]


def logical(kind: str, name: str, /, **rest: Any) -> Json:
    return {"type": kind, "logicalType": name, **rest}


def decimal(precision: int, scale: int = 2) -> Json:
    return logical("bytes", "decimal", precision=precision, scale=scale)


def array(items: Any) -> Json:
    return {"type": "array", "items": items}


def avro_types(cluster: Cluster) -> Case:
    first = datetime(1, 1, 1, tzinfo=UTC)
    last = datetime(9999, 12, 31, 23, 59, 59, 999999, tzinfo=UTC)
    # Each field has its Avro type, its column's type, and its values in three records.
    fields: dict[str, tuple[Any, str, list[Any]]] = {
        "flag": ("boolean", "boolean", [True, False, True]),
        "small": ("int", "int", [-2**31, 0, 2**31 - 1]),
        "large": ("long", "long", [-2**63, 0, 2**63 - 1]),
        "single": ("float", "float", [0.1, math.nan, -math.inf]),
        "wide": ("double", "double", [5e-324, math.nan, math.inf]),
        "text": ("string", "string", ["", "a\0ü😀", "long " * 20000]),
        "raw": ("bytes", "binary", [b"", b"\0\xff", b"x"]),
        "hash": ({"type": "fixed", "name": "Hash", "size": 2}, "binary", [b"\0\0", b"ab", b"\xff\xff"]),
        "state": ({"type": "enum", "name": "State", "symbols": ["NEW", "SENT"]}, "string", ["NEW", "SENT", "NEW"]),
        "note": (["null", "string"], "string", [None, "", "x"]),
        "nothing": ("null", "string", [None] * 3),
        "day": (logical("int", "date"), "date", [date.min, date(1969, 12, 31), date.max]),
        "millis": (logical("long", "timestamp-millis"), "timestamptz", [first, datetime(1969, 12, 31, 1, 2, 3, 4000, UTC), last]),
        "micros": (logical("long", "timestamp-micros"), "timestamptz", [first, datetime(1582, 10, 10, tzinfo=UTC), last]),
        "local": (logical("long", "local-timestamp-micros"), "timestamp", [datetime(2026, 3, 29, 2, 30, 0, 1)] * 3),
        "nanos": (logical("long", "timestamp-nanos"), "timestamptz", [-1000, 0, 2**52 * 1000]),
        "clock": (logical("int", "time-millis"), "string", [time(0), time(1), time(23, 59, 59)]),
        "uuid": (logical("string", "uuid"), "string", [UUID(int=n) for n in (0, 1, 2**128 - 1)]),
        "fixed_decimal": (logical("fixed", "decimal", name="Money", size=8, precision=12, scale=3), "decimal(12, 3)",
                          [Decimal("-1.001"), Decimal("0.000"), Decimal("128.000")]),
        "huge": (decimal(50), "decimal(38, 2)", [Decimal("9" * 36 + ".99"), Decimal("-0.01"), Decimal("0.00")]),
        "lines": (array(["null", record("Line", sku="string", sizes=array("int"))]), "list<struct<sku: string, sizes: list<int>>>",
                  [[], [None, {"sku": "a", "sizes": []}], [{"sku": "b", "sizes": [1, 2]}, {"sku": "c", "sizes": [3]}]]),
        "grid": (["null", array(array("long"))], "list<list<long>>", [None, [[]], [[1], [], [2, 3]]]),
        "prices": ({"type": "map", "values": ["null", decimal(5)]}, "map<string, decimal(5, 2)>",
                   [{}, {"": None}, {"a": Decimal("-1.50"), "A": Decimal("2.00")}]),
        "address": (["null", record("Address", zip=["null", "int"], city=["null", "string"])], "struct<zip: int, city: string>",
                    [None, {"zip": None, "city": None}, {"zip": 1, "city": "Ulm"}]),
        "empty": (record("Empty"), "string", [{}] * 3),
        "either": (["null", "int", "string"], "string", [None, 1, "one"]),
        "tree": (record("Tree", n="int", next=["null", "Tree"]), "struct<n: int, next: string>",
                 [{"n": 1, "next": None}] * 2 + [{"n": 1, "next": {"n": 2, "next": {"n": 3, "next": None}}}]),
    }
    for digits in 9, 18, 19, 38:
        most = "9" * (digits - 2) + ".99"
        fields[f"decimal{digits}"] = (decimal(digits), f"decimal({digits}, 2)", [Decimal("-" + most), Decimal("-0.01"), Decimal(most)])
    codec = avro(cluster.registry, record("Row", **{name: field[0] for name, field in fields.items()}), adjust={
        "clock": str, "uuid": str, "nanos": lambda count: EPOCH + timedelta(microseconds=count // 1000),
        "either": lambda value: {"int" if isinstance(value, int) else "string": value}})
    topic = Topic(cluster, "avro-types")
    for i in range(3):
        topic.write(codec, {name: field[2][i] for name, field in fields.items()})
    return topic, {name: field[1] for name, field in fields.items()}


def confluent_decimal(unscaled: int, scale: int) -> Json:
    return {"value": base64.b64encode(unscaled.to_bytes(9, signed=True)).decode(), "scale": scale}


def protobuf_types(cluster: Cluster) -> Case:
    # Each field has its Protobuf type, its column's type, and its values in two records. A third record has no field.
    fields: dict[str, tuple[str, str, list[Any]]] = {
        **{f"a_{kind}": (kind, "int", [-2**31, 2**31 - 1]) for kind in ("int32", "sint32", "sfixed32")},
        **{f"a_{kind}": (kind, "long", [-2**63, 2**63 - 1]) for kind in ("int64", "sint64", "sfixed64")},
        **{f"a_{kind}": (kind, "long", [1, 2**32 - 1]) for kind in ("uint32", "fixed32")},
        **{f"a_{kind}": (kind, "decimal(20, 0)", [1, 2**64 - 1]) for kind in ("uint64", "fixed64")},
        "flag": ("bool", "boolean", [True, False]),
        "single": ("float", "float", [0.1, "NaN"]),
        "wide": ("double", "double", [0.1, "-Infinity"]),
        "text": ("string", "string", ["ü😀", ""]),
        "raw": ("bytes", "binary", ["AP8=", ""]),
        "state": ("State", "string", ["SENT", 7]),
        "maybe": ("optional int32", "int", [0, None]),
        "lines": ("repeated Line", "list<struct<sku: string, sizes: list<int>>>", [[{}], [{"sku": "a", "sizes": [1, 2]}, {}]]),
        "by_number": ("map<int64, Line>", "map<long, struct<sku: string, sizes: list<int>>>", [{"-1": {}}, {"1": {"sku": "a"}, "2": {}}]),
        "by_flag": ("map<bool, string>", "map<boolean, string>", [{"true": "a", "false": ""}, {}]),
        "by_unsigned": ("map<uint64, State>", "map<decimal(20, 0), string>", [{str(2**64 - 1): "SENT"}, {"0": "NEW"}]),
        "at": ("google.protobuf.Timestamp", "timestamptz", ["1969-12-31T23:59:59.999999Z", "9999-12-31T23:59:59Z"]),
        "day": ("google.type.Date", "date", [{"year": 1969, "month": 12, "day": 31}, {"year": 2024, "month": 2, "day": 29}]),
        "took": ("google.protobuf.Duration", "struct<seconds: long, nanos: int>", ["1.5s", "0s"]),
        "wrapped": ("google.protobuf.StringValue", "string", ["", "a"]),
        "free": ("google.protobuf.Struct", "string", [{}, {"a": [1.5, None, {"b": "c"}]}]),
        "tree": ("Tree", "struct<n: int, next: string>", [{}, {"n": 1, "next": {"n": 2, "next": {"n": 3}}}]),
        "amount": ("confluent.type.Decimal", "decimal(38, 18)", [confluent_decimal(-125, 2), confluent_decimal(5, 0)]),
    }
    declarations = "".join(f"{field[0]} {name} = {number};" for number, (name, field) in enumerate(fields.items(), 1))
    codec = protobuf(cluster.registry, """
        import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto"; import "google/protobuf/wrappers.proto";
        import "google/protobuf/struct.proto"; import "google/type/date.proto";
        import "confluent/meta.proto"; import "confluent/type/decimal.proto";
        enum State { NEW = 0; SENT = 1; }
        message Line { string sku = 1; repeated int32 sizes = 2; }
        message Tree { int32 n = 1; Tree next = 2; }
        message Row {""" + declarations + """
          oneof payment { string card = 100; int32 cash = 101; }
          confluent.type.Decimal price = 102 [(confluent.field_meta) = {
            params: [{key: "precision", value: "10"}, {key: "scale", value: "2"}]}];
        }""")
    topic = Topic(cluster, "protobuf-types")
    for i, rest in enumerate([{"card": "", "price": confluent_decimal(-128, 2)}, {"cash": 0, "price": confluent_decimal(-7, 0)}]):
        topic.write(codec, {name: field[2][i] for name, field in fields.items()} | rest)
    topic.write(codec, {})
    return topic, {name: field[1] for name, field in fields.items()} | {"card": "string", "cash": "int", "price": "decimal(10, 2)"}


def json_types(cluster: Cluster) -> Case:
    line = {"type": "object", "properties": {"sku": {"type": "string"}, "count": {"type": "integer"}}}
    # Each property has its schema, its column's type, and its values in two records. A third record lacks nearly all.
    fields: dict[str, tuple[Json, str, list[Any]]] = {
        "flag": ({"type": "boolean"}, "boolean", [True, False]),
        "whole": ({"type": "integer"}, "long", [-2**63, 2**63 - 1]),
        "real": ({"type": "number"}, "double", [1, 1e-300]),
        "text": ({"type": "string"}, "string", ["", 'ü😀"\n']),
        "state": ({"enum": ["NEW", "SENT"]}, "string", ["NEW", "SENT"]),
        "note": ({"type": ["null", "string"]}, "string", [None, "a"]),
        "choice": ({"oneOf": [{"type": "null"}, {"type": "integer"}]}, "long", [None, 1]),
        "day": ({"type": "string", "format": "date"}, "date", ["1969-12-31", "2024-02-29"]),
        "at": ({"type": "string", "format": "date-time"}, "timestamptz", ["1969-12-31T23:59:59.5Z", "2026-01-31T08:00:00+05:30"]),
        "lines": ({"type": "array", "items": line}, "list<struct<sku: string, count: long>>", [[], [{}, {"sku": "a", "count": 1}]]),
        "line": ({"$ref": "#/properties/lines/items"}, "struct<sku: string, count: long>", [{}, {"count": 2}]),
        "counts": ({"type": "object", "additionalProperties": {"type": "integer"}}, "map<string, long>", [{}, {"a": 1, "b": 2}]),
        "either": ({"type": ["integer", "string"]}, "string", [1, "1"]),
        "free": ({"type": "object"}, "string", [{}, {"a": [1, None, {"b": 2**63}]}]),
        "parent": ({"$ref": "#"}, "string", [{}, {"flag": True, "parent": {"text": "a"}}]),
    }
    codec = json_schema(cluster.registry, {name: field[0] for name, field in fields.items()},
                        adjust={"day": date.fromisoformat, "at": datetime.fromisoformat})
    topic = Topic(cluster, "json-types")
    for i in range(2):
        topic.write(codec, {name: field[2][i] for name, field in fields.items()})
    topic.write(codec, {"lines": []})  # PyIceberg reads a list of structs that is null as an empty one
    return topic, {name: field[1] for name, field in fields.items()}
