"""A PostgreSQL server, and a Kafka Connect worker in which Debezium captures a database. Both use loopback, and end with their context."""
import json
import os
import shutil
import signal
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from decimal import Decimal
from pathlib import Path
from typing import Any, Generic, Protocol, TypeVar

from formats import Json
from topics import Cluster, wait_until

# Confluent's converters are not on Maven Central. Whoever has them names their plugin.path here.
CONFLUENT_PLUGINS = os.environ.get("CONFLUENT_PLUGINS", "")
CONFLUENT_CLASSES = {"avro": "AvroConverter", "json": "JsonSchemaConverter", "protobuf": "ProtobufConverter"}


def converter(name: str, options: Json) -> Json:
    """Returns the configs of a connector whose keys and values have this converter."""
    own = {"": name} | {f".{option}": value for option, value in options.items()}
    return {f"{part}.converter{suffix}": value for part in ("key", "value") for suffix, value in own.items()}


def json_converter(options: Json | None = None) -> Json:
    return converter("org.apache.kafka.connect.json.JsonConverter", {"schemas.enable": "true"} | (options or {}))


def avro_converter(cluster: Cluster) -> Json:
    """Apicurio's converter, with the framing of Confluent's."""
    return converter("io.apicurio.registry.utils.converter.AvroConverter", {
        "apicurio.registry.schema-resolver": "ConfluentResolver", "schema.registry.url": cluster.registry_url,
        "apicurio.registry.as-confluent": "true", "apicurio.registry.headers.enabled": "false"})


def confluent_converter(cluster: Cluster, package: str, options: Json | None = None) -> Json:
    name = f"io.confluent.connect.{package}.{CONFLUENT_CLASSES[package]}"
    return converter(name, {"schema.registry.url": cluster.registry_url} | (options or {}))


def upsert_feeds(cluster: Cluster) -> dict[str, tuple[Json, str]]:
    """Returns the config of each connector that needs no plugin of Confluent's, and the format of its table."""
    return {"avro": (avro_converter(cluster), "bytes"), "json": (json_converter(), "json"),
            "plain": (json_converter({"schemas.enable": "false"}) | {"decimal.handling.mode": "string"}, "json")}


def installed(folder: str) -> Path:
    """Installs what a folder of test/e2e/clients lists, unless the cache has it, and returns its place."""
    return Path(subprocess.check_output([Path(__file__).parents[1] / "run", "--home", folder], text=True).strip())


@contextmanager
def running(command: list[Any], log: Path, stop: signal.Signals, **options: Any) -> Iterator[subprocess.Popen[bytes]]:
    with log.open("ab") as output, subprocess.Popen(command, stdout=output, stderr=output, **options) as process:
        try:
            yield process
        finally:
            process.send_signal(stop)


def server_programs() -> Path:
    """Debian keeps them out of the PATH."""
    debian = sorted(Path("/usr/lib/postgresql").glob("*/bin/initdb"))
    initdb = shutil.which("initdb") or (debian and debian[-1])
    assert initdb, "PostgreSQL's initdb is missing: install the server (Debian's package is postgresql)"
    return Path(initdb).resolve().parent


class Postgres:
    def __init__(self) -> None:
        self.port = os.environ["POSTGRES_PORT"]
        self.programs = server_programs()
        self.address = ["-h", "127.0.0.1", "-p", self.port, "-U", "postgres"]

    def run(self, statements: str) -> str:
        command = [self.programs / "psql", *self.address, "-XAtq", "-v", "ON_ERROR_STOP=1"]
        done = subprocess.run(command, input=statements, capture_output=True, text=True, timeout=60)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def rows(self, query: str) -> list[Json]:
        return json.loads(self.run(f"SELECT coalesce(json_agg(r), '[]') FROM ({query}) r"), parse_float=Decimal)

    def is_ready(self) -> bool:
        return subprocess.run([self.programs / "pg_isready", "-q", *self.address], timeout=60).returncode == 0

    def connector_config(self, name: str) -> Json:
        return {"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput", "slot.name": name,
                "database.port": self.port, "database.user": "postgres", "database.dbname": "postgres"}


