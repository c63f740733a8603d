"""A column of each common type of PostgreSQL, with the type that docs/table-types.md gives it."""
from dataclasses import dataclass
from datetime import date, datetime
from decimal import Decimal
from typing import Any


@dataclass
class Column:
    declared: str  # in PostgreSQL
    kind: str  # in the table
    literals: tuple[str, str]
    query: str = "{}"  # what PostgreSQL is asked for the value that the table must have


MICROSECONDS = "(extract(epoch FROM {}) * 1000000)::bigint"
COLUMNS = {
    "flag": Column("boolean", "boolean", ("true", "false")),
    "small": Column("smallint", "int", ("-32768", "32767")),
    "whole": Column("integer", "int", ("-2147483648", "0")),
    "large": Column("bigint", "long", ("-9223372036854775808", "9223372036854775807")),
    "single": Column("real", "float", ("0.5", "-1.25")),
    "wide": Column("double precision", "double", ("0.1", "-1e300")),
    "price": Column("numeric(10,2)", "decimal(10, 2)", ("-1.28", "99999999.99")),
    "longest": Column("numeric(38,10)", "decimal(38, 10)", ("9" * 28 + "." + "9" * 10, "-0.0000000001")),
    "huge": Column("numeric(50,4)", "decimal(38, 4)", ("-" + "9" * 34 + ".9999", "0")),
    "rate": Column("numeric", "decimal(38, 18)", ("1.125", "-12345678901234567890.123456789012345678")),
    "fee": Column("money", "decimal(38, 2)", ("5.00", "1234567.89"), "{}::numeric"),
    "note": Column("text", "string", ('ü😀 "quoted"', "")),
    "code": Column("varchar(10)", "string", ("a", "0123456789")),
    "padded": Column("char(3)", "string", ("a", "abc")),
    "raw": Column("bytea", "binary", ("\\x00ff", "\\x")),
    "day": Column("date", "date", ("2026-04-02", "1969-12-31")),
    "clock": Column("time", "string", ("23:59:59.999999", "00:00:00")),
    "clock_ms": Column("time(3)", "string", ("01:02:03.4", "12:00:00")),
    "clock_tz": Column("timetz", "string", ("12:00:00.5+02", "23:30:00+00"), "({} AT TIME ZONE 'UTC')::time || 'Z'"),
    "placed": Column("timestamp", "timestamp", ("2026-03-29 02:30:00.123456", "1969-12-31 23:59:59.999")),
    "placed_ms": Column("timestamp(3)", "timestamp", ("2026-03-29 02:30:00.123", "9999-12-31 23:59:59")),
    "paid": Column("timestamptz", "timestamptz", ("2026-03-02 10:00:00.123456+02", "1969-12-31 23:59:59.000001+00")),
    "took": Column("interval", "long", ("1 day 02:03:04.5", "00:00:01"), MICROSECONDS),
    "token": Column("uuid", "string", ("a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "00000000-0000-0000-0000-000000000000")),
    "document": Column("json", "string", ('{"b": 1,  "a": [1.10, null]}', "null"), "{}::text"),
    "parsed": Column("jsonb", "string", ('{"a": {"b": 12345678901234567890}}', '"text"'), "{}::text"),
    "markup": Column("xml", "string", ("<a>b</a>", "<a/>")),
    "state": Column("state", "string", ("new", "sent")),
    "address": Column("inet", "string", ("192.0.2.1", "2001:db8::/32")),
    "sizes": Column("integer[]", "list<int>", ("{1,2}", "{}")),
    "tags": Column("text[]", "list<string>", ("{a,ü}", "{}")),
    "days": Column("date[]", "list<date>", ("{2026-04-02,1969-12-31}", "{}")),
    "prices": Column("numeric(10,2)[]", "list<decimal(10, 2)>", ("{1.50,-0.01}", "{}")),
    "rates": Column("numeric[]", "list<decimal(38, 18)>", ("{1.5,-0.001}", "{}")),
}

# Overrides has the columns whose type and query differ with the settings of a connector.
Overrides = dict[str, tuple[str, str]]

ISO_TEXT: Overrides = {
    "took": ("string", "'P0Y0M' || extract(day FROM {0}) || 'DT' || extract(hour FROM {0}) || 'H' || extract(minute FROM {0}) || 'M' "
                       "|| trim_scale(extract(second FROM {0})) || 'S'")}
CONNECT_TIMES: Overrides = {
    "clock": ("string", "date_trunc('milliseconds', {}::interval)::time"),
    "placed": ("timestamptz", "date_trunc('milliseconds', {}) AT TIME ZONE 'UTC'"),
    "placed_ms": ("timestamptz", "{} AT TIME ZONE 'UTC'")}
PROTOBUF: Overrides = CONNECT_TIMES | {
    "paid": ("string", """to_char({}, 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"')"""),
    **{name: (column.kind, "coalesce({}, '{{}}')") for name, column in COLUMNS.items() if column.kind.startswith("list")}}
# With no setting at all, a null becomes the zero of its type, and dates and times stay as Debezium has encoded them.
ZEROS = {"boolean": "false", "int": "0", "long": "0", "float": "0", "double": "0", "string": "''", "binary": "''"}
ENCODED: Overrides = {
    "day": ("int", "{} - '1970-01-01'"), "days": ("list<int>", "ARRAY(SELECT unnest({}) - '1970-01-01')"),
    "clock": ("long", MICROSECONDS), "clock_ms": ("int", MICROSECONDS + " / 1000"),
    "placed": ("long", MICROSECONDS), "placed_ms": ("long", MICROSECONDS + " / 1000"),
    "padded": ("string", "rpad({}, 3)"), "address": ("string", "abbrev({})"),
    **{name: ("string", "{}::text") for name in ("token", "markup", "state")}}
PROTOBUF_DEFAULTS: Overrides = {
    name: (kind, f"coalesce({query}, {ZEROS[kind]})" if kind in ZEROS else query)
    for name, (kind, query) in ({name: (column.kind, column.query) for name, column in COLUMNS.items()} | PROTOBUF | ENCODED).items()}
JSON_SCHEMA: Overrides = {"small": ("long", "{}"), "whole": ("long", "{}"), "single": ("double", "{}"), "sizes": ("list<long>", "{}")}


def value_of(kind: str, value: Any) -> Any:
    """Turns PostgreSQL's JSON into what an engine returns for a column of this type."""
    if value is None:
        return None
    if kind.startswith("list<"):
        return [value_of(kind[len("list<"):-1], item) for item in value]
    match kind.partition("(")[0]:
        case "float" | "double":
            return float(value)
        case "decimal":
            return Decimal(value)
        case "binary":
            return bytes.fromhex(value.removeprefix("\\x"))
        case "date":
            return date.fromisoformat(value)
        case "timestamp" | "timestamptz":
            return datetime.fromisoformat(value)
    return value
