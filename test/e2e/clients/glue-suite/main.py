"""main.py FIRST_PORT ENGINES_HOME WORK: the steps of test/e2e/clients/glue."""
import json
import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import boto3

from cluster import DATABASE, ENDPOINT, Cluster, Node, cpnode, store_config, wait_for
from readers import PyIceberg, Reader, Row, Spark, Trino

# The topics, with the configs of their tables.
TOPICS = {"events": [], "people": ["table.mode=upsert"], "people_v3": ["table.mode=upsert", "table.format.version=3"]}
KEYS = 7


class Suite:
    def __init__(self, port: int, home: Path, work: Path) -> None:
        self.work = work
        self.original = Cluster([Node(work, name, port + 3 * i, "records") for i, name in enumerate("abc")])
        self.drill = Cluster([Node(work, "drill", port + 9, "copy")])
        self.standby = Cluster([Node(work, "standby", port + 12, "copy")])
        self.cluster = self.original
        self.glue = boto3.client("glue", endpoint_url=ENDPOINT)
        self.pyiceberg = PyIceberg()
        self.readers: list[Reader] = [self.pyiceberg, Trino(work)]
        if not os.environ.get("NO_SPARK"):
            self.readers.append(Spark(home, work))
        self.names = {topic: topic for topic in TOPICS}
        self.records: list[Row] = []  # which each topic has got, without those that were erased
        self.sent = 0

    def pairs(self) -> list[tuple[Reader, str]]:
        """Returns each reader with each topic that it can read. Trino 476 rejects deletion vectors."""
        return [(reader, topic) for reader in self.readers for topic in TOPICS if not (isinstance(reader, Trino) and topic == "people_v3")]

    def expected(self, topic: str, records: list[Row]) -> list[Row]:
        return sorted(records if topic == "events" else dict(records).items())

    def produce(self, count: int, **fields: Any) -> None:
        records = [(number % KEYS, f"note {number}") for number in range(self.sent, self.sent + count)]
        self.sent += count
        self.records += records
        lines = "".join(f"{key}={json.dumps({'id': key, 'note': note, **fields})}\n" for key, note in records)
        for topic in TOPICS:
            self.cluster.run("topic", "produce", topic, "-K", "=", stdin=lines)

    def compare_now(self) -> None:
        for reader in self.readers:
            assert reader.tables() == sorted(self.names.values()), (reader, reader.tables())
        for reader, topic in self.pairs():
            rows = reader.rows(self.names[topic])
            assert rows == self.expected(topic, self.records), (reader, topic, rows)

    def compare(self) -> None:
        for topic in TOPICS:
            wait_for(f"Glue has all of {topic}", lambda: self.cluster.is_published(topic))
        self.compare_now()

    def entry(self, topic: str) -> Any:
        return self.glue.get_table(DatabaseName=DATABASE, Name=self.names[topic])["Table"]

    def writers(self) -> set[str]:
        return {self.entry(topic)["Parameters"]["cpnode.cluster.id"] for topic in TOPICS}

    def create(self) -> None:
        for bucket in "records", "copy":
            boto3.client("s3", endpoint_url=ENDPOINT).create_bucket(Bucket=bucket)
        self.glue.create_database(DatabaseInput={"Name": DATABASE})
        self.cluster.start()
        for topic, configs in (TOPICS | {"private": ["table.glue.enable=false"]}).items():
            configs = ["table.enable=true", "table.format=json", "table.max.lag.ms=1000", *configs]
            self.cluster.run("topic", "create", topic, "--partitions", "1", *[f"--config={config}" for config in configs])
        self.produce(10)
        self.compare()

    def read_during_commits(self) -> None:
        """Each read must show a prefix of the topic, and no shorter one than the read before."""
        seen = dict.fromkeys(self.pairs(), 0)
        first = len(self.records)

        def keep_producing() -> None:
            for _ in range(6):
                self.produce(3)
                wait_for("a commit", lambda: self.cluster.is_published("events"))

        with ThreadPoolExecutor() as pool:
            producer = pool.submit(keep_producing)
            while not producer.done():
                for reader, topic in seen:
                    rows = reader.rows(topic)
                    length = 1 + max(int(note.split()[1]) for _, note in rows)
                    assert length >= seen[reader, topic] and rows == self.expected(topic, self.records[:length]), (reader, topic, rows)
                    seen[reader, topic] = length
            producer.result()
        assert max(seen.values()) > first, "no read has seen a commit"
        self.compare()

    def add_column(self) -> None:
        self.produce(2, tags=["new"])
        self.compare()
        listed = {column["Name"]: column["Type"] for column in self.entry("events")["StorageDescriptor"]["Columns"]}
        assert listed["tags"] == "array<string>", listed
        for reader in self.readers:
            assert reader.columns("events") == list(listed), reader

    def rename(self) -> None:
        self.cluster.run("table", "rename", "events", "history")
        self.names["events"] = "history"
        self.compare()

    def erase(self) -> None:
        """The rows must be gone as soon as the command returns."""
        for topic in TOPICS:
            self.cluster.run("table", "erase", topic, "--key", "3", "--yes")
            for reader in [reader for reader, readable in self.pairs() if readable == topic]:
                assert all(key != 3 for key, _ in reader.rows(self.names[topic])), (reader, topic)
        self.records = [record for record in self.records if record[0] != 3]
        self.compare_now()

    def write_as_another_engine(self) -> None:
        pointer = self.entry("people")["Parameters"]["metadata_location"]
        with self.pyiceberg.load("people").transaction() as transaction:
            transaction.set_properties(foreign="true")
        assert self.entry("people")["Parameters"]["metadata_location"] != pointer
        self.cluster.run("worker", "run", "glue-publisher")
        assert "foreign" not in self.pyiceberg.load("people").properties
        assert "another writer had moved the pointer" in self.cluster.run("table", "describe", "people")
        self.compare()

    def change_leader(self) -> None:
        self.produce(4)
        self.cluster.leader().kill()
        wait_for("a new leader", lambda: self.cluster.json("topic", "list"))
        self.produce(4)
        self.compare()

    def run_drill(self) -> None:
        self.cluster.run("worker", "run", "archiver")
        cpnode("archive", "mirror", "--config", store_config(self.work, "records"), "--target", "s3://copy/prod",
               "--target-config", store_config(self.work, "copy"), "--once")
        writers = self.writers()
        cpnode("restore", "--from-bucket", "--read-only", "--yes", *self.drill.nodes[0].identity)
        self.drill.start()
        try:
            self.drill.run("worker", "run", "glue-publisher")
        except AssertionError as rejection:
            assert "does not contact Glue" in str(rejection), rejection
        else:
            raise AssertionError("the drill has run the publisher")
        assert self.writers() == writers, "the drill has published"
        self.drill.kill()

    def fail_over(self) -> None:
        """The copy does not have the last records, so the pointers go back."""
        copied = list(self.records)
        self.produce(5)
        self.compare()
        self.original.kill()
        self.records = copied
        cpnode("restore", "--from-bucket", "--yes", "--force", *self.standby.nodes[0].identity)
        self.cluster = self.standby
        self.cluster.start()
        wait_for("the takeover", lambda: all(self.entry(t)["Parameters"]["metadata_location"].startswith("s3://copy/") for t in TOPICS))
        self.compare()
        self.produce(5)
        self.compare()

    def bring_back_old_cluster(self) -> None:
        writers = self.writers()
        self.original.start()
        wait_for("the old cluster ends", lambda: all("this cluster has ended" in node.log.read_text() for node in self.original.nodes))
        assert self.writers() == writers
        self.compare_now()
        self.original.kill()

    def drop_and_undelete(self) -> None:
        self.cluster.run("table", "drop", "people", "--yes")
        wait_for("the removal", lambda: "people" not in self.pyiceberg.tables())
        self.cluster.run("table", "undelete", "people")
        self.compare()

    def run(self) -> None:
        try:
            for step in (self.create, self.read_during_commits, self.add_column, self.rename, self.erase, self.write_as_another_engine,
                         self.change_leader, self.run_drill, self.fail_over, self.bring_back_old_cluster, self.drop_and_undelete):
                step()
                print(f"ok: {step.__name__.replace('_', ' ')}", flush=True)
        finally:
            for cluster in self.original, self.drill, self.standby:
                cluster.kill()


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("timed out"))  # so that the nodes are killed
    Suite(int(sys.argv[1]), Path(sys.argv[2]), Path(sys.argv[3])).run()
