"""The engines. Each is set up with the lines that cpnode table describe prints, and with the settings in docs/table-catalog.md."""
import os
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

import duckdb
import pyarrow
import pyarrow.compute
import pyiceberg.catalog
from pyspark.sql import SparkSession
from trino.types import NamedRowTuple
from trino_server import TrinoServer, s3_properties

from formats import Json


@dataclass
class Bucket:
    endpoint: str
    region: str
    access_key: str
    secret_key: str

    def properties(self) -> dict[str, str]:
        return {"s3.endpoint": self.endpoint, "s3.access-key-id": self.access_key, "s3.secret-access-key": self.secret_key}


@dataclass
class Setup:
    home: Path  # of the installed packages
    work: Path
    described: str  # the output of cpnode table describe
    bucket: Bucket | None
    token: str | None

    def lines(self, engine: str) -> list[str]:
        following = self.described.split(f"\n{engine}")[1].splitlines()[1:]
        end = next(i for i, line in enumerate(following) if not line.startswith("  "))
        return [line.strip() for line in following[:end]]


class Engine(Protocol):
    def rows(self, table: str, where: str = "true", column: str = "*") -> list[Json]: ...

    def count_and_sum(self, table: str, path: str, where: str) -> tuple[int, Any]: ...

    def values_at(self, table: str, column: str, snapshot: int) -> list[Any]: ...

    def delete_all(self, table: str) -> None: ...


class DuckDB:
    def __init__(self, setup: Setup) -> None:
        self.db = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1})
        for extension in "avro", "httpfs", "iceberg":
            self.db.load_extension(str(next(setup.home.glob(f"lib/duckdb_extension_{extension}/extensions/*/*.duckdb_extension"))))
        attach, self.printed_query = setup.lines("DuckDB")
        if bucket := setup.bucket:
            self.db.sql(f"""CREATE SECRET (TYPE s3, KEY_ID '{bucket.access_key}', SECRET '{bucket.secret_key}', REGION '{bucket.region}',
                ENDPOINT '{bucket.endpoint.removeprefix("http://")}', URL_STYLE 'path', USE_SSL false)""")
        if setup.token:
            attach = attach.replace("AUTHORIZATION_TYPE 'none'", f"TOKEN '{setup.token}'")
        self.db.sql(attach)

    def sql(self, query: str) -> list[Json]:
        return self.db.sql(query).to_arrow_table().to_pylist()

    def rows(self, table: str, where: str = "true", column: str = "*") -> list[Json]:
        return self.sql(f'SELECT {column} FROM cpnode.kafka."{table}" WHERE {where}')

    def count_and_sum(self, table: str, path: str, where: str) -> tuple[int, Any]:
        (row,) = self.rows(table, where, f"count(*) AS n, sum({path}) AS total")
        return row["n"], row["total"]

    def values_at(self, table: str, column: str, snapshot: int) -> list[Any]:
        return [row[column] for row in self.sql(f"SELECT {column} FROM cpnode.kafka.{table} AT (VERSION => {snapshot})")]

    def delete_all(self, table: str) -> None:
        self.db.sql(f"DELETE FROM cpnode.kafka.{table}")


class PyIceberg:
    def __init__(self, setup: Setup) -> None:
        (self.printed_query,) = setup.lines("PyIceberg")
        properties = {"token": setup.token} if setup.token else {}
        if setup.bucket:
            properties |= setup.bucket.properties() | {"s3.region": setup.bucket.region}
        self.catalog = pyiceberg.catalog.load_catalog("cpnode", uri=self.printed_query.split('uri="')[1].split('"')[0], **properties)

    def run_printed(self) -> pyarrow.Table:
        return eval(self.printed_query, {"pyiceberg": pyiceberg})

    def load(self, table: str) -> Any:
        return self.catalog.load_table(f"kafka.{table}")

    def rows(self, table: str, where: str = "true", column: str = "*") -> list[Json]:
        return self.load(table).scan(row_filter=where, selected_fields=(column,)).to_arrow().to_pylist()

    def count_and_sum(self, table: str, path: str, where: str) -> tuple[int, Any]:
        rows = self.load(table).scan(row_filter=where).to_arrow().flatten()
        return len(rows), pyarrow.compute.sum(rows[path]).as_py()

    def values_at(self, table: str, column: str, snapshot: int) -> list[Any]:
        return self.load(table).scan(selected_fields=(column,), snapshot_id=snapshot).to_arrow()[column].to_pylist()

    def delete_all(self, table: str) -> None:
        self.load(table).delete()


