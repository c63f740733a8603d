"""The checks of test/e2e/clients/copies mysql."""
import random
from collections.abc import Iterable
from decimal import Decimal

from binlog_events import read_events, reloads_of
from brokers import NODES, Brokers
from capture import Debezium, upsert_feeds
from engines import Engine
from formats import Json
from mysql_server import DATABASE, MySQL
from suite import Suite
from topics import Topic, wait_until

COLUMNS = "id int PRIMARY KEY, region int NOT NULL DEFAULT 1, note varchar(40), total decimal(10,2), wide decimal(65,30)"
DECIMALS = ("total", "wide")
HOT_KEYS, ALL_KEYS = 30, 1000
# The rows that end a step. There are enough of them to reach every partition.
MARKER_KEYS = range(-20, 0)
# Rounds go on beyond the minimum until each topic has had a truncation that only the binlog's positions can order.
MIN_ROUNDS, MAX_ROUNDS = 8, 24
# The statements between the two loads, in the rounds that begin a new binlog file.
FLUSHES = {3: "FLUSH LOGS; TRUNCATE people", 5: "TRUNCATE people; FLUSH LOGS"}
KILL_ROUND = 7


def values(keys: Iterable[int], note: str) -> str:
    return "people (id, note, total) VALUES " + ", ".join(f"({key}, '{note}', {key}.25)" for key in keys)


def is_same(column: str, got: object, want: str | None) -> bool:
    if got is None or want is None:
        return got is want
    if column in DECIMALS:  # the scales may differ
        return Decimal(str(got)) == Decimal(want)
    return str(got) == want


