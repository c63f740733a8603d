"""Topics that are tables: writing to them, and reading them as a read_committed consumer."""
import json
import os
import subprocess
import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Any

from confluent_kafka import Consumer, KafkaError, Message, Producer, TopicPartition
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.serialization import MessageField, SerializationContext

from formats import Codec, Json

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


def cpnode(*args: str, stdin: str = "") -> str:
    done = subprocess.run([os.environ["CPNODE"], *args], input=stdin, capture_output=True, text=True, timeout=60)
    assert done.returncode == 0, f"cpnode {' '.join(args)}: {done.stdout}{done.stderr}"
    return done.stdout


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, f"not after 2 minutes: {what}"
        time.sleep(0.3)


def check_delivery(error: KafkaError | None, _: Message) -> None:
    assert error is None, error


class Cluster:
    def __init__(self, broker: str, registry_url: str) -> None:
        self.broker = broker
        self.registry_url = registry_url
        self.registry = SchemaRegistryClient({"url": registry_url})
        self.registry.set_compatibility(level="NONE")
        self.producer = Producer({"bootstrap.servers": broker, "enable.idempotence": True, "on_delivery": check_delivery})


class Topic:
    """A header of each record says which codecs have written it, so that the consumer reads it with the writer's schema."""

    def __init__(self, cluster: Cluster, name: str, partitions: int = 1, table_format: str = "bytes", mode: str = "append",
                 configs: tuple[str, ...] = (), version: str | None = os.environ.get("FORMAT_VERSION")) -> None:
        self.cluster = cluster
        self.name = name
        self.partitions = partitions
        self.is_text = table_format == "text"
        self.codecs: list[tuple[Codec | None, Codec | None, str | None]] = []
        self.rows: list[Json] = []  # as of the last call of consume
        configs += ("table.enable=true", "table.max.lag.ms=1000", "retention.ms=-1", f"table.format={table_format}", f"table.mode={mode}")
        if version:
            configs += (f"table.format.version={version}",)
        cpnode("topic", "create", name, "--partitions", str(partitions), *[f"--config={config}" for config in configs])
        self.table: str = self.describe()["name"]

    def describe(self) -> Json:
        return json.loads(cpnode("table", "describe", self.name, "-o", "json"))

    def write(self, codec: Codec | None, value: Any, key: Any = None, key_codec: Codec | None = None, error: str | None = None,
              producer: Producer | None = None, **options: Any) -> None:
        """error is a part of the reason that the row must have. Without a codec, the value is bytes."""
        headers = [("codecs", str(len(self.codecs)).encode()), *options.pop("headers", [])]
        self.codecs.append((codec, key_codec, error))
        if key_codec:
            key = key_codec.write(key, SerializationContext(self.name, MessageField.KEY, headers))
        if codec:
            value = codec.write(value, SerializationContext(self.name, MessageField.VALUE, headers))
        (producer or self.cluster.producer).produce(self.name, value, key, headers=headers, **options)

    def await_table(self) -> None:
        def has_caught_up() -> bool:
            table = self.describe()
            return table["version"] > 0 and all(p["offset"] == p["end_offset"] for p in table["partitions"])
        assert self.cluster.producer.flush(60) == 0
        wait_until(f"the table of {self.name} has all records", has_caught_up)

    def consume(self) -> None:
        self.await_table()
        self.rows = [self.row_of(message) for message in self.messages()]

    def messages(self) -> list[Message]:
        consumer = Consumer({
            "bootstrap.servers": self.cluster.broker, "group.id": "tables", "isolation.level": "read_committed",
            "enable.partition.eof": True, "enable.auto.commit": False, "fetch.wait.max.ms": 10})
        consumer.assign([TopicPartition(self.name, partition, 0) for partition in range(self.partitions)])
        messages = []
        ended = 0
        while ended < self.partitions:
            message = consumer.poll(60)
            assert message is not None, f"the consumer of {self.name} gets nothing"
            if message.error():
                assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
                ended += 1
            else:
                messages.append(message)
        consumer.close()
        return messages

    def row_of(self, message: Message) -> Json:
        headers = message.headers()
        codec, key_codec, error = self.codecs[int(dict(headers)["codecs"])]
        kafka = {
            "partition": message.partition(), "offset": message.offset(), "key": message.key(),
            "headers": [{"key": key, "value": value} for key, value in headers]}
        if key_codec:
            kafka["decoded_key"] = key_codec.read(message.key(), SerializationContext(self.name, MessageField.KEY, headers))
        value = message.value()
        kafka |= {"tombstone": value is None, "schema_name": codec.name if codec and value is not None else None}
        if value and value[0] == 0 and len(value) >= 5 and "__value_schema_id" not in dict(headers):  # that header has a GUID
            kafka["schema_id"] = int.from_bytes(value[1:5])
        if error:
            kafka |= {"value": value, "error": error}
        if codec:
            value = codec.read(value, SerializationContext(self.name, MessageField.VALUE, headers))
        elif error:
            value = None
        elif self.is_text and value is not None:
            value = value.decode()
        fields = value if isinstance(value, dict) else {"value": value}
        return {"timestamp": EPOCH + timedelta(milliseconds=message.timestamp()[1]), "kafka": kafka, "fields": fields}
