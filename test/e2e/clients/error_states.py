"""error_states.py KAFKA CPNODE BUCKET_PID DIRECTORY CLIENT=HOME... is the comparison of the script errors.

Each state gets a process of the client, with the arguments ADDRESS ROLE TOPIC... The process prints "ready" once it works, "requests N"
with its total five times a second, and a line with WARN or ERROR for each warning that its library logs or reports. The roles are:

  consume    reads partition 0 of each topic, with assign
  overshoot  reads from an offset beyond the end, without a reset policy
  produce    sends ten records a second
  transact   commits ten transactions a second, with the topic's name as its transactional id
  stream     counts the records of a topic in Kafka Streams, and replaces a thread that fails (Java only)
"""
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.admin import (AclBinding, AclOperation, AclPermissionType, AdminClient, NewTopic, ResourcePatternType,
                                   ResourceType)

WINDOW_SECONDS = 20
# The requests with which a client learns of its state are not counted, since they do not last.
ONSET_SECONDS = 3
# Kafka has no object store to compare with. These bounds are per second: twice the ten requests of a healthy producer, and the warnings
# of a client with a backoff of 100 ms.
STORE_REQUESTS, STORE_WARNINGS = 20, 10


@dataclass(frozen=True)
class Counts:
    requests: int
    warnings: int


class Cluster:
    """The administrator's view of Kafka or cpnode."""

    def __init__(self, name: str, address: str) -> None:
        self.name = name
        self.address = address
        self.config = {"bootstrap.servers": address, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
                       "sasl.username": "admin", "sasl.password": "password", "log_level": 0}
        self.admin = AdminClient(self.config)
        for resource in ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID:
            self.add_acl(resource, "*", AclPermissionType.ALLOW)

    def add_acl(self, resource: ResourceType, name: str, permission: AclPermissionType) -> None:
        acl = AclBinding(resource, name, ResourcePatternType.LITERAL, "User:app", "*", AclOperation.ALL, permission)
        await_all(self.admin.create_acls([acl]))

    def create(self, topics: list[str], config: dict[str, str]) -> None:
        await_all(self.admin.create_topics([NewTopic(topic, 1, config=config) for topic in topics]))
        producer = Producer(self.config)
        for topic in topics:
            producer.produce(topic, key="key", value="value")
        assert producer.flush(60) == 0, "the first records were not written"

    def delete(self, topic: str) -> None:
        await_all(self.admin.delete_topics([topic]))

    def revoke(self, topic: str) -> None:
        self.add_acl(ResourceType.TOPIC, topic, AclPermissionType.DENY)

    def fence(self, topic: str) -> None:
        Producer({**self.config, "transactional.id": topic}).init_transactions(60)


def await_all(futures: dict[object, Future[None]]) -> None:
    for future in futures.values():
        future.result(60)


@dataclass(frozen=True)
class State:
    name: str
    role: str
    topics: int
    # cause puts the last of the topics into the state. Without it, the state begins when the client starts.
    cause: Callable[[Cluster, str], None] | None = None
    topics_exist: bool = True


STATES = [
    State("one of two topics deleted", "consume", 2, Cluster.delete),
    State("only topic deleted", "consume", 1, Cluster.delete),
    State("producer's topic deleted", "produce", 1, Cluster.delete),
    State("ACL of one of two topics revoked", "consume", 2, Cluster.revoke),
    State("producer's ACL revoked", "produce", 1, Cluster.revoke),
    State("offset out of range", "overshoot", 1),
    State("fenced producer", "transact", 1, Cluster.fence),
    State("missing Streams source", "stream", 1, topics_exist=False),
    State("starting Streams thread", "stream", 1),
]


class Process:
    """One client in one state."""

    def __init__(self, client: str, home: str, cluster: Cluster, role: str, topics: list[str], log: Path) -> None:
        command = {
            "java": ["java", "-Xmx160m", "-cp", f"lib/*:{log.parent}:{log.parent}/*", "Errors"],
            "confluent-kafka": ["python3", "errors.py"],
            "franz-go": ["./client"],
        }[client] + [cluster.address, *(["errors"] if client == "franz-go" else []), role, *topics]
        self.log = log
        self.topics = topics
        with log.open("w") as output:
            environment = {**os.environ, "PYTHONPATH": "lib", "KAFKA_LOG_LEVEL": "WARN", "STATE_DIRECTORY": str(log.parent)}
            self.process = subprocess.Popen(command, cwd=home, stdout=output, stderr=output, env=environment)

    def await_ready(self) -> None:
        deadline = time.monotonic() + 180
        while "ready" not in self.log.read_text().splitlines():
            assert self.process.poll() is None and time.monotonic() < deadline, f"{self.log} is not ready:\n{self.log.read_text()[-2000:]}"
            time.sleep(0.1)

    def counts(self) -> Counts:
        assert self.process.poll() is None, f"{self.log} has ended:\n{self.log.read_text()[-2000:]}"
        lines = self.log.read_text().split("\n")[:-1]
        totals = [int(line.split()[1]) for line in lines if line.startswith("requests ")]
        return Counts(max(totals, default=0), sum("WARN" in line or "ERROR" in line for line in lines))

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()


