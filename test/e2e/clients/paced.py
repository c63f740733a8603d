"""paced.py ADDR TOPIC CLIENT_ID ROLE [RATE] runs librdkafka until it is killed.

produce and acks0 write records of 1,000 bytes, RATE a second or as fast as they can; with RATE, the latency of every
hundredth is printed in milliseconds. consume prints the records of partition 0.
"""
import itertools
import os
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, Producer, TopicPartition


def show_latency(error: KafkaError | None, record: Message) -> None:
    print(f"error {error}" if error else round(1000 * (record.latency() or 0)), flush=True)


def produce(config: dict[str, str], topic: str, acks: str, rate: int) -> None:
    producer = Producer(config | {"acks": acks, "batch.size": "65536", "queue.buffering.max.messages": "10000"})
    value, began = os.urandom(500).hex(), time.monotonic()
    for n in itertools.count():
        while len(producer) >= 9000 or rate and time.monotonic() < began + n / rate:
            producer.poll(0.02)
        producer.produce(topic, value, on_delivery=show_latency if rate and n % 100 == 0 else None)


def consume(config: dict[str, str], topic: str) -> None:
    consumer = Consumer(config | {"group.id": "unused", "enable.auto.commit": "false"})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    while True:
        for record in consumer.consume(100, 0.1):
            sys.stdout.buffer.write((record.value() or b"") + b"\n")


def main(addr: str, topic: str, client_id: str, role: str, rate: str = "0") -> None:
    config = {"bootstrap.servers": addr, "client.id": client_id}
    if role == "consume":
        consume(config, topic)
    else:
        produce(config, topic, "0" if role == "acks0" else "all", int(rate))


main(*sys.argv[1:])
