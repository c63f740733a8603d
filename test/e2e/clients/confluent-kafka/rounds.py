"""rounds.py is the producer of ../rounds, which describes its arguments."""
import functools
import itertools
import sys
import time
from collections.abc import Callable
from pathlib import Path

from confluent_kafka import KafkaError, KafkaException, Message, Producer


def print_since(began: float) -> None:
    print(round(1e6 * (time.monotonic() - began)), flush=True)


def delivered(timed_since: float | None, error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)
    if timed_since is not None:
        print_since(timed_since)


def send(producer: Producer, topic: str, value: bytes, key: str | None, on_delivery: Callable) -> None:
    """Queues a record. While the queue is full, it waits as the other clients do."""
    while True:
        try:
            producer.produce(topic, value, key, on_delivery=on_delivery)
            return
        except BufferError:
            producer.poll(0.01)


def main(addr: str, client_id: str, topic: str, file: str, records: str, period: str, keys: str, ending: str, instances: str,
         *settings: str) -> None:
    config = {"bootstrap.servers": addr, "client.id": client_id} | dict(setting.split("=", 1) for setting in settings)
    if ending == "commit":
        config["transactional.id"] = topic
    producers = [Producer(config) for _ in range(int(instances))]
    for producer in producers:
        if ending == "commit":
            producer.init_transactions()
        producer.list_topics(topic)
    values = enumerate(itertools.cycle(Path(file).read_bytes().splitlines()))
    untimed = functools.partial(delivered, None)
    for due in itertools.count(time.monotonic(), int(period) / 1e6):
        for producer in producers:
            producer.poll(0)
        time.sleep(max(due - time.monotonic(), 0))
        began = time.monotonic()
        if ending == "commit":
            producers[0].begin_transaction()
        for left in reversed(range(int(records))):
            number, value = next(values)
            on_delivery = functools.partial(delivered, began) if ending == "none" and left == 0 else untimed
            send(producers[number % len(producers)], topic, value, str(number) if keys == "keys" else None, on_delivery)
        if ending == "commit":
            producers[0].commit_transaction()
        elif ending == "flush":
            for producer in producers:
                producer.flush()
        if ending != "none":
            print_since(began)


main(*sys.argv[1:])
