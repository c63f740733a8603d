"""Compares an engine's rows with a consumer's records. The notes of the columns say which field each holds, and whether as JSON."""
import json
import math
import re
import struct
from typing import Any

from pyiceberg.types import FloatType, IcebergType, ListType, MapType, NestedField, StructType

from formats import Json


def restore(value: Any, kind: IcebergType, is_json: bool = False) -> Any:
    """Returns the value of a column under the names of the record's fields."""
    if value is None:
        return None
    if isinstance(kind, StructType):
        return restore_fields(value, kind.fields)
    if isinstance(kind, ListType):
        return [restore(item, kind.element_type, is_json) for item in value]
    if isinstance(kind, MapType):
        return {key: restore(item, kind.value_type, is_json) for key, item in value}
    if isinstance(kind, FloatType):  # Trino sends the shortest digits that identify a float
        return struct.unpack("f", struct.pack("f", value))[0]
    return json.loads(value) if is_json else value


def restore_fields(row: Json, columns: tuple[NestedField, ...]) -> Json:
    fields = {}
    for column in columns:
        note = re.fullmatch(r'The field (".*")(, as JSON text)?', column.doc or f'The field "{column.name}"')
        assert note, column.doc
        if row[column.name] is not None:
            name = json.loads(note[1])
            assert name not in fields, f"two columns hold {name}"
            fields[name] = restore(row[column.name], column.field_type, bool(note[2]))
    return fields


def joined(fields: Json, others: Json) -> Json:
    """A struct may have some fields in columns, and the others in JSON."""
    return fields | {name: joined(fields[name], value) if name in fields else value for name, value in others.items()}


def restore_row(row: Json, columns: tuple[NestedField, ...]) -> Json:
    kafka = restore(row["_kafka"], columns[1].field_type)
    assert bool(kafka.pop("losses", None)) == ("error" in kafka), row["_kafka"]
    fields = joined(restore_fields(row, columns[2:]), kafka.pop("other_fields", {}))
    return {"timestamp": row["_timestamp"], "kafka": kafka, "fields": fields}


def differences(want: Any, got: Any, path: str) -> list[str]:
    """A field that is absent is the same as one that is null."""
    if isinstance(want, dict) and isinstance(got, dict):
        return [line for key in want | got for line in differences(want.get(key), got.get(key), f"{path}.{key}")]
    if isinstance(want, list) and isinstance(got, list) and len(want) == len(got):
        return [line for i, pair in enumerate(zip(want, got)) for line in differences(*pair, f"{path}[{i}]")]
    if path.endswith(".kafka.error") and want and got:
        is_same = want in got
    elif isinstance(want, float) and math.isnan(want):
        is_same = isinstance(got, float) and math.isnan(got)
    else:
        is_same = want == got and isinstance(want, bool) == isinstance(got, bool)
    return [] if is_same else [f"{path}: the engine has {got!r:.200} instead of {want!r:.200}"]


def compare(records: list[Json], rows: list[Json], columns: tuple[NestedField, ...]) -> None:
    def position(row: Json) -> tuple[int, int]:
        return row["kafka"]["partition"], row["kafka"]["offset"]
    want = sorted(records, key=position)
    got = sorted((restore_row(row, columns) for row in rows), key=position)
    assert list(map(position, want)) == list(map(position, got)), f"the rows are at {list(map(position, got))}"
    found = differences(want, got, "rows")
    assert not found, "\n".join(found[:8])
