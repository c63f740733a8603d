"""member.py ADDR GROUP classic|uniform|range SUBSCRIPTION [INSTANCE] is a member of ../groups, until SIGTERM."""
import signal
import sys
import threading
import time
from typing import Callable

from confluent_kafka import Consumer, TopicPartition


def say(what: str) -> Callable[[Consumer, list[TopicPartition]], None]:
    def listener(_: Consumer, partitions: list[TopicPartition]) -> None:
        for p in partitions:
            print(f"{what} {p.topic}/{p.partition} {time.time_ns() // 1000}", flush=True)

    return listener


def main(addr: str, group: str, assignor: str, subscription: str, instance: str = "") -> None:
    config: dict[str, str] = {"bootstrap.servers": addr, "group.id": group, "auto.offset.reset": "earliest"}
    if assignor != "classic":
        config |= {"group.protocol": "consumer", "group.remote.assignor": assignor}
    if instance:
        config["group.instance.id"] = instance
    stopped = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())
    consumer = Consumer(config)
    consumer.subscribe(subscription.split(","), on_assign=say("gets"), on_revoke=say("gives"), on_lost=say("loses"))
    while not stopped.is_set():
        if (r := consumer.poll(0.2)) is not None:
            print(f"error {r.error()}" if r.error() else f"record {r.topic()}/{r.partition()} {r.offset()}", flush=True)
    consumer.close()


main(*sys.argv[1:])