class Spark:
    def __init__(self, setup: Setup) -> None:
        properties = {"token": setup.token} if setup.token else {}
        if setup.bucket:
            properties |= setup.bucket.properties() | {"client.region": setup.bucket.region, "s3.path-style-access": "true"}
        jars = ":".join(str(jar) for jar in setup.home.glob("jars/*.jar"))
        # Netty avoids Unsafe on Java 25 unless it is allowed explicitly, and Spark's Arrow cannot allocate buffers without it.
        java = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC --sun-misc-unsafe-memory-access=allow"
        os.environ["PYSPARK_SUBMIT_ARGS"] = " ".join([
            *setup.lines("Spark"), *[f"--conf spark.sql.catalog.cpnode.{key}={value}" for key, value in properties.items()],
            f"--driver-class-path {jars} --driver-java-options '{java}' pyspark-shell"])
        self.session = SparkSession.builder.master("local[1]").config(map={
            "spark.ui.enabled": False, "spark.driver.host": "127.0.0.1", "spark.sql.shuffle.partitions": 1,
            "spark.sql.warehouse.dir": str(setup.work / "warehouse"), "spark.local.dir": str(setup.work / "spark"),
            "spark.sql.catalog.cpnode.cache-enabled": False, "spark.ui.showConsoleProgress": False}).getOrCreate()

    def rows(self, table: str, where: str = "true", column: str = "*") -> list[Json]:
        return self.session.sql(f"SELECT {column} FROM cpnode.kafka.`{table}` WHERE {where}").toArrow().to_pylist()

    def count_and_sum(self, table: str, path: str, where: str) -> tuple[int, Any]:
        (row,) = self.rows(table, where, f"count(*) AS n, sum({path}) AS total")
        return row["n"], row["total"]

    def values_at(self, table: str, column: str, snapshot: int) -> list[Any]:
        return self.session.sql(f"SELECT {column} FROM cpnode.kafka.{table} VERSION AS OF {snapshot}").toArrow()[column].to_pylist()

    def delete_all(self, table: str) -> None:
        self.session.sql(f"DELETE FROM cpnode.kafka.{table}")


def in_arrows_form(value: Any) -> Any:
    """Returns a value of Trino's client as the other engines return it: a struct is a dictionary, and a map a list of pairs."""
    match value:
        case NamedRowTuple():
            return {name: in_arrows_form(item) for name, item in zip(value.__annotations__["names"], value)}
        case dict():
            return [(key, in_arrows_form(item)) for key, item in value.items()]
        case list():
            return [in_arrows_form(item) for item in value]
    return value


class Trino:
    """Trino's plugin on Maven Central has no file system for directories, so the tables must be in a bucket."""

    def __init__(self, setup: Setup) -> None:
        assert setup.bucket and setup.token
        (printed,) = setup.lines("PyIceberg")
        catalog = {"iceberg.catalog.type": "rest", "iceberg.rest-catalog.uri": printed.split('uri="')[1].split('"')[0],
                   "iceberg.rest-catalog.security": "OAUTH2", "iceberg.rest-catalog.oauth2.token": setup.token}
        self.server = TrinoServer(setup.work, {"cpnode": catalog | s3_properties(**vars(setup.bucket))})

    def rows(self, table: str, where: str = "true", column: str = "*") -> list[Json]:
        rows = self.server.sql(f'SELECT {column} FROM cpnode.kafka."{table}" WHERE {where}')
        return [{name: in_arrows_form(value) for name, value in row.items()} for row in rows]

    def count_and_sum(self, table: str, path: str, where: str) -> tuple[int, Any]:
        (row,) = self.rows(table, where, f"count(*) AS n, sum({path}) AS total")
        return row["n"], row["total"]

    def values_at(self, table: str, column: str, snapshot: int) -> list[Any]:
        return [row[column] for row in self.server.sql(f"SELECT {column} FROM cpnode.kafka.{table} FOR VERSION AS OF {snapshot}")]

    def delete_all(self, table: str) -> None:
        self.server.sql(f"DELETE FROM cpnode.kafka.{table}")
