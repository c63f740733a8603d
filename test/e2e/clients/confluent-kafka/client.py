"""confluent-kafka (librdkafka) takes the steps that every client here takes, in the same order."""
import os
import sys
import threading
import time

import confluent_kafka
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

PARTITIONS = 4
BATCH = 100  # records written at a time

address = sys.argv[1]
began = int(time.time() * 1000)
topic = f"confluent-kafka-{time.time_ns()}"
group = "readers-of-" + topic
ledger = topic + "-ledger"  # the topic of the transactions, and their group
admin = AdminClient({"bootstrap.servers": address})
written = 0  # record n goes to partition n%4, has offset n/4, and is n ms younger than began


def create_topic():
    done(admin.create_topics([NewTopic(topic, PARTITIONS, -1)]))


def produce_with_every_codec():
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        write(codec, BATCH)


def group_loses_and_gains_a_member():
    a, b = Member(), Member()
    until("two members share the partitions", lambda: a.holds == 2 and b.holds == 2)
    until("all is read", all_read)
    b.leave()
    until("the one that stays has all partitions", lambda: a.holds == 4)
    write("none", BATCH)
    until("one member read all", all_read)
    c = Member()
    until("the new one has its share", lambda: a.holds == 2 and c.holds == 2)
    write("none", BATCH)
    until("both read all", all_read)
    a.leave()
    c.leave()


def seek_by_time():
    consumer = Consumer({"bootstrap.servers": address, "group.id": "nobody"})
    found = consumer.offsets_for_times([TopicPartition(topic, 1, began + 198)], timeout=20)
    consumer.close()
    first = number(read_one(1, found[0].offset))
    check(first == 201, f"partition 1 from 198 ms on begins with record {first}, not 201")


def commit_and_come_back():
    for _ in range(2):
        start = written
        write("none", 20)
        consumer = Consumer({"bootstrap.servers": address, "group.id": group, "enable.auto.commit": False})
        consumer.subscribe([topic])
        for _ in range(20):
            n = number(polled(consumer))
            check(n >= start, f"record {n} came again")
        consumer.commit(asynchronous=False)
        consumer.close()


def commit_and_abort_transactions():
    done(admin.create_topics([NewTopic(ledger, 2, -1)]))
    producer = transactional("a")
    consumer = Consumer({"bootstrap.servers": address, "group.id": ledger})
    for offset, value in enumerate(("first", "aborted", "second", "aborted"), 1):
        begin(producer, value)
        producer.send_offsets_to_transaction([TopicPartition(topic, 0, offset)], consumer.consumer_group_metadata(), 30)
        (producer.abort_transaction if value == "aborted" else producer.commit_transaction)(30)
    offset = consumer.committed([TopicPartition(topic, 0)], 30)[0].offset
    consumer.close()
    check(offset == 3, f"the group's offset is {offset}, not 3")
    expect("read_committed", "first", "second")
    expect("read_uncommitted", "first", "aborted", "second", "aborted")


def transaction_times_out():
    slow, other = transactional("slow", 2000), transactional("b")
    begin(slow, "timed out")
    begin(other, "third")
    other.commit_transaction(30)
    expect("read_committed", "first", "second", "third")  # which waits for the time-out
    cannot_commit(slow)


def producer_is_fenced():
    zombie = transactional("c")
    begin(zombie, "fenced")
    successor = transactional("c")
    cannot_commit(zombie)
    begin(successor, "fourth")
    successor.commit_transaction(30)
    expect("read_committed", "first", "second", "third", "fourth")


def delete_records():
    done(admin.delete_records([TopicPartition(topic, 0, 50)]))
    first = read_one(0, confluent_kafka.OFFSET_BEGINNING).offset()
    check(first == 50, f"partition 0 begins at {first}, not 50")


def delete_topic():
    done(admin.delete_consumer_groups([group]))
    done(admin.delete_topics([topic, ledger]))
    until("the topic is gone", lambda: topic not in admin.list_topics(timeout=20).topics)


def write(codec, n):
    """Sends records idempotently, and checks where they went."""
    global written
    producer = Producer({"bootstrap.servers": address, "enable.idempotence": True, "compression.type": codec})
    acknowledged = []

    def placed(error, message):
        check(error is None, str(error))
        acknowledged.append(message.offset() * PARTITIONS + message.partition())

    for i in range(written, written + n):
        producer.produce(topic, f"value {i}", str(i), i % PARTITIONS, on_delivery=placed, timestamp=began + i,
                         headers={"number": str(i)})
    producer.flush(30)
    check(sorted(acknowledged) == list(range(written, written + n)), f"{len(acknowledged)} of {n} records acknowledged")
    written += n