class MySQLCopies:
    def __init__(self, suite: Suite, brokers: Brokers, worker: Debezium[MySQL], seed: int) -> None:
        self.suite = suite
        self.brokers = brokers
        self.worker = worker
        self.db = worker.db
        self.random = random.Random(seed)
        self.topics: list[Topic] = []
        self.db.run(f"CREATE TABLE people ({COLUMNS}); INSERT INTO {values(self.some_keys(), 'first')}")
        for name, (config, table_format) in upsert_feeds(suite.cluster).items():
            self.topics.append(Topic(suite.cluster, f"{name}.{DATABASE}.people", 3, table_format, "upsert"))
            worker.capture(name, config | {"skipped.operations": "none", "errors.retry.timeout": "-1"})

    def some_keys(self) -> list[int]:
        return self.random.sample(range(ALL_KEYS), 300)

    def differences(self, engine: Engine, topic: Topic, columns: str, where: str) -> list[str]:
        wanted = {row["id"]: row for row in self.db.rows(f"SELECT {columns} FROM people WHERE {where}")}
        assert wanted, "the database has no rows to compare"
        found = []
        for row in engine.rows(topic.table, where):
            place = f"the key {row['id']} from partition {row['_kafka']['partition']}, offset {row['_kafka']['offset']}"
            want = wanted.pop(str(row["id"]), None)
            if want is None:
                found.append(f"{place} is a row too many, with the note {row['note']}")
                continue
            found += [f"{place} has the {name} {row.get(name)} instead of {value}"
                      for name, value in want.items() if not is_same(name, row.get(name), value)]
        return found + [f"the key {key} is missing" for key in wanted]

    def compare(self, step: str, columns: str = "*", where: str = "true") -> None:
        for topic in self.topics:
            for engine in self.suite.engines:
                with self.suite.check(f"{topic.name} {step}", engine):
                    wrong = self.differences(engine, topic, columns, where)
                    assert not wrong, f"{len(wrong)} differences:\n" + "\n".join(wrong[:10])
        print(f"{step}: compared {len(self.db.rows(f'SELECT id FROM people WHERE {where}'))} rows", flush=True)

    def table_rows(self, topic: Topic, where: str) -> list[Json]:
        self.worker.check_tasks()
        return self.suite.duckdb.rows(topic.table, where) if topic.describe()["version"] > 0 else []

    def await_markers(self, note: str) -> None:
        def has_markers(topic: Topic) -> bool:
            markers = [row for row in self.table_rows(topic, "id < 0") if row["note"] == note]
            partitions = {row["_kafka"]["partition"] for row in markers}
            return len(markers) == len(MARKER_KEYS) and len(partitions) == topic.partitions
        for topic in self.topics:
            wait_until(f"the table of {topic.name} has the markers '{note}'", lambda: has_markers(topic))

    def finish(self, step: str) -> None:
        """Each partition keeps the order of the binlog. So a table that has the markers has all earlier events, and must be right."""
        self.db.run(f"REPLACE INTO {values(MARKER_KEYS, step)}")
        self.await_markers(step)
        self.compare(step)

    def snapshot(self) -> None:
        count = len(self.db.rows("SELECT id FROM people"))
        for topic in self.topics:
            wait_until(f"the table of {topic.name} has the snapshot", lambda: len(self.table_rows(topic, "true")) >= count)
        self.compare("after the snapshot")

    def statement(self) -> str:
        key = self.random.randrange(self.random.choice([HOT_KEYS, ALL_KEYS]))
        return self.random.choice([
            f"INSERT IGNORE INTO {values(range(key, key + 3), 'inserted')}",
            f"REPLACE INTO {values([key], 'replaced')}",
            f"UPDATE people SET total = total - 0.25 WHERE id BETWEEN {key} AND {key} + 4",
            f"UPDATE people SET note = NULL WHERE id = {key}",
            f"UPDATE IGNORE people SET id = {self.random.randrange(ALL_KEYS)} WHERE id = {key}",
            f"DELETE FROM people WHERE id BETWEEN {key} AND {key} + 1"])

    def change_at_random(self) -> None:
        for _ in range(20):
            transactions = [[self.statement() for _ in range(self.random.randint(1, 5))] for _ in range(10)]
            self.db.run("".join(f"BEGIN; {'; '.join(statements)}; COMMIT;\n" for statements in transactions))
        self.finish("after random changes")

    def load(self, note: str) -> str:
        """Returns a transaction of several statements with many rows each."""
        keys = self.some_keys()
        statements = [f"INSERT IGNORE INTO {values(keys[start:start + 100], note)}" for start in range(0, len(keys), 100)]
        return f"BEGIN; {'; '.join(statements)}; COMMIT"

    def reload(self, number: int) -> None:
        """A record's timestamp is the time when Connect sends it. Events that Connect polls together are microseconds apart."""
        truncation = FLUSHES.get(number, "TRUNCATE people")
        self.db.run(f"{self.load(f'before {number}')}; {truncation}; {self.load(f'after {number}')}")
        if number == KILL_ROUND:
            node = self.random.choice(NODES)
            self.brokers.kill(node)
            self.brokers.start(node)
            self.brokers.await_ready()
        self.finish(f"after reload {number}")

    def has_had_tie(self, topic: Topic) -> bool:
        return any(reload.needs_positions() for reload in reloads_of(read_events(topic)))

    def reload_in_rounds(self) -> None:
        for number in range(1, MAX_ROUNDS + 1):
            self.reload(number)
            if number >= MIN_ROUNDS and all(map(self.has_had_tie, self.topics)):
                break
        for topic in self.topics:
            self.check_events(topic, number)

    def check_events(self, topic: Topic, rounds: int) -> None:
        """Checks that the rounds have tested something, and that Debezium's positions have the order which the tables rely on."""
        events = read_events(topic)
        reloads = reloads_of(events)
        tied = [number for number, reload in enumerate(reloads, 1) if reload.needs_positions()]
        print(f"{topic.name}: events on both sides share the truncation's timestamp in the rounds {tied} of {rounds}", flush=True)
        with self.suite.check(f"the truncations of {topic.name}"):
            assert len(reloads) == rounds, f"{len(reloads)} truncations in {rounds} rounds"
            assert tied, "no truncation shares its timestamp with events on both sides"
            assert all(reloads[number - 1].spans_files() for number in FLUSHES), "FLUSH LOGS has not begun a new file"
        with self.suite.check(f"the positions in {topic.name}"):
            assert all(reload.is_in_order() for reload in reloads), "a truncation is not between its loads"
            for partition in range(topic.partitions):
                # Connect's producer is not idempotent, so its retry after the kill can repeat a batch. The first copies must be in order.
                positions = list(dict.fromkeys(event.position for event in events if event.partition == partition))
                assert positions == sorted(positions), f"they go back in partition {partition}"

    def write_wide_decimal(self) -> None:
        self.db.run("UPDATE people SET wide = 150000000.25 WHERE id >= 0 ORDER BY id LIMIT 1")
        self.finish("after a DECIMAL(65,30)")

    def check_nothing_missed(self) -> None:
        for topic in self.topics:
            with self.suite.check(f"the table of {topic.name} has missed nothing"):
                missed = topic.describe().get("missed") or {}
                assert not missed.get("rows"), missed

    def alter(self, change: str, key: int, cause: str, name: str | None = None) -> None:
        """Makes a change that a table cannot follow, and updates a marker. The table must report the cause, with the name if given."""
        total = 5000 - key
        self.db.run(f"ALTER TABLE people {change}; UPDATE people SET total = {total} WHERE id = {key}")
        for topic in self.topics:
            wait_until(f"the table of {topic.name} has the update",
                       lambda: any(is_same("total", row["total"], str(total)) for row in self.table_rows(topic, f"id = {key}")))
            topic.await_table()
            with self.suite.check(f"the table of {topic.name} reports {change}"):
                missed = topic.describe().get("missed") or {}
                names = [field["name"] for field in missed.get("fields") or [] if field["cause"] == cause and field["text"]]
                assert name in names if name else names, f"no field with the cause {cause} in {missed}"

    def run(self) -> None:
        self.snapshot()
        self.change_at_random()
        self.reload_in_rounds()
        self.write_wide_decimal()
        self.check_nothing_missed()

        # No event gives the other rows a value under the new name.
        self.alter("RENAME COLUMN note TO remark", -1, "dropped", "note")
        self.compare("after a renamed column, in the other columns", columns="id, region, total")
        self.compare("after a renamed column, in the updated row", where="id = -1")
        # The updated row is now there under both of its keys.
        self.alter("DROP PRIMARY KEY, ADD PRIMARY KEY (id, region)", -2, "key_changed")
        self.compare("after a changed key, in the other rows", columns="id, region, total", where="id <> -2")
