"""compacted.py ADDR FILE prints the reads that ../reads.sh describes. Each lasts until every partition has reported its end."""
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, TopicPartition


def text(field: bytes | None) -> str:
    return "null" if field is None else field.decode()


def show(name: str, record: Message) -> None:
    headers = [f"{key}:{text(value)}" for key, value in record.headers() or []]
    print(name, record.partition(), record.offset(), record.timestamp()[1], f"{text(record.key())}={text(record.value())}", *headers)


def read(name: str, topic: str, by_time: bool, start: int, isolation: str) -> None:
    consumer = Consumer({"bootstrap.servers": sys.argv[1], "group.id": "nobody", "enable.auto.commit": False, "auto.offset.reset": "error",
                         "enable.partition.eof": True, "check.crcs": True, "max.partition.fetch.bytes": 4096, "fetch.wait.max.ms": 100,
                         "isolation.level": isolation})
    unfinished = set(consumer.list_topics(topic, 30).topics[topic].partitions)
    partitions = [TopicPartition(topic, partition, start) for partition in unfinished]
    consumer.assign(consumer.offsets_for_times(partitions, 30) if by_time else partitions)
    while unfinished:
        record = consumer.poll(60)
        if record is None:
            raise TimeoutError(f"{name}: partitions {unfinished} do not reach their end")
        if record.error() is None:
            show(name, record)
        elif record.error().code() == KafkaError._PARTITION_EOF:
            unfinished.discard(record.partition())
        else:
            raise KafkaException(record.error())
    consumer.close()


with open(sys.argv[2]) as reads:
    for line in reads:
        fields = line.split()
        read(fields[0], fields[1], fields[2] == "time", int(fields[3]), fields[5])
