"""Reads the events that Debezium's connector for MySQL has written to a topic."""
import json
from dataclasses import dataclass

from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext

from formats import Json
from topics import Topic


@dataclass
class Event:
    partition: int
    timestamp: int  # Kafka's, in milliseconds
    op: str
    position: tuple[str, int, int]  # the file, pos and row of its source
    after: Json


def read_events(topic: Topic) -> list[Event]:
    """Returns the events of each partition in their order, without tombstones."""
    avro = AvroDeserializer(topic.cluster.registry)
    context = SerializationContext(topic.name, MessageField.VALUE)
    events = []
    for message in topic.messages():
        value = message.value()
        if value is None:
            continue
        record = avro(value, context) if value[0] == 0 else json.loads(value)
        envelope = record.get("payload", record)
        source = envelope["source"]
        position = (source["file"], source["pos"], source["row"])
        partition = message.partition()
        assert partition is not None
        events.append(Event(partition, message.timestamp()[1], envelope["op"], position, envelope["after"] or {}))
    return events


@dataclass
class Reload:
    """A truncation, with the inserts right before and after it."""
    before: list[Event]
    truncation: Event
    after: list[Event]

    def is_in_order(self) -> bool:
        return max(e.position for e in self.before) < self.truncation.position < min(e.position for e in self.after)

    def needs_positions(self) -> bool:
        """Tells whether each side has an event that neither its timestamp nor its offset orders against the truncation."""
        def is_tied(event: Event) -> bool:
            return event.timestamp == self.truncation.timestamp and event.partition != self.truncation.partition
        return any(map(is_tied, self.before)) and any(map(is_tied, self.after))

    def spans_files(self) -> bool:
        return self.before[0].position[0] != self.after[0].position[0]


def reloads_of(events: list[Event]) -> list[Reload]:
    """The inserts around the truncation N, counted from 1, must have the notes "before N" and "after N"."""
    def inserts(note: str) -> list[Event]:
        return [event for event in events if event.op == "c" and event.after["note"] == note]
    truncations = sorted((event for event in events if event.op == "t"), key=lambda event: event.timestamp)
    return [Reload(inserts(f"before {n}"), truncation, inserts(f"after {n}")) for n, truncation in enumerate(truncations, 1)]
