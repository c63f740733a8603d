"""steady.py ADDR NAME is the pipeline of ../scaling, with transactions of version 1."""
import itertools
import os
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer

PARTITIONS = 6
addr, name = sys.argv[1:]
config = {"bootstrap.servers": addr}
if rack := os.environ.get("CLIENT_RACK"):
    config["client.rack"] = rack
if password := os.environ.get("SASL_PASSWORD"):
    config |= {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": name, "sasl.password": password}


def say(line):
    os.write(1, f"{line}\n".encode())  # in one piece, whatever the other threads write


def subscribe(topic, more):
    consumer = Consumer(config | {"group.id": topic, "auto.offset.reset": "earliest"} | more)
    consumer.subscribe([topic])
    return consumer


def poll(consumer):
    records = consumer.consume(1000, 0.1)
    for r in records:
        if r.error():
            raise KafkaException(r.error())
    return records


def copy():
    consumer = subscribe(f"{name}-in", {"enable.auto.commit": False})
    producer = Producer(config | {"transactional.id": name})
    producer.init_transactions()
    while True:
        if records := poll(consumer):
            producer.begin_transaction()
            for r in records:
                producer.produce(f"{name}-out", r.value(), partition=r.partition())
            producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata())
            producer.commit_transaction()


def read():
    consumer = subscribe(f"{name}-out", {"group.protocol": "consumer"})
    while True:
        for r in poll(consumer):
            say(f"read {r.value().decode()} {r.partition()} {r.offset()} {time.time_ns() // 1_000_000}")


def delivered(error, record):
    say(f"error {error}" if error else f"sent {record.value().decode()}")


threading.excepthook = lambda failure: say(f"error {failure.exc_value}")
for role in (copy, read):
    threading.Thread(target=role, daemon=True).start()
source = Producer(config | {"enable.idempotence": True})
for n in itertools.count():
    source.produce(f"{name}-in", str(n), partition=n % PARTITIONS, on_delivery=delivered)
    source.poll(0)
    time.sleep(0.02)