@contextmanager
def postgres(work: Path) -> Iterator[Postgres]:
    db = Postgres()
    user = "nobody" if os.getuid() == 0 else None  # the server refuses to run as root
    with tempfile.TemporaryDirectory() as folder:
        if user:
            shutil.chown(folder, user)
        initdb = [db.programs / "initdb", "-D", folder, "-U", "postgres", "--auth=trust", "--no-sync", "--no-locale", "-E", "UTF8"]
        subprocess.run(initdb, user=user, cwd=folder, check=True, stdout=subprocess.DEVNULL, timeout=120)
        settings = ["listen_addresses=127.0.0.1", f"port={db.port}", "unix_socket_directories=", "wal_level=logical", "fsync=off",
                    "timezone=UTC", "max_replication_slots=20", "max_wal_senders=20"]
        command = [db.programs / "postgres", "-D", folder, *[f"--{setting}" for setting in settings]]
        with running(command, work / "postgres.log", signal.SIGQUIT, user=user, cwd=folder) as server:
            wait_until("PostgreSQL is ready", lambda: server.poll() is not None or db.is_ready())
            assert server.poll() is None, "PostgreSQL has ended: see postgres.log"
            db.run("CREATE PUBLICATION dbz_publication FOR ALL TABLES")  # several connectors would race to create it
            yield db


class Database(Protocol):
    def connector_config(self, name: str) -> Json: ...


DB = TypeVar("DB", bound=Database)


class Debezium(Generic[DB]):
    def __init__(self, db: DB) -> None:
        self.db = db
        self.url = f"http://127.0.0.1:{os.environ['CONNECT_PORT']}"

    def call(self, path: str, body: Json | None = None, method: str | None = None) -> Any:
        data = body and json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, {"Content-Type": "application/json"}, method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120) as response:
            return json.loads(response.read() or "null")

    def is_ready(self) -> bool:
        try:
            return self.call("/health")["status"] == "healthy"
        except OSError:
            return False

    def capture(self, name: str, config: Json) -> None:
        """Starts a connector that writes each table to the topic NAME.SCHEMA.TABLE."""
        common = {"topic.prefix": name, "database.hostname": "127.0.0.1"}
        self.call("/connectors", {"name": name, "config": common | self.db.connector_config(name) | config})

    def stop(self, name: str) -> None:
        def has_stopped() -> bool:
            status = self.call(f"/connectors/{name}/status")
            return status["connector"]["state"] == "STOPPED" and not status["tasks"]
        self.call(f"/connectors/{name}/stop", method="PUT")
        wait_until(f"the connector {name} has stopped", has_stopped)

    def check_tasks(self) -> None:
        for name, connector in self.call("/connectors?expand=status").items():
            for task in connector["status"]["tasks"]:
                assert task["state"] != "FAILED", f"the connector {name} has failed: {task['trace']}"


@contextmanager
def debezium(cluster: Cluster, db: DB, work: Path) -> Iterator[Debezium[DB]]:
    home = installed("debezium-worker")
    worker = Debezium(db)
    properties = json_converter() | {"bootstrap.servers": cluster.broker, "listeners": worker.url, "plugin.discovery": "service_load",
                                     "offset.storage.file.filename": work / "offsets"}
    if CONFLUENT_PLUGINS:  # their jars have no service manifests, so the worker has to scan them
        properties |= {"plugin.path": CONFLUENT_PLUGINS, "plugin.discovery": "hybrid_warn"}
    (work / "worker.properties").write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
    command = ["java", "-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
               "-cp", f"{home}/classes:{home}/lib/*", "org.apache.kafka.connect.cli.ConnectStandalone", work / "worker.properties"]
    with running(command, work / "worker.log", signal.SIGKILL) as process:
        wait_until("Kafka Connect is ready", lambda: process.poll() is not None or worker.is_ready())
        assert process.poll() is None, "Kafka Connect has ended: see worker.log"
        yield worker
