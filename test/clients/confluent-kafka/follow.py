"""follow.py ADDR TOPIC produce|assign|group prints "record VALUE OFFSET" for each record, until it is killed."""
import itertools
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

addr, topic, role = sys.argv[1:]


def show(error, record):
    print(f"error {error}" if error else f"record {record.value().decode()} {record.offset()}", flush=True)


if role == "produce":
    producer = Producer({"bootstrap.servers": addr, "enable.idempotence": True})
    for n in itertools.count():
        producer.produce(topic, str(n), on_delivery=show)
        producer.poll(0)
        time.sleep(0.02)

consumer = Consumer({"bootstrap.servers": addr, "group.id": f"{topic}-{role}", "auto.offset.reset": "earliest",
                     "enable.auto.commit": role == "group"})
if role == "group":
    consumer.subscribe([topic])
else:
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
while True:
    if (record := consumer.poll(1)) is not None:
        show(record.error(), record)