def read_one(partition, offset):
    """Reads the first record of a partition from an offset on."""
    consumer = Consumer({"bootstrap.servers": address, "group.id": "nobody", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, partition, offset)])
    record = polled(consumer)
    consumer.close()
    return record


def transactional(name, timeout_ms=60000):
    producer = Producer({"bootstrap.servers": address, "transactional.id": f"{topic}-{name}", "transaction.timeout.ms": timeout_ms})
    producer.list_topics(ledger, 30)  # or the first record waits a second for the metadata
    producer.init_transactions(30)
    return producer


def begin(producer, value):
    """Opens a transaction with a record in both partitions of the ledger."""
    producer.begin_transaction()
    for partition in (0, 1):
        producer.produce(ledger, value, partition=partition, on_delivery=lambda error, _: check(error is None, str(error)))
    check(producer.flush(30) == 0, "records are not acknowledged")


def cannot_commit(producer):
    try:
        producer.commit_transaction(30)
    except KafkaException as e:
        check(e.args[0].code() == confluent_kafka.KafkaError._FENCED, str(e))
    else:
        check(False, "the commit succeeded")


def expect(isolation, *values):
    """Both partitions of the ledger begin with these values."""
    consumer = Consumer({"bootstrap.servers": address, "group.id": "nobody", "enable.auto.commit": False, "isolation.level": isolation})
    consumer.assign([TopicPartition(ledger, partition, 0) for partition in (0, 1)])
    read = ([], [])
    while min(map(len, read)) < len(values):
        record = polled(consumer)
        read[record.partition()].append(record.value().decode())
    consumer.close()
    check(read == (list(values), list(values)), f"{isolation} reads {read}, not {values}")


def polled(consumer):
    record = consumer.poll(30)
    check(record is not None, "no record after 30 s")
    check(record.error() is None, str(record.error()))
    return record


seen = set()  # numbers of the records that members read


class Member(threading.Thread):
    """Reads and commits until it is told to leave."""

    def __init__(self):
        super().__init__(daemon=True)
        self.holds, self.leaves = 0, threading.Event()
        self.start()

    def run(self):
        consumer = Consumer({"bootstrap.servers": address, "group.id": group, "enable.auto.commit": False,
                             "auto.offset.reset": "earliest", "heartbeat.interval.ms": 300})

        def assigned(_, partitions):
            self.holds = len(partitions)

        def revoked(_, partitions):
            self.holds = 0

        consumer.subscribe([topic], on_assign=assigned, on_revoke=revoked)
        while not self.leaves.is_set():
            record = consumer.poll(0.1)
            if record is not None:
                check(record.error() is None, str(record.error()))
                consumer.commit(record, asynchronous=False)
                seen.add(number(record))
        consumer.close()

    def leave(self):
        self.leaves.set()
        self.join(30)
        check(not self.is_alive(), "a member did not leave")


def all_read():
    return len(seen) == written


def number(record):
    """What a record says in its key, its value and its header alike."""
    n = record.offset() * PARTITIONS + record.partition()
    right = (str(n).encode(), f"value {n}".encode(), [("number", str(n).encode())])
    said = (record.key(), record.value(), record.headers())
    check(said == right, f"record {record.offset()} of partition {record.partition()} is {said}")
    return n


def done(futures):
    for future in futures.values():
        future.result(30)


def until(what, holds):
    end = time.time() + 30
    while not holds():
        check(time.time() < end, f"not after 30 s: {what}")
        time.sleep(0.02)


def check(right, what):
    if not right:
        print(f"FAILED: {step}: {what}", flush=True)
        os._exit(1)


for take in (create_topic, produce_with_every_codec, group_loses_and_gains_a_member, seek_by_time,
             commit_and_come_back, commit_and_abort_transactions, transaction_times_out, producer_is_fenced,
             delete_records, delete_topic):
    step = take.__name__.replace("_", " ")
    try:
        take()
    except KafkaException as e:
        check(False, str(e))
print(f"ok {confluent_kafka.__version__}: {written} records")