def since(process: Process, before: Counts) -> Counts:
    after = process.counts()
    return Counts(after.requests - before.requests, after.warnings - before.warnings)


def measure(client: str, home: str, cluster: Cluster, states: list[State], directory: Path) -> list[Counts]:
    """Runs the states side by side, and returns what the client did in each."""
    processes: list[Process] = []
    try:
        for number, state in enumerate(states):
            topics = [f"{client}-{number}-{i}" for i in range(state.topics)]
            if state.topics_exist:
                cluster.create(topics, {})
            processes.append(Process(client, home, cluster, state.role, topics, directory / f"{cluster.name}-{topics[0]}.out"))
        for process in processes:
            process.await_ready()
        for state, process in zip(states, processes):
            if state.cause:
                state.cause(cluster, process.topics[-1])
        time.sleep(ONSET_SECONDS)
        # The warnings of a Streams thread count from its start.
        starts = [process.counts() for process in processes]
        starts = [Counts(start.requests, 0) if state.role == "stream" else start for state, start in zip(states, starts)]
        time.sleep(WINDOW_SECONDS)
        return [since(process, start) for process, start in zip(processes, starts)]
    finally:
        for process in processes:
            process.stop()


def report(client: str, state: str, counts: Counts, reference: str, limit: Counts) -> bool:
    passes = counts.requests <= limit.requests and counts.warnings <= limit.warnings
    print(f"{'ok    ' if passes else 'FAILED'} {client:16}{state:36}{counts.requests:7} requests{counts.warnings:7} warnings; {reference}",
          flush=True)
    return passes


def compare(client: str, home: str, kafka: Cluster, cpnode: Cluster, directory: Path) -> list[bool]:
    states = [state for state in STATES if state.role != "stream" or client == "java"]
    on_kafka = measure(client, home, kafka, states, directory)
    on_cpnode = measure(client, home, cpnode, states, directory)
    # A count of 0 is taken as 1, because a single periodic request or warning can fall on either side of the window's end.
    return [
        report(client, state.name, ours, f"Kafka {theirs.requests} and {theirs.warnings}",
               Counts(2 * max(theirs.requests, 1), 2 * max(theirs.warnings, 1)))
        for state, theirs, ours in zip(states, on_kafka, on_cpnode)
    ]


def check_unavailable_store(homes: dict[str, str], cpnode: Cluster, bucket_pid: int, directory: Path) -> list[bool]:
    cases = [(client, role) for client in homes for role in ("consume", "produce")]
    cpnode.create([f"store-{client}-{role}" for client, role in cases], {"diskless.latency": "bucket"})
    os.kill(bucket_pid, signal.SIGKILL)
    processes = [Process(client, homes[client], cpnode, role, [f"store-{client}-{role}"], directory / f"store-{client}-{role}.out")
                 for client, role in cases]
    try:
        while not all(process.counts().requests for process in processes):
            time.sleep(0.1)
        starts = [process.counts() for process in processes]
        time.sleep(2 * WINDOW_SECONDS)  # uploads are retried for a while before a client sees the first error
        limit = Counts(2 * WINDOW_SECONDS * STORE_REQUESTS, 2 * WINDOW_SECONDS * STORE_WARNINGS)
        results = []
        for (client, role), process, start in zip(cases, processes, starts):
            assert "ready" not in process.log.read_text().splitlines(), f"{process.log}: the client did not need the store"
            reference = f"at most {limit.requests} and {limit.warnings}"
            results.append(report(client, f"unavailable store, {role}", since(process, start), reference, limit))
        return results
    finally:
        for process in processes:
            process.stop()


def main() -> None:
    kafka_address, cpnode_address, bucket_pid, directory, *clients = sys.argv[1:]
    homes = {client: home for client, home in (item.split("=", 1) for item in clients)}
    kafka = Cluster("kafka", kafka_address)
    cpnode = Cluster("cpnode", cpnode_address)
    results = [passes for client, home in homes.items() for passes in compare(client, home, kafka, cpnode, Path(directory))]
    results += check_unavailable_store(homes, cpnode, int(bucket_pid), Path(directory))
    print(f"{sum(results)} of {len(results)} states are within their limits")
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
