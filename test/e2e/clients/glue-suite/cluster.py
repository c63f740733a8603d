"""cpnode processes whose object store and Glue are moto."""
import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

CPNODE = os.environ["CPNODE"]
ENDPOINT = os.environ["AWS_ENDPOINT_URL"]
DATABASE = "lake"
GLUE_FLAGS = ["--table.glue.database", DATABASE, "--table.glue.endpoint", ENDPOINT, "--table.glue.account.id", "123456789012",
              "--table.glue.role.arn", "arn:aws:iam::123456789012:role/cpnode-glue"]


def wait_for(what: str, holds: Callable[[], Any]) -> None:
    deadline = time.monotonic() + 120
    while not holds():
        assert time.monotonic() < deadline, f"not after 2 minutes: {what}"
        time.sleep(0.2)


def cpnode(*args: str, stdin: str = "", check: bool = True) -> str:
    done = subprocess.run([CPNODE, *args], input=stdin, capture_output=True, text=True, timeout=180)
    assert done.returncode == 0 or not check, f"cpnode {' '.join(args)}: {done.stdout}{done.stderr}"
    return done.stdout


def store_config(work: Path, bucket: str) -> str:
    path = work / f"{bucket}.yaml"
    path.write_text(f"object.store.url: s3://{bucket}/prod\nobject.store.endpoint: {ENDPOINT}\n")
    return str(path)


class Node:
    def __init__(self, work: Path, name: str, port: int, bucket: str) -> None:
        self.name = name
        self.kafka, self.http, self.raft = (f"127.0.0.1:{port + i}" for i in range(3))
        self.log = work / f"{name}.log"
        self.identity = ["--config", store_config(work, bucket), "--data-dir", str(work / name), "--node-id", name,
                         "--raft-advertise", self.raft]
        self.process: subprocess.Popen[bytes] | None = None

    def start(self, *flags: str) -> None:
        listeners = ["--raft-addr", self.raft, "--http-addr", self.http, "--kafka.listen.addr", self.kafka]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen([CPNODE, "serve", *self.identity, *listeners, *GLUE_FLAGS, *flags], stdout=log, stderr=log)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None


class Cluster:
    def __init__(self, nodes: list[Node]) -> None:
        self.nodes = nodes

    def start(self) -> None:
        peers = ["--peers", ",".join(f"{node.name}={node.raft}" for node in self.nodes)] if len(self.nodes) > 1 else []
        for node in self.nodes:
            node.start(*peers)
        wait_for("the cluster is ready", lambda: self.run("topic", "list", "-o", "json", check=False))

    def kill(self) -> None:
        for node in self.nodes:
            node.kill()

    def run(self, *args: str, stdin: str = "", check: bool = True) -> str:
        endpoints = ",".join(f"http://{node.http}" for node in self.nodes if node.process)
        return cpnode(*args, "--endpoints", endpoints, stdin=stdin, check=check)

    def json(self, *args: str) -> Any:
        """Returns the output of a command, which may report a problem, or None if the command has failed."""
        return json.loads(self.run(*args, "-o", "json", check=False) or "null")

    def leader(self) -> Node:
        name = self.json("cluster", "status")["leader_id"]
        return next(node for node in self.nodes if node.name == name)

    def is_published(self, topic: str) -> bool:
        """Reports whether Glue has all records of a topic."""
        table = self.json("table", "describe", topic) or {}
        glue = table.get("glue", {})
        has_all_records = all(p["offset"] == p["end_offset"] for p in table.get("partitions", []))
        is_current = glue.get("version") == table.get("version") and glue.get("name") == table.get("name")
        return bool(glue) and has_all_records and is_current and "problem" not in glue
