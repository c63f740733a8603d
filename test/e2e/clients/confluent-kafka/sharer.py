"""sharer.py ADDR TOPIC is a member of ../shares, in the group of the topic's name. It prints what Sharers.java prints."""
import sys

from confluent_kafka import KafkaException, ShareConsumer


def main(addr: str, topic: str) -> None:
    consumer = ShareConsumer({"bootstrap.servers": addr, "group.id": topic})
    consumer.subscribe([topic])
    while True:
        try:
            for r in consumer.poll(1):
                print(f"error {r.error()}" if r.error() else f"read {topic} {r.value().decode()} librdkafka", flush=True)
        except KafkaException as e:
            sys.exit(f"error {e}")


main(*sys.argv[1:])
