"""writer.py BOOTSTRAP NAME PARTITIONS is java/Writer.java with librdkafka."""
import itertools
import sys
import threading
import time

from confluent_kafka import Producer

WAITING = 200  # records without an answer
PAUSE = 0.04  # seconds

topic, ends = "", False
ids = itertools.count(1)


def listen():
    global topic, ends
    for line in sys.stdin:
        topic = line.strip()
    ends = True


def say(*words):
    print(*words, flush=True)


def failed(error):
    if error.fatal():
        say("failed", error)
    else:
        print(error, file=sys.stderr, flush=True)


def send(partition, number):
    one = next(ids)

    def answered(error, message):
        if error is None:
            # A record whose answer was lost counts as written once a later one is. It has no offset then.
            offset = -1 if message.offset() is None else message.offset()
            say("ok", one, time.time_ns(), f'{{"offset":{offset}}}')
        else:
            say("unknown", one, time.time_ns(), error)

    say("begin", one, time.time_ns(), "produce", f"{to}/{partition}",
        f'{{"writer":"{name}","number":{number},"idempotent":true}}')
    producer.produce(to, f"{name} {number}", partition=partition, on_delivery=answered)


bootstrap, name, partitions = sys.argv[1], sys.argv[2], int(sys.argv[3])
threading.Thread(target=listen, daemon=True).start()
producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 0,
                     "max.in.flight.requests.per.connection": 5, "topic.metadata.refresh.interval.ms": 500,
                     "error_cb": failed})
written = {}
while not ends:
    to = topic
    if to and len(producer) < WAITING:
        written[to] = written.get(to, -1) + 1
        for p in range(partitions):
            send(p, written[to])
    producer.poll(PAUSE)
    time.sleep(PAUSE)
producer.flush()
