"""Debezium feeds upsert tables while the database changes at random. The engines must return exactly PostgreSQL's rows."""
import random

from capture import Debezium, avro_converter, debezium, json_converter, postgres
from engines import Engine
from formats import Json
from suite import Suite
from topics import Topic, cpnode, wait_until

# The notes are so large that PostgreSQL stores them outside the row, and Debezium leaves them out of an update that keeps them.
NOTE = "(SELECT string_agg(md5(random()::text), '') FROM generate_series(1, 300))"


class Copies:
    def __init__(self, suite: Suite, worker: Debezium) -> None:
        self.suite = suite
        self.worker = worker
        self.db = worker.db
        self.columns = ["id", "total", "note", "tags"]
        self.db.run("""CREATE TABLE people (id int PRIMARY KEY, total numeric(10,2), note text, tags text[]);
                       ALTER TABLE people ALTER note SET STORAGE EXTERNAL, ALTER tags SET STORAGE EXTERNAL""")
        self.change()  # for the snapshot
        self.feeds = {"copy_avro": (avro_converter(suite.cluster), "bytes"), "copy_json": (json_converter(), "json"),
                      "copy_plain": (json_converter({"schemas.enable": "false"}) | {"decimal.handling.mode": "string"}, "json")}
        self.topics = [Topic(suite.cluster, f"{name}.public.people", 3, table_format, "upsert")
                       for name, (_, table_format) in self.feeds.items()]
        for name, (config, _) in self.feeds.items():
            worker.capture(name, config | {"skipped.operations": "none"})

    def change(self) -> None:
        statements = []
        for _ in range(150):
            key = random.randrange(60)
            statements.append(random.choice([
                f"INSERT INTO people (id, total, note, tags) VALUES ({key}, {key}.25, {NOTE}, ARRAY[{NOTE}]) ON CONFLICT DO NOTHING",
                f"INSERT INTO people (id, note) VALUES ({key}, 'short') ON CONFLICT DO NOTHING",
                f"UPDATE people SET total = total + 1.5 WHERE id = {key}",
                f"UPDATE people SET total = total - 0.25 WHERE id % 20 = {key}",
                f"UPDATE people SET note = {NOTE} WHERE id = {key}",
                f"DELETE FROM people WHERE id = {key}"]))
        self.db.run(";\n".join(statements))

    def texts(self, rows: list[Json]) -> list[list[str]]:
        return sorted([str(row.get(name)) for name in self.columns] for row in rows)

    def equals_database(self, engine: Engine, topic: Topic) -> bool:
        return self.texts(engine.rows(topic.table)) == self.texts(self.db.rows("SELECT * FROM people"))

    def compare(self, step: str, engines: list[Engine]) -> None:
        for topic in self.topics:
            def has_arrived() -> bool:
                self.worker.check_tasks()
                return topic.describe()["version"] > 0 and self.equals_database(self.suite.duckdb, topic)
            with self.suite.check(f"{topic.name} {step}", self.suite.duckdb):
                wait_until("the table equals the database's", has_arrived)
            for engine in engines:
                with self.suite.check(f"{topic.name} {step}", engine):
                    assert self.equals_database(engine, topic)

    def run(self) -> None:
        self.compare("after the snapshot", [])
        for statement in ("ALTER TABLE people ADD city text; UPDATE people SET city = 'Ulm' WHERE id < 9",
                          "TRUNCATE people", "ALTER TABLE people ALTER id TYPE bigint"):
            self.change()
            if "ALTER id" in statement:  # the keys then go to other partitions, so the manual asks for a table without a backlog
                self.compare("before the keys change", [])
            self.db.run(statement)
            self.change()
            self.columns = list(self.db.rows("SELECT * FROM people LIMIT 1")[0])
            self.compare(f"after {statement}", self.suite.engines)
        self.erase()

    def erase(self) -> None:
        key = self.db.rows("SELECT min(id) AS id FROM people")[0]["id"]
        for topic in self.topics:
            cpnode("table", "erase", topic.name, "--key", str(key), "--yes")
            for engine in self.suite.engines:
                with self.suite.check(f"the erasure of a key of {topic.name}", engine):
                    assert self.texts(engine.rows(topic.table)) == self.texts(self.db.rows(f"SELECT * FROM people WHERE id <> {key}"))


def copies(suite: Suite) -> None:
    work = suite.setup.work
    with postgres(work) as db, debezium(suite.cluster, db, work) as worker:
        Copies(suite, worker).run()
