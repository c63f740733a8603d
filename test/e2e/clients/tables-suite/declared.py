"""Plain JSON with table.column.types: the engines filter and sum declared timestamps, dates and decimals, around rewrites."""
import json
import operator
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal
from functools import reduce
from typing import Any

from compare import differences
from formats import Json
from suite import Suite, type_name
from topics import EPOCH, Topic, cpnode

DECLARATIONS = ",".join([
    "amount:decimal(12,2)", "created_at:timestamptz", "paid_at:timestamptz(ms)", "local_at:timestamp(s)", "due:date", "fee:decimal(5,3)",
    "buyer.born:date", "buyer.credit:decimal(38,10)", "buyer.seen_at:timestamptz(us)", "items.price:decimal(9,2)"])
DECLARED_TYPES = {
    "amount": "decimal(12, 2)", "created_at": "timestamptz", "paid_at": "timestamptz", "local_at": "timestamp", "due": "date",
    "fee": "decimal(5, 3)", "buyer": "struct<born: date, credit: decimal(38, 10), seen_at: timestamptz>",
    "items": "list<struct<price: decimal(9, 2)>>", "id": "long"}

# The first orders are before 1970 and have negative amounts, where a wrong sign or rounding would spoil the files' statistics.
FIRST_TIME = datetime(1969, 12, 31, 20, 59, 59, 999999, tzinfo=UTC)
STRAY_ID = 20
WITH_FEE = range(12, 16)

Filter = tuple[str, str, Any]
OPERATORS = {"<": operator.lt, ">=": operator.ge, "=": operator.eq}


