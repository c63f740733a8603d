"""Topics with unusual schemas and records. Each function returns the topic and the types of some of its columns."""
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import Any

from confluent_kafka import Producer

from every_type import Case, array, decimal, logical
from formats import Codec, Json, avro, json_schema, protobuf, record
from topics import Cluster, Topic


def names(cluster: Cluster) -> Case:
    columns = {
        "_kafka": "_kafka_2", "_timestamp": "_timestamp_2", "_timestamp_day": "_timestamp_day_2", "_file": "_file_2", "_pos": "_pos_2",
        "id": "id", "ID": "ID_2", "Id": "Id_3", "a.b": "a_b", "a b": "a_b_2", "a_b": "a_b_3", "": "_", "1st": "1st", "select": "select",
        "größe": "größe", "GRÖßE": "GRÖßE_2", "名前": "名前", '"`\\': "___", "filename": "filename",
        "file_row_number": "file_row_number", "rowid": "rowid", "_metadata": "_metadata", "__filename": "__filename_2",
        "__batch_index": "__batch_index_2", "x" * 200: "x" * 128, "list": "list", "element": "element"}
    inner = {"type": "object", "properties": {name: {"type": "string"} for name in ("a.b", "A.b", "_kafka", "1")}}
    properties = {name: {"type": "string"} for name in columns} | {"in.ner": {"type": "array", "items": inner}}
    topic = Topic(cluster, "9.Names-EU")
    value = {name: f"of {name}" for name in columns} | {"in.ner": [{"a.b": "w", "A.b": "x", "_kafka": "y", "1": "z"}]}
    topic.write(json_schema(cluster.registry, properties), value)
    types = {column: "string" for column in columns.values()}
    return topic, types | {"in_ner": "list<struct<a_b: string, A_b_2: string, _kafka: string, 1: string>>"}


def wide(cluster: Cluster) -> Case:
    fields = {f"f{i}": "int" for i in range(980)} | {"split": record("Split", **{f"g{i}": "int" for i in range(30)}), "last": "string"}
    topic = Topic(cluster, "wide")
    value = {f"f{i}": i for i in range(980)} | {"split": {f"g{i}": i for i in range(30)}, "last": "ü"}
    topic.write(avro(cluster.registry, record("Row", **fields)), value)
    return topic, {"f0": "int", "f979": "int"}


def deep(cluster: Cluster) -> Case:
    structs: Any = "int"
    lists: Any = "int"
    maps: Any = "int"
    value: Json = {"structs": 1, "lists": 1, "maps": 1}
    for level in range(40):
        structs = record(f"Level{level}", s=structs)
        lists = array(lists)
        maps = {"type": "map", "values": maps}
        value = {"structs": {"s": value["structs"]}, "lists": [value["lists"]], "maps": {"k": value["maps"]}}
    topic = Topic(cluster, "deep")
    topic.write(avro(cluster.registry, record("Row", structs=structs, lists=lists, maps=maps)), value)
    return topic, {"structs": "struct<s: " * 32 + "string" + ">" * 32, "lists": "list<" * 8 + "string" + ">" * 8,
                   "maps": "map<string, " * 8 + "string" + ">" * 8}


def deep_protobuf(cluster: Cluster) -> Case:
    text = "message Row { repeated M0 s = 1; } message M39 { int32 n = 1; }"
    value: Json = {"s": [{"n": 1}]}
    for level in range(39):
        text += f"message M{level} {{ repeated M{level + 1} s = 1; }}"
        value = {"s": [value]}
    topic = Topic(cluster, "deep-protobuf")
    topic.write(protobuf(cluster.registry, text), value)
    return topic, {"s": "list<struct<s: " * 8 + "string" + ">>" * 8}


