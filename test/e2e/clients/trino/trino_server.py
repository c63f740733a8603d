"""A Trino server on loopback, with Iceberg catalogs."""
import atexit
import os
import socket
import subprocess
import time
from pathlib import Path
from typing import Any

import trino

Properties = dict[str, str]


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def write_properties(path: Path, properties: Properties) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))


def s3_properties(endpoint: str, region: str, access_key: str, secret_key: str) -> Properties:
    return {"fs.native-s3.enabled": "true", "s3.endpoint": endpoint, "s3.region": region, "s3.path-style-access": "true",
            "s3.aws-access-key": access_key, "s3.aws-secret-key": secret_key}


class TrinoServer:
    def __init__(self, work: Path, catalogs: dict[str, Properties]) -> None:
        installed = Path(os.environ["TRINO_HOME"], "server")
        folder = work / "trino"
        port = free_port()
        write_properties(folder / "etc/config.properties", {
            "http-server.http.port": str(port), "discovery.uri": f"http://127.0.0.1:{port}", "node.environment": "test",
            "node.bind-ip": "127.0.0.1", "node.internal-address": "127.0.0.1", "plugin.dir": str(folder / "plugin"),
            "web-ui.enabled": "false"})
        for name, properties in catalogs.items():
            write_properties(folder / f"etc/catalog/{name}.properties", {"connector.name": "iceberg"} | properties)
        (folder / "plugin").mkdir()
        (folder / "plugin/iceberg").symlink_to(next(installed.glob("plugin/trino-iceberg-*")))
        with (work / "trino.log").open("wb") as log:
            process = subprocess.Popen([
                "java", "-Xmx2g", "-XX:TieredStopAtLevel=1", "-Djdk.attach.allowAttachSelf=true", "-Dconfig=etc/config.properties",
                "-cp", f"{installed}/lib/*", "io.trino.server.TrinoServer"], cwd=folder, stdout=log, stderr=log)
        atexit.register(process.kill)
        deadline = time.monotonic() + 300
        while "SERVER STARTED" not in (work / "trino.log").read_text():
            assert process.poll() is None and time.monotonic() < deadline, "Trino does not start"
            time.sleep(0.5)
        self.connection = trino.dbapi.connect(host="127.0.0.1", port=port, user="analyst", timezone="UTC")

    def sql(self, query: str) -> list[dict[str, Any]]:
        cursor = self.connection.cursor()
        rows = cursor.execute(query).fetchall()
        return [dict(zip([column.name for column in cursor.description], row)) for row in rows]
