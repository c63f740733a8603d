"""steady.py BOOTSTRAP PARTITIONS INTERVAL_MS TOPIC... is the client that ../foreign.go describes."""
import itertools
import os
import sys
import threading
import time

from confluent_kafka import Consumer, Producer

bootstrap = sys.argv[1]
partitions = int(sys.argv[2])
interval = int(sys.argv[3]) / 1000


def report(event, error, message):
    if error:
        print(error, file=sys.stderr, flush=True)
    else:  # one write, so that the lines of two threads do not mix
        os.write(sys.stdout.fileno(), f"{event} {message.topic()} {message.value().decode()}\n".encode())


def produce(topic):
    producer = Producer({"bootstrap.servers": bootstrap})
    for first in itertools.count(0, partitions):
        for p in range(partitions):
            producer.produce(topic, str(first + p), partition=p, on_delivery=lambda error, message: report("acked", error, message))
        due = time.monotonic() + interval
        while (left := due - time.monotonic()) > 0.001:
            producer.poll(left)


def consume(topic):
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    while True:
        if (message := consumer.poll(1)) is not None:
            report("read", message.error(), message)


for name in sys.argv[4:]:
    threading.Thread(target=produce, args=[name]).start()
    threading.Thread(target=consume, args=[name]).start()