def mixed(cluster: Cluster) -> Case:
    """All formats in one topic, with ids in headers, keys with schemas, tombstones, and records that do not decode."""
    topic = Topic(cluster, "mixed", partitions=3)
    registry = cluster.registry
    for in_header in False, True:
        for codec in (
            avro(registry, record("Row", id="long"), in_header),
            protobuf(registry, "message Row { int64 id = 1; }", in_header),
            json_schema(registry, {"id": {"type": "integer"}}, in_header),
        ):
            fields = {"id": 2**40 + len(topic.codecs)}  # the deserializers reject fewer than six bytes, even with an id in a header
            topic.write(codec, fields, fields, codec)
            topic.write(None, None, fields, codec)
    topic.write(avro(registry, "string"), "not a record")
    topic.write(None, b"plain", b"", headers=[("h", None), ("h", b""), ("ü", b"\xff")])
    topic.write(None, b"")
    topic.write(None, b"\0\0\1\0\0unknown", error="schema 65536")
    known = registry.get_version("mixed-value", 1).schema_id
    unreadable = Codec(lambda data, _: data, lambda *_: None, None)
    topic.write(unreadable, b"\0" + known.to_bytes(4) + b"\x80", error="schema")
    lossy = json_schema(registry, {"id": {"type": "integer"}}, adjust={"extra": lambda _: None})
    topic.write(lossy, {"id": 1, "extra": 2}, error='"extra" is not in the schema')
    return topic, {"id": "long"}


def transactions(cluster: Cluster) -> Case:
    topic = Topic(cluster, "transactions", partitions=2, table_format="text")
    producers = [Producer({"bootstrap.servers": cluster.broker, "transactional.id": name}) for name in ("commits", "aborts")]
    for producer in producers:
        producer.init_transactions(60)
    for turn in range(2):
        for producer, outcome in zip(producers, ("committed", "aborted")):
            producer.begin_transaction()
            for partition in range(2):
                topic.write(None, f"{outcome} ü {turn}".encode(), producer=producer, partition=partition)
            assert producer.flush(60) == 0
        producers[0].commit_transaction(60)
        producers[1].abort_transaction(60)
    topic.write(None, b"\xff", error="not UTF-8", partition=0)
    topic.consume()
    assert len(topic.rows) == 5, topic.rows
    return topic, {"value": "string"}


def debezium(cluster: Cluster) -> Case:
    """The envelopes have the shape of those of the connector for PostgreSQL, in which after refers to the type of before."""
    def named(kind: Any, name: str) -> Json:
        return {"type": kind, "connect.version": 1, "connect.name": f"io.debezium.{name}"}
    row = record("Value", id="int", email=["null", "string"], balance=decimal(10), born=["null", named("int", "time.Date")],
                 seen=logical("long", "timestamp-millis"), ratio=["null", record("VariableScaleDecimal", scale="int", value="bytes")])
    source = record("Source", connector="string", ts_ms="long", snapshot=[named("string", "data.Enum"), "null"], lsn=["null", "long"])
    envelope = record("Envelope", before=["null", row], after=["null", "Value"], source=source, op="string", ts_ms=["null", "long"],
                      transaction=["null", record("block", id="string", total_order="long")])

    def with_date(row: Json) -> Json:
        return row | {"born": date(1970, 1, 1) + timedelta(days=row["born"])}
    codec = avro(cluster.registry, envelope | {"namespace": "shop.public.customers"}, adjust={"before": with_date, "after": with_date})
    key_codec = avro(cluster.registry, record("Key", id="int"))
    old = {"id": 1, "email": None, "balance": Decimal("-0.50"), "born": 7000, "seen": datetime(2026, 1, 1, tzinfo=UTC), "ratio": None}
    new = old | {"email": "a@example.com", "ratio": {"scale": 2, "value": b"\x7f"}}
    topic = Topic(cluster, "shop.public.customers")
    for lsn, (op, before, after) in enumerate([("r", None, old), ("u", old, new), ("d", new, None)]):
        origin = {"connector": "postgresql", "ts_ms": 1, "snapshot": "false", "lsn": lsn}
        value = {"before": before, "after": after, "source": origin, "op": op, "ts_ms": 2, "transaction": None}
        topic.write(codec, value, {"id": 1}, key_codec)
    topic.write(None, None, {"id": 1}, key_codec)
    columns = "struct<id: int, email: string, balance: decimal(10, 2), born: date, seen: timestamptz, "
    columns += "ratio: struct<scale: int, value: binary>>"
    return topic, {"before": columns, "after": columns, "op": "string"}


def empty(cluster: Cluster) -> Case:
    return Topic(cluster, "empty"), {}
