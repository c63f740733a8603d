"""follow.py ADDR TOPIC produce|load|assign|group [PROPERTIES] prints "record VALUE OFFSET" for each record, until it is killed."""
import itertools
import os
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

addr, topic, role, *files = sys.argv[1:]
config = {"bootstrap.servers": addr, **dict(line.strip().split("=", 1) for name in files for line in open(name))}


def show(error, record):
    print(f"error {error}" if error else f"record {record.value().decode()} {record.offset()}", flush=True)


if role in ("produce", "load"):
    producer = Producer({**config, "enable.idempotence": True})
    for n in itertools.count():
        if role == "load":  # see ../latency
            producer.produce(topic, f"confluent-kafka:{n}", partition=n % 3, headers={"padding": os.urandom(1024)}, on_delivery=show)
        else:
            producer.produce(topic, str(n), on_delivery=show)
        producer.poll(0)
        time.sleep(0.001 if role == "load" else 0.02)

consumer = Consumer({**config, "group.id": f"{topic}-{role}", "auto.offset.reset": "earliest",
                     "enable.auto.commit": role == "group"})
if role == "group":
    consumer.subscribe([topic])
else:
    consumer.assign([TopicPartition(topic, p, OFFSET_BEGINNING) for p in consumer.list_topics(topic).topics[topic].partitions])
while True:
    if (record := consumer.poll(1)) is not None:
        show(record.error(), record)