def order(number: int, version: int = 0) -> Json:
    """Returns the values that the table must have for an order."""
    time = FIRST_TIME + timedelta(hours=number, days=20000 * (number // 8))
    return {
        "id": number, "amount": Decimal("10.01") * (number - 4) + version, "created_at": time,
        "paid_at": time.replace(microsecond=999000), "local_at": time.replace(microsecond=0, tzinfo=None), "due": time.date(),
        "buyer": {"born": date(1967 + number, 2, 28), "credit": Decimal("12345678901234.0000000001") * (number - 2), "seen_at": time},
        "items": [{"price": Decimal("0.10") * number}, {"price": Decimal("-19.99")}],
    } | ({"fee": Decimal("0.001") * number} if number in WITH_FEE else {})


def record_of(row: Json) -> Json:
    """Returns an order as a producer writes it. The offsets of RFC 3339 vary, so the order of the text is not the order of the times."""
    zone = timezone(timedelta(minutes=[0, 330, -480][row["id"] % 3]))
    buyer = row["buyer"]
    return row | {
        "amount": float(row["amount"]), "created_at": row["created_at"].astimezone(zone).isoformat().replace("+00:00", "Z"),
        "paid_at": (row["paid_at"] - EPOCH) // timedelta(milliseconds=1),
        "local_at": (row["local_at"].replace(tzinfo=UTC) - EPOCH) // timedelta(seconds=1), "due": row["due"].isoformat(),
        "buyer": {"born": buyer["born"].isoformat(), "credit": str(buyer["credit"]),
                  "seen_at": (buyer["seen_at"] - EPOCH) // timedelta(microseconds=1)},
        "items": [{"price": float(item["price"])} for item in row["items"]],
    } | ({"fee": float(row["fee"])} if "fee" in row else {})


def value_at(row: Json, path: str) -> Any:
    return reduce(lambda value, name: value and value.get(name), path.split("."), row)


def filter_at(number: int, path: str, comparison: str) -> Filter:
    """Returns a filter whose bound is exactly the value of an order."""
    return path, comparison, value_at(order(number), path)


FILTERS = [
    filter_at(4, "amount", "<"), filter_at(9, "amount", "="), filter_at(3, "created_at", ">="), filter_at(9, "created_at", "="),
    filter_at(2, "paid_at", "<"), filter_at(10, "local_at", ">="), filter_at(4, "due", "<"), filter_at(3, "buyer.born", "<"),
    filter_at(5, "buyer.credit", ">="), filter_at(1, "buyer.seen_at", "=")]


class Orders:
    """A table of plain JSON, and the rows that the table must have."""

    def __init__(self, suite: Suite, name: str, mode: str, *configs: str) -> None:
        self.suite = suite
        self.topic = Topic(suite.cluster, f"{name}-{mode}", partitions=2, table_format="json", mode=mode, configs=configs)
        self.is_upsert = mode == "upsert"
        self.rows: list[Json] = []

    def write(self, row: Json, record: Json) -> None:
        if self.is_upsert:
            self.forget(row["id"])
        self.rows.append(row)
        self.topic.write(None, json.dumps(record).encode(), str(row["id"]).encode())

    def forget(self, number: int) -> None:
        self.rows = [row for row in self.rows if row["id"] != number]

    def commit(self, numbers: range, version: int = 0, is_respelled: bool = False) -> None:
        for number in numbers:
            row = order(number, version)
            record = record_of(row)
            if is_respelled:
                record["Amount"] = record.pop("amount")
                record["CREATED_AT"] = record.pop("created_at")
                record["buyer"]["Credit"] = record["buyer"].pop("credit")
            self.write(row, record)
        self.topic.await_table()

    def commit_stray(self) -> None:
        row = order(STRAY_ID)
        self.write(row | {"amount": None}, record_of(row) | {"amount": ""})
        self.topic.await_table()

    def erase_stray(self) -> None:
        cpnode("table", "erase", self.topic.name, "--key", str(STRAY_ID), "--yes")
        self.forget(STRAY_ID)

    def rewrite(self) -> None:
        cpnode("table", "rewrite", self.topic.name, "--yes")

    def check_columns(self, stage: str, types: dict[str, str | None], causes: set[str]) -> None:
        """A type of None is a column that must not exist. causes are those of the missed rows."""
        with self.suite.check(f"the columns of {self.topic.name} {stage}"):
            found = {column.name: type_name(column.field_type) for column in self.suite.pyiceberg.load(self.topic.table).schema().fields}
            assert {name: found.get(name) for name in types} == types, found
        with self.suite.check(f"the missed rows of {self.topic.name} {stage}"):
            missed = self.topic.describe().get("missed", {"fields": []})
            assert {field["cause"] for field in missed["fields"]} == causes, missed

    def check_sum(self, stage: str, path: str, condition: Filter | None = None) -> None:
        rows = self.rows
        where = "true"
        if condition:
            column, comparison, bound = condition
            rows = [row for row in rows if value_at(row, column) is not None and OPERATORS[comparison](value_at(row, column), bound)]
            where = f"{column} {comparison} " + (f"'{bound.isoformat()}'" if isinstance(bound, date) else str(bound))
            assert 0 < len(rows) < len(self.rows), f"{where} selects no row or all rows"
        want = (len(rows), sum(value_at(row, path) or 0 for row in rows))
        for engine in self.suite.engines:
            with self.suite.check(f"the sum of {path} where {where} in {self.topic.name} {stage}", engine):
                got = engine.count_and_sum(self.topic.table, path, where)
                assert got == want, f"{got} instead of {want}"

    def check_rows(self, stage: str) -> None:
        def values(rows: list[Json]) -> list[Json]:
            return sorted(({name: row.get(name) for name in DECLARED_TYPES} for row in rows), key=lambda r: (r["id"], r["amount"] or 0))
        for engine in self.suite.engines:
            with self.suite.check(f"the rows of {self.topic.name} {stage}", engine):
                found = differences(values(self.rows), values(engine.rows(self.topic.table)), "rows")
                assert not found, "\n".join(found[:8])

    def check_declared(self, stage: str, causes: set[str]) -> None:
        self.check_columns(stage, DECLARED_TYPES | {"amount_2": None, "Amount_2": None, "CREATED_AT_2": None}, causes)
        self.check_rows(stage)
        self.check_sum(stage, "buyer.credit")
        for condition in FILTERS:
            self.check_sum(stage, "amount", condition)


def declared_from_the_start(suite: Suite, mode: str) -> None:
    orders = Orders(suite, "declared", mode, f"table.column.types={DECLARATIONS}")
    orders.commit(range(0, 8))
    orders.commit(range(8, 14), is_respelled=True)
    orders.commit(range(5, 8), version=1)
    orders.commit_stray()
    orders.check_declared("before a rewrite", {"wrong_type"})
    orders.erase_stray()
    orders.rewrite()
    orders.check_declared("after a rewrite", set())


def declared_later(suite: Suite, mode: str) -> None:
    """A stray "" and other spellings change no inferred column. The declarations take effect with a rewrite."""
    orders = Orders(suite, "declared-later", mode)
    orders.commit(range(0, 8))
    orders.commit_stray()
    orders.rewrite()
    orders.commit(range(8, 12), is_respelled=True)
    cpnode("topic", "alter", orders.topic.name, "--config", f"table.column.types={DECLARATIONS}")
    orders.commit(range(12, 16))
    orders.commit(range(5, 8), version=1)
    # Only fee has had no column yet, so only fee has its declared type.
    stage = "before the rewrite"
    inferred = {"amount": "double", "Amount_2": None, "created_at": "string", "CREATED_AT_2": None, "paid_at": "long"}
    orders.check_columns(stage, inferred | {"fee": "decimal(5, 3)"}, {"wrong_type"})
    orders.check_sum(stage, "fee", filter_at(14, "fee", ">="))
    orders.rewrite()
    orders.check_declared("after the rewrite", {"wrong_type"})


def first_value_is_stray(suite: Suite, mode: str) -> None:
    """The first value gives the columns a type that no later value has. A declaration and a rewrite recover the later values."""
    orders = Orders(suite, "renamed", mode)

    def commit(numbers: range) -> None:
        for number in numbers:
            row = {"id": number, "amount": 10 * number, "buyer": {"credit": -number}}
            orders.write(row, row)
        orders.topic.await_table()

    orders.write({"id": STRAY_ID}, {"id": STRAY_ID, "amount": False, "buyer": {"credit": False}})
    orders.topic.await_table()
    commit(range(1, 12))
    orders.check_columns("before the erasure", {"amount": "boolean", "amount_2": None}, {"wrong_type"})
    orders.erase_stray()
    cpnode("topic", "alter", orders.topic.name, "--config", "table.column.types=amount:long,buyer.credit:long")
    orders.rewrite()
    commit(range(10, 14))
    stage = "after the rewrite"
    orders.check_columns(stage, {"amount": "long", "amount_2": None, "buyer": "struct<credit: long>"}, set())
    orders.check_rows(stage)
    orders.check_sum(stage, "amount", ("buyer.credit", "<", -8))
    orders.check_sum(stage, "buyer.credit", ("amount", ">=", 90))


def declared(suite: Suite) -> None:
    for scenario in declared_from_the_start, declared_later, first_value_is_stray:
        for mode in "append", "upsert":
            scenario(suite, mode)
