"""A MySQL server with a binlog. It listens on loopback, and ends with its context."""
import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from capture import installed, running
from formats import Json
from topics import wait_until

DATABASE = "shop"
Row = dict[str, str | None]


class MySQL:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.port = os.environ["MYSQL_PORT"]
        self.home = installed("mysql-server") / "lib"
        self.client = [str(self.home / "bin/mysql"), "--no-defaults", "--protocol=tcp", "--host=127.0.0.1", f"--port={self.port}",
                       "--user=root", "--ssl-mode=disabled", "--batch"]
        self.connectors = 0

    def run(self, statements: str, database: str = DATABASE) -> str:
        done = subprocess.run([*self.client, database], input=statements, capture_output=True, text=True, timeout=60)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def rows(self, query: str) -> list[Row]:
        """Returns the values as the client prints them."""
        lines = [line.split("\t") for line in self.run(query).splitlines()]
        return [{name: None if text == "NULL" else text for name, text in zip(lines[0], line, strict=True)} for line in lines[1:]]

    def is_ready(self) -> bool:
        return subprocess.run([*self.client, "--execute=SELECT 1"], capture_output=True, timeout=60).returncode == 0

    def connector_config(self, name: str) -> Json:
        """Each connector is a replica to the server, and so needs a server id of its own."""
        self.connectors += 1
        return {"connector.class": "io.debezium.connector.mysql.MySqlConnector", "database.port": self.port, "database.user": "root",
                "database.server.id": str(100 + self.connectors), "database.include.list": DATABASE, "include.schema.changes": "false",
                "schema.history.internal": "io.debezium.storage.file.history.FileSchemaHistory",
                "schema.history.internal.file.filename": str(self.folder / f"{name}.history")}


@contextmanager
def mysql(work: Path) -> Iterator[MySQL]:
    with tempfile.TemporaryDirectory() as folder:
        db = MySQL(Path(folder))
        settings = [f"basedir={db.home}", f"datadir={folder}/data", f"socket={folder}/socket", "bind-address=127.0.0.1", f"port={db.port}",
                    "mysqlx=off", "secure-file-priv=NULL", "log-bin=binlog", "default-time-zone=+00:00", "sync-binlog=0",
                    "innodb-flush-log-at-trx-commit=0"]
        if os.getuid() == 0:  # the server runs as root only on request
            settings.append("user=root")
        command = [str(db.home / "bin/mysqld"), "--no-defaults", *[f"--{setting}" for setting in settings]]
        done = subprocess.run([*command, "--initialize-insecure"], capture_output=True, text=True, timeout=120)
        assert done.returncode == 0, done.stderr
        with running(command, work / "mysql.log", signal.SIGKILL) as server:
            wait_until("MySQL is ready", lambda: server.poll() is not None or db.is_ready())
            assert server.poll() is None, "MySQL has ended: see mysql.log"
            db.run(f"CREATE DATABASE {DATABASE}", "mysql")
            yield db
