"""rounds.py is the producer of ../rounds, which describes its arguments."""
import functools
import itertools
import sys
import time
from pathlib import Path

from confluent_kafka import KafkaError, KafkaException, Message, Producer


def print_since(began: float) -> None:
    print(round(1e6 * (time.monotonic() - began)), flush=True)


def delivered(timed_since: float | None, error: KafkaError | None, _: Message) -> None:
    if error:
        raise KafkaException(error)
    if timed_since is not None:
        print_since(timed_since)


def main(addr: str, client_id: str, topic: str, file: str, records: str, period: str, keys: str, ending: str) -> None:
    config = {"bootstrap.servers": addr, "client.id": client_id}
    producer = Producer(config | {"transactional.id": topic} if ending == "commit" else config)
    if ending == "commit":
        producer.init_transactions()
    producer.list_topics(topic)
    values = enumerate(itertools.cycle(Path(file).read_bytes().splitlines()))
    for due in itertools.count(time.monotonic(), int(period) / 1e6):
        producer.poll(0)
        time.sleep(max(due - time.monotonic(), 0))
        began = time.monotonic()
        if ending == "commit":
            producer.begin_transaction()
        for left in reversed(range(int(records))):
            number, value = next(values)
            timed_since = began if ending == "none" and left == 0 else None
            producer.produce(topic, value, str(number) if keys == "keys" else None, on_delivery=functools.partial(delivered, timed_since))
        if ending == "commit":
            producer.commit_transaction()
        elif ending == "flush":
            producer.flush()
        if ending != "none":
            print_since(began)


main(*sys.argv[1:])
