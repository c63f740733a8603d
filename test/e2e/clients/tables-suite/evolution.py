"""A topic for each format, in which three versions of a schema interleave, and filters whose results the statistics could spoil."""
import math
from collections.abc import Callable
from decimal import Decimal

from every_type import Case, array, decimal
from formats import Adjustments, Json, avro, json_schema, protobuf, record
from topics import Cluster, Topic

LONG = "p" * 31
# The bounds of text are cut at 32 bytes, and the order of UTF-8 differs from that of UTF-16.
TEXTS = ["", LONG + "üb", LONG + "zz", "\U0010ffff" * 9, "\uffee", "😀", "a", "p" * 29 + "\ud7ffx"]

# The third version makes an integer a string, so the column widens.
WIDENED: Adjustments = {"changed": str}

# Each filter is in the syntax of all engines, and in Python for a record that has the field.
FILTERS: list[tuple[str, str, Callable[..., bool]]] = [
    ("id", "< 0", lambda v: v < 0),
    ("id", "= -2", lambda v: v == -2),
    ("id", "> 2147483647", lambda v: v > 2**31 - 1),
    ("id", "< 4294967296", lambda v: v < 2**32),
    ("ratio", "< 1.0", lambda v: v < 1),
    ("price", "< -1.27", lambda v: v < Decimal("-1.27")),
    ("price", "= 1.28", lambda v: v == Decimal("1.28")),
    ("price", "> 99999999999.00", lambda v: v > 99999999999),
    ("price", "< 2.00", lambda v: v < 2),  # PyIceberg rejects a number with more digits than an older file has
    ("added", "IS NOT NULL", lambda v: True),
    ("added", "= 'new'", lambda v: v == "new"),
    ("name", f"> '{LONG}z'", lambda v: v > LONG + "z"),
    ("name", f"LIKE '{LONG}ü%'", lambda v: v.startswith(LONG + "ü")),
    *[("name", f"= '{text}'", text.__eq__) for text in TEXTS],
]


class Evolution:
    def __init__(self, cluster: Cluster) -> None:
        self.commits = 0
        self.avro = Topic(cluster, "avro-versions")
        self.protobuf = Topic(cluster, "protobuf-versions")
        self.json = Topic(cluster, "json-versions")
        self.cluster = cluster

    def cases(self) -> list[Case]:
        common = {"id": "long", "added": "string", "changed": "string"}
        return [
            (self.avro, common | {"ratio": "double", "price": "decimal(30, 2)",
                                  "lines": "list<struct<size: long, tags: list<string>>>", "by_name": "map<string, double>"}),
            (self.protobuf, common | {"lines": "list<struct<size: long, tags: list<string>>>"}),
            (self.json, common | {"lines": "list<struct<size: long, tags: list<string>>>"}),
        ]

    def commit(self) -> None:
        """Adds a file to each table. The first two are of the first version, and the next two of the second."""
        version = self.commits // 2 if self.commits < 6 else self.commits % 3
        values = [self.value(version, n) for n in (2 * self.commits, 2 * self.commits + 1)]
        for write in self.write_avro, self.write_protobuf, self.write_json:
            write(version, values)
        for topic, _ in self.cases():
            topic.await_table()
        self.commits += 1

    def value(self, version: int, n: int) -> Json:
        line = {"size": n} | ({"tags": ["a", "b"][:n % 3]} if version else {})
        value = {"n": n, "id": (-1)**(n + 1) * n * 2**(20 * version), "name": TEXTS[n % len(TEXTS)], "lines": [line] * (n % 3)}
        return value | {"changed": "text" if version == 2 else n} | ({"added": "new"} if version else {"removed": True})

    def write_avro(self, version: int, values: list[Json]) -> None:
        whole = "long" if version else "int"
        real = "double" if version else "float"
        line = record("Line", size=whole, **({"tags": array("string")} if version else {}))
        codec = avro(self.cluster.registry, record(
            "Row", n="int", id=whole, name="string", lines=array(line), changed="string" if version == 2 else "int", ratio=real,
            price=decimal([5, 15, 30][version]), by_name={"type": "map", "values": real},
            **({"added": "string"} if version else {"removed": "boolean"})), adjust=WIDENED)
        for value in values:
            n = value["n"]
            price = Decimal(["-1.28", "1.28", "-0.01", "2.56"][n % 4]) * 10**(11 * version - version // 2)
            self.avro.write(codec, value | {"price": price, "ratio": [0.1, math.nan, 2.5][n % 3], "by_name": {"a": 0.1}})

    def write_protobuf(self, version: int, values: list[Json]) -> None:
        whole = "int64" if version else "int32"
        codec = protobuf(self.cluster.registry, f"""
            message Row {{
              int32 n = 1; {whole} id = 2; string name = 3; repeated Line lines = 4; {"string" if version == 2 else "int32"} changed = 5;
              {"string added = 7;" if version else "bool removed = 6;"}
            }}
            message Line {{ {whole} size = 1; {"repeated string tags = 2;" if version else ""} }}""", adjust=WIDENED)
        for value in values:
            self.protobuf.write(codec, value)

    def write_json(self, version: int, values: list[Json]) -> None:
        whole = {"type": "integer"}
        text = {"type": "string"}
        line = {"type": "object", "properties": {"size": whole} | ({"tags": array(text)} if version else {})}
        properties = {"n": whole, "id": whole, "name": text, "lines": array(line), "changed": text if version == 2 else whole}
        properties |= {"added": text} if version else {"removed": {"type": "boolean"}}
        codec = json_schema(self.cluster.registry, properties, adjust=WIDENED)
        for value in values:
            self.json.write(codec, value)
