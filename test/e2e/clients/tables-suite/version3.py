"""version3.py PORT HOME WORK: compares Iceberg v3 tables with dictionaries, after kills, merges, a rewrite, an erasure and a restore."""
import json
import os
import random
import signal
import sys
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

from brokers import HTTP, KAFKA, NODES, REGISTRY, Brokers
from clickhouse import ClickHouse
from engines import Engine, PyIceberg
from formats import Json
from suite import Suite, first_setup
from topics import Cluster, Topic, cpnode, wait_until

KEYS = 3000
COLUMNS = "id, revision, note"


class Table:
    """A table with its reference rows. Each record has a revision of its own."""

    def __init__(self, suite: Suite, clickhouse: ClickHouse, mode: str, seed: int) -> None:
        self.suite = suite
        self.clickhouse = clickhouse
        self.random = random.Random(seed)
        self.is_upsert = mode == "upsert"
        self.topic = Topic(suite.cluster, mode, 3, "json", mode, version="3")
        self.wanted: dict[int, Json] = {}  # by id
        self.revision = 0
        self.lineages: dict[int, tuple[int, int]] = {}  # the row id and the sequence number of each revision that an engine has shown

    def put(self, key: int, score: float = 1) -> None:
        self.revision += 1
        self.wanted[key] = {"id": key, "revision": self.revision, "note": self.random.randbytes(500).hex()}
        self.topic.write(None, json.dumps(self.wanted[key] | {"score": score}).encode(), str(key).encode())

    def change(self) -> None:
        if not self.is_upsert:
            for _ in range(20):
                self.put(self.revision)
            return
        for key in self.random.sample(range(KEYS), KEYS // 25):
            if self.random.random() < 0.2:
                self.wanted.pop(key, None)
                self.topic.write(None, None, str(key).encode())
            else:
                self.put(key)

    def summaries(self) -> list[Json]:
        snapshots = self.suite.pyiceberg.load(self.topic.table).snapshots()
        return [{"operation": s.summary.operation.value, **s.summary.additional_properties} for s in snapshots]

    def merges(self) -> int:
        return sum(s["operation"] == "replace" and "deleted-data-files" in s for s in self.summaries())

    def same_rows(self, rows: list[Json]) -> None:
        found = {row["id"]: {name: row[name] for name in COLUMNS.split(", ")} for row in rows}
        wrong = [key for key in found.keys() | self.wanted.keys() if found.get(key) != self.wanted.get(key)]
        assert len(rows) == len(self.wanted) and not wrong, f"{len(rows)} rows of {len(self.wanted)}; these keys differ: {wrong[:10]}"

    def same_lineage(self, engine: Engine) -> None:
        rows = engine.rows(self.topic.table, column="revision, _row_id, _last_updated_sequence_number")
        assert len(rows) == len(self.wanted)
        for row in rows:
            lineage = (row["_row_id"], row["_last_updated_sequence_number"])
            assert None not in lineage, row
            assert self.lineages.setdefault(row["revision"], lineage) == lineage, f"{row} has had {self.lineages[row['revision']]}"
        assert len({row_id for row_id, _ in self.lineages.values()}) == len(self.lineages), "two records have had the same row id"
        oldest = min(row["_last_updated_sequence_number"] for row in rows)
        later = engine.rows(self.topic.table, f"_last_updated_sequence_number > {oldest}", "_row_id, *")
        assert {row["_row_id"] for row in later} == {row["_row_id"] for row in rows if row["_last_updated_sequence_number"] > oldest}

    def compare(self, step: str) -> None:
        self.topic.await_table()
        what = f"the {self.topic.name} table {step}"
        for engine in self.suite.engines:
            with self.suite.check(what, engine):
                self.same_rows(engine.rows(self.topic.table))
            if not isinstance(engine, PyIceberg):  # it has no lineage columns
                with self.suite.check(f"the lineage of {what}", engine):
                    self.same_lineage(engine)
        with self.suite.check(f"{what} in ClickHouse"):
            self.same_rows(self.clickhouse.rows(self.topic, COLUMNS))
        vectors = self.summaries()[-1]["total-delete-files"]
        print(f"{what}: compared {len(self.wanted)} rows, with {vectors} deletion vectors and after {self.merges()} merges", flush=True)

    def rewrite(self) -> None:
        self.put(KEYS * 100, score=0.5)  # widens the column
        self.topic.await_table()
        cpnode("table", "rewrite", self.topic.name, "--yes")
        wait_until("the rewrite has ended", lambda: self.topic.describe().get("rewritten", 0) > 0)

    def erase(self) -> None:
        key = min(self.wanted)
        cpnode("table", "erase", self.topic.name, "--key", str(key), "--yes")
        del self.wanted[key]


def run(suite: Suite, brokers: Brokers, seed: int) -> None:
    clickhouse = ClickHouse()
    tables = [Table(suite, clickhouse, mode, seed) for mode in ("upsert", "append")]

    def on_all(action: Callable[[Table], object]) -> None:
        for table in tables:
            action(table)

    def commit() -> None:
        on_all(Table.change)
        on_all(lambda table: table.topic.await_table())

    for key in range(KEYS):
        on_all(lambda table: table.put(key))
    on_all(lambda table: table.topic.await_table())
    commit()
    commit()
    with suite.check("a deletion vector has replaced another"):
        assert any("removed-dvs" in summary for summary in tables[0].summaries())
    on_all(lambda table: table.compare("at first"))

    for node in NODES:
        on_all(Table.change)
        assert suite.cluster.producer.flush(60) == 0
        brokers.kill(node)
        on_all(Table.change)
        brokers.start(node)
        brokers.await_ready()
    on_all(lambda table: table.compare("after kills"))

    for commits in range(100):
        if all(table.merges() for table in tables):
            break
        assert commits < 99, "maintenance merges no files"
        commit()
    commit()
    on_all(lambda table: table.compare("after merges"))

    for step, action in ("after a rewrite", Table.rewrite), ("after an erasure", Table.erase):
        on_all(action)
        on_all(lambda table: table.compare(step))
        commit()

    point = datetime.now(UTC).isoformat()
    restored = [dict(table.wanted) for table in tables]
    commit()
    on_all(lambda table: table.compare("before the restore"))
    cpnode("worker", "run", "archiver")
    brokers.restore(point)
    for table, wanted in zip(tables, restored):
        table.wanted = wanted
    commit()
    on_all(lambda table: table.compare("after the restore"))


def main() -> None:
    port, home, work = int(sys.argv[1]), Path(sys.argv[2]), Path(sys.argv[3])
    seed = int(os.environ.get("SEED") or random.randrange(1 << 32))
    print(f"SEED={seed}", flush=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))  # so that the nodes end too
    brokers = Brokers(os.environ["CPNODE"], port, work)
    os.environ["CPNODE_ENDPOINTS"] = brokers.addresses(HTTP, "http://")
    try:
        brokers.start_all()
        brokers.await_ready()
        cluster = Cluster(brokers.addresses(KAFKA), brokers.addresses(REGISTRY, "http://"))
        suite = Suite(cluster, first_setup(cluster, home, work))
        run(suite, brokers, seed)
    finally:
        brokers.kill_all()
    suite.exit()


main()
