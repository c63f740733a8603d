"""Runs checks on all engines, and counts those that pass and fail."""
import os
import re
import sys
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from pyiceberg.types import IcebergType

from compare import compare
from engines import DuckDB, Engine, PyIceberg, Setup, Spark, Trino
from evolution import FILTERS
from topics import Cluster, Topic, cpnode


def type_name(kind: IcebergType) -> str:
    """Returns a type without the ids and the notes of its fields."""
    return re.sub(r"\d+: (\S+: )optional | \(The field .*?\)", r"\1", str(kind))


def first_setup(cluster: Cluster, home: Path, work: Path) -> Setup:
    """Creates the table whose description sets the engines up."""
    first = Topic(cluster, "1st.Table")
    first.write(None, b"a row")
    first.await_table()
    return Setup(home, work, cpnode("table", "describe", first.name), None, None)


class Suite:
    def __init__(self, cluster: Cluster, setup: Setup) -> None:
        self.cluster = cluster
        self.setup = setup
        self.passed = 0
        self.failed = 0
        self.duckdb = DuckDB(setup)
        self.pyiceberg = PyIceberg(setup)
        self.engines: list[Engine] = [self.duckdb, self.pyiceberg]
        if not os.environ.get("NO_SPARK"):
            self.engines.append(Spark(setup))
        if setup.bucket and not os.environ.get("FORMAT_VERSION"):  # Trino 476 cannot read version 3
            self.engines.append(Trino(setup))

    @contextmanager
    def check(self, what: str, engine: Engine | None = None) -> Iterator[None]:
        try:
            yield
            self.passed += 1
        except Exception as error:
            self.failed += 1
            traceback.print_exc()
            print(f"FAILED: {what}{f' in {type(engine).__name__}' if engine else ''}: {type(error).__name__}: {error!s:.1500}", flush=True)

    def exit(self) -> None:
        print(f"{self.passed} checks have passed, and {self.failed} have failed")
        sys.exit(self.failed > 0 or self.passed == 0)

    def same_rows(self, topic: Topic, types: dict[str, str]) -> None:
        columns = self.pyiceberg.load(topic.table).schema().fields
        with self.check(f"the columns of {topic.name}"):
            found = {column.name: type_name(column.field_type) for column in columns}
            wrong = {name: found.get(name) for name, kind in types.items() if found.get(name) != kind}
            assert not wrong, wrong
        for engine in self.engines:
            with self.check(f"the rows of {topic.name}", engine):
                compare(topic.rows, engine.rows(topic.table), columns)

    def filters(self, topic: Topic) -> None:
        records = [row["fields"] for row in topic.rows]
        wanted = {"added IS NULL": [fields["n"] for fields in records if "added" not in fields]}
        for name, condition, matches in FILTERS:
            wanted[f"{name} {condition}"] = [fields["n"] for fields in records if name in fields and matches(fields[name])]
        for where, want in wanted.items():
            assert 0 < len(want) < len(records), f"{where} tells nothing"
            for engine in self.engines:
                with self.check(f"the filter {where} on {len(records)} rows", engine):
                    got = sorted(row["n"] for row in engine.rows(topic.table, where, "n"))
                    assert got == want, f"{got} instead of {want}"

    def rejects(self, what: str, engine: Engine, message: str, action: Callable[[], object]) -> None:
        with self.check(what, engine):
            try:
                action()
            except Exception as error:
                assert re.search(message, str(error)), error
            else:
                raise AssertionError("it has succeeded")
