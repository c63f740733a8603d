"""errors.py ADDRESS ROLE TOPIC... is a client of ../error_states.py, which describes the roles and the output."""
import json
import os
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

address, role, *topics = sys.argv[1:]


def say(line: str) -> None:
    os.write(1, f"{line}\n".encode())  # one write, so that librdkafka's log cannot land inside the line


def warn(error: object) -> None:
    say(f"WARN {error}")


def delivered(error: KafkaError | None, _: Message) -> None:
    if error:
        warn(error)
    else:
        say("ready")


class Log:
    """Receives librdkafka's log, of which log_level leaves the warnings and errors."""

    def log(self, _level: int, template: str, *args: object) -> None:
        warn(template % args)


config = {
    "bootstrap.servers": address, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "app",
    "sasl.password": "password", "log_level": 4, "logger": Log(), "error_cb": warn,
    "statistics.interval.ms": 200, "stats_cb": lambda text: say(f"requests {json.loads(text)['tx']}"),
}


def consume(offset: int) -> None:
    consumer = Consumer({**config, "group.id": topics[0], "enable.auto.commit": False, "auto.offset.reset": "error"})
    consumer.assign([TopicPartition(topic, 0, offset) for topic in topics])
    unread = set(topics)
    while True:
        record = consumer.poll(0.1)
        if record is not None and record.error():
            warn(record.error())
        elif record is not None:
            unread.discard(record.topic())
        if record is not None and (not unread or role == "overshoot"):
            say("ready")


def transact(producer: Producer) -> None:
    try:
        producer.begin_transaction()
        producer.produce(topics[0], "value")
        producer.commit_transaction()
        say("ready")
    except KafkaException as e:
        if not e.args[0].txn_requires_abort():
            raise
        producer.abort_transaction()


def produce() -> None:
    producer = Producer({**config, "transactional.id": topics[0]} if role == "transact" else config)
    if role == "transact":
        producer.init_transactions()
    while True:
        time.sleep(0.1)
        try:
            if role == "transact":
                transact(producer)
            else:
                producer.produce(topics[0], "value", on_delivery=delivered)
        except (KafkaException, SystemError) as e:
            warn(e)
        try:
            producer.poll(0)
        except (KafkaException, SystemError) as e:  # a fatal error is raised from the callback
            warn(e)


if role in ("consume", "overshoot"):
    consume(1000 if role == "overshoot" else 0)
else:
    produce()
