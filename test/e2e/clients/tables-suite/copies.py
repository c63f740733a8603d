"""copies.py PORT HOME WORK postgres|mysql: runs a part of test/e2e/clients/copies, and reports all checks that fail. PostgreSQL's are here."""
import os
import random
import signal
import sys
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

from brokers import HTTP, KAFKA, NODES, REGISTRY, Brokers
from capture import CONFLUENT_PLUGINS, Debezium, Postgres, confluent_converter, debezium, postgres, upsert_feeds
from copies_mysql import MySQLCopies
from engines import Engine
from formats import Json
from mysql_server import mysql
from people import FILL, People
from suite import Suite, first_setup
from topics import Cluster, Topic, cpnode, wait_until


def all_feeds(cluster: Cluster) -> dict[str, tuple[Json, str]]:
    """Returns the config of each connector, and the format of its table."""
    feeds = upsert_feeds(cluster)
    if CONFLUENT_PLUGINS:
        feeds["protobuf"] = (confluent_converter(cluster, "protobuf", {"optional.for.nullables": "true"}), "bytes")
    else:
        print("Protobuf is left out, because CONFLUENT_PLUGINS is not set.", flush=True)
    return feeds


class Copies:
    def __init__(self, suite: Suite, brokers: Brokers, worker: Debezium[Postgres], seed: int) -> None:
        self.suite = suite
        self.brokers = brokers
        self.worker = worker
        self.db = worker.db
        self.random = random.Random(seed)
        self.people = People(self.db, seed)
        self.topics: dict[str, Topic] = {}  # by the name of the connector
        for name, (config, table_format) in all_feeds(suite.cluster).items():
            self.topics[name] = Topic(suite.cluster, f"{name}.public.people", 3, table_format, "upsert")
            worker.capture(name, config | {"skipped.operations": "none", "errors.retry.timeout": "-1",
                                           "producer.override.metadata.max.age.ms": "1000"})

    def differences(self, engine: Engine, topic: Topic, where: str = "true") -> list[str]:
        wanted = {row["id"]: row for row in self.db.rows(f"SELECT * FROM people WHERE {where}")}
        assert wanted, "the database has no rows to compare"
        found = []
        for row in engine.rows(topic.table):
            place = f"the key {row['id']} from partition {row['_kafka']['partition']}, offset {row['_kafka']['offset']}"
            want = wanted.pop(row["id"], None)
            if want is None:
                found.append(f"{place} is a row too many")
                continue
            if topic.name.startswith("protobuf"):  # it has no null for a list
                want["tags"] = want["tags"] or []
            found += [f"{place} has the {name} {row.get(name)!s:.40} instead of {value!s:.40}"
                      for name, value in want.items() if str(row.get(name)) != str(value)]
        return found + [f"the key {key} is missing" for key in wanted]

    def has_arrived(self, topic: Topic) -> bool:
        self.worker.check_tasks()
        return topic.describe()["version"] > 0 and not self.differences(self.suite.duckdb, topic)

    def same_rows(self, step: str, topic: Topic, where: str = "true") -> None:
        for engine in self.suite.engines:
            with self.suite.check(f"{topic.name} {step}", engine):
                wrong = self.differences(engine, topic, where)
                assert not wrong, f"{len(wrong)} differences:\n" + "\n".join(wrong[:10])

    def compare(self, step: str) -> None:
        for topic in self.topics.values():
            with self.suite.check(f"{topic.name} {step}", self.suite.duckdb):
                wait_until("the table equals the database's", lambda: self.has_arrived(topic))
            self.same_rows(step, topic)
        rows = self.db.run("SELECT count(*) FROM people").strip()
        print(f"{step}: compared {rows} rows, after {self.people.changes} changes and {self.brokers.kills} kills", flush=True)

    def await_some_changes(self) -> None:
        self.people.await_changes(self.random.randrange(15, 150))

    def await_commits(self) -> None:
        def has_committed(topic: Topic, version: int) -> bool:
            self.worker.check_tasks()
            return topic.describe()["version"] > version
        for topic, version in [(topic, topic.describe()["version"]) for topic in self.topics.values()]:
            wait_until(f"the table of {topic.name} has another commit", lambda: has_committed(topic, version))

    def under_kills(self, step: str, action: Callable[[], object]) -> None:
        """Kills each broker once. The action comes right after one of the kills, when the tables are likely to have a backlog."""
        chosen = self.random.choice(NODES)
        with self.people.changing():
            for node in self.random.sample(NODES, len(NODES)):
                self.await_some_changes()
                self.brokers.kill(node)
                self.await_some_changes()
                if node == chosen:
                    action()
                if self.random.random() < 0.5:  # otherwise the broker may be back before others have taken over its tables
                    self.await_commits()
                self.brokers.start(node)
                self.brokers.await_ready()
            self.await_commits()
        self.compare(step)

    def add_partitions(self) -> None:
        for topic in self.topics.values():
            topic.partitions += 2
            cpnode("topic", "alter", topic.name, "--partitions", str(topic.partitions))

    def check_new_partitions(self) -> None:
        for topic in self.topics.values():
            with self.suite.check(f"keys of {topic.name} have moved to the new partitions"):
                assert {row["_kafka"]["partition"] for row in self.suite.duckdb.rows(topic.table)} == set(range(topic.partitions))

    def restore(self) -> None:
        """The restore loses deletes, and the schemas of a new column."""
        point = datetime.now(UTC).isoformat()
        with self.people.changing():
            self.db.run("DELETE FROM people WHERE id % 7 = 0; ALTER TABLE people ADD born int; UPDATE people SET born = id WHERE id < 99")
            self.await_some_changes()
        self.compare("before the restore")
        cpnode("worker", "run", "archiver")
        with self.people.changing():
            self.await_some_changes()
            self.brokers.restore(point)
            self.await_commits()
            for name, topic in self.topics.items():
                with self.suite.check(f"the restore has lost deletes of {topic.name}"):
                    assert sum(line.endswith("a row too many") for line in self.differences(self.suite.duckdb, topic)) > 30
                self.new_snapshot(name, topic)
            self.await_commits()
        self.compare("after the restore and a new snapshot")

    def new_snapshot(self, connector: str, topic: Topic) -> None:
        """Follows "Take a new snapshot" in docs/table-upserts.md."""
        self.worker.stop(connector)
        self.worker.call(f"/connectors/{connector}/offsets", method="DELETE")
        cpnode("topic", "delete-records", topic.name, "--all", "--yes")
        cpnode("table", "drop", topic.name, "--yes")
        cpnode("topic", "alter", topic.name, "--config", "table.enable=true")
        self.worker.call(f"/connectors/{connector}/resume", method="PUT")

    def erase(self) -> None:
        key = self.db.rows("SELECT min(id) AS id FROM people")[0]["id"]
        for topic in self.topics.values():
            cpnode("table", "erase", topic.name, "--key", str(key), "--yes")
            self.same_rows("after the erasure of a key", topic, f"id <> {key}")

    def run(self) -> None:
        self.compare("after the snapshot")
        for step, statements in [
                ("after a new column", "ALTER TABLE people ADD city text; UPDATE people SET city = 'Ulm' WHERE id < 99"),
                ("after a truncation", f"TRUNCATE people; {FILL}"),
                ("after the key became bigint", "ALTER TABLE people ALTER id TYPE bigint")]:
            self.under_kills(step, lambda: self.db.run(statements))
        self.under_kills("after new partitions", self.add_partitions)
        self.check_new_partitions()
        self.restore()
        self.erase()


def main() -> None:
    port, home, work, part = int(sys.argv[1]), Path(sys.argv[2]), Path(sys.argv[3]), sys.argv[4]
    seed = int(os.environ.get("SEED") or random.randrange(1 << 32))
    print(f"SEED={seed}", flush=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))  # so that the servers end too
    brokers = Brokers(os.environ["CPNODE"], port, work)
    os.environ["CPNODE_ENDPOINTS"] = brokers.addresses(HTTP, "http://")
    try:
        brokers.start_all()
        brokers.await_ready()
        cluster = Cluster(brokers.addresses(KAFKA), brokers.addresses(REGISTRY, "http://"))
        suite = Suite(cluster, first_setup(cluster, home, work))
        if part == "postgres":
            with postgres(work) as db, debezium(cluster, db, work) as worker:
                Copies(suite, brokers, worker, seed).run()
        else:
            with mysql(work) as mysql_db, debezium(cluster, mysql_db, work) as mysql_worker:
                MySQLCopies(suite, brokers, mysql_worker, seed).run()
    finally:
        brokers.kill_all()
    suite.exit()


main()
