"""The engines, each with its own Glue catalog. They never contact cpnode."""
import os
from pathlib import Path
from typing import Any, Protocol

from pyiceberg.catalog.glue import GlueCatalog
from pyspark.sql import SparkSession
from trino_server import TrinoServer, s3_properties

from cluster import DATABASE, ENDPOINT

Row = tuple[int, str]


class Reader(Protocol):
    def tables(self) -> list[str]: ...

    def rows(self, table: str) -> list[Row]: ...

    def columns(self, table: str) -> list[str]: ...


class PyIceberg:
    def __init__(self) -> None:
        self.catalog = GlueCatalog("glue", **{
            "glue.endpoint": ENDPOINT, "s3.endpoint": ENDPOINT, "client.region": "us-east-1",
            "client.access-key-id": "testing", "client.secret-access-key": "testing"})

    def load(self, table: str) -> Any:
        return self.catalog.load_table((DATABASE, table))

    def tables(self) -> list[str]:
        return sorted(name for _, name in self.catalog.list_tables(DATABASE))

    def rows(self, table: str) -> list[Row]:
        return sorted((row["id"], row["note"]) for row in self.load(table).scan(selected_fields=("id", "note")).to_arrow().to_pylist())

    def columns(self, table: str) -> list[str]:
        return [field.name for field in self.load(table).schema().fields]


class Spark:
    def __init__(self, home: Path, work: Path) -> None:
        jars = ":".join(str(jar) for jar in home.glob("jars/*.jar"))
        # Netty avoids Unsafe on Java 25 unless it is allowed explicitly, and Iceberg's Arrow cannot allocate buffers without it.
        java = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC --sun-misc-unsafe-memory-access=allow"
        os.environ["PYSPARK_SUBMIT_ARGS"] = f"--driver-class-path {jars} --driver-java-options '{java}' pyspark-shell"
        catalog = {
            "": "org.apache.iceberg.spark.SparkCatalog", ".type": "glue", ".glue.endpoint": ENDPOINT, ".s3.endpoint": ENDPOINT,
            ".s3.path-style-access": "true", ".client.region": "us-east-1", ".cache-enabled": "false"}
        self.session = SparkSession.builder.master("local[1]").config(map={
            "spark.ui.enabled": False, "spark.driver.host": "127.0.0.1", "spark.ui.showConsoleProgress": False,
            "spark.sql.warehouse.dir": str(work / "warehouse"), "spark.local.dir": str(work / "spark"),
            **{f"spark.sql.catalog.glue{key}": value for key, value in catalog.items()}}).getOrCreate()

    def tables(self) -> list[str]:
        return sorted(row.tableName for row in self.session.sql(f"SHOW TABLES IN glue.{DATABASE}").collect())

    def rows(self, table: str) -> list[Row]:
        return sorted((row.id, row.note) for row in self.session.sql(f"SELECT id, note FROM glue.{DATABASE}.{table}").collect())

    def columns(self, table: str) -> list[str]:
        return self.session.table(f"glue.{DATABASE}.{table}").columns


class Trino:
    def __init__(self, work: Path) -> None:
        glue = {"iceberg.catalog.type": "glue", "hive.metastore.glue.endpoint-url": ENDPOINT, "hive.metastore.glue.region": "us-east-1",
                "hive.metastore.glue.aws-access-key": "testing", "hive.metastore.glue.aws-secret-key": "testing"}
        self.server = TrinoServer(work, {"glue": glue | s3_properties(ENDPOINT, "us-east-1", "testing", "testing")})

    def tables(self) -> list[str]:
        return sorted(row["Table"] for row in self.server.sql(f"SHOW TABLES FROM glue.{DATABASE}"))

    def rows(self, table: str) -> list[Row]:
        return sorted((row["id"], row["note"]) for row in self.server.sql(f"SELECT id, note FROM glue.{DATABASE}.{table}"))

    def columns(self, table: str) -> list[str]:
        return [row["Column"] for row in self.server.sql(f"DESCRIBE glue.{DATABASE}.{table}")]
