"""copier.py BOOTSTRAP ID GROUP SOURCE SINK PARTITIONS is java/Copier.java with librdkafka."""
import faulthandler
import itertools
import os
import random
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

PATIENCE = 10  # seconds

bootstrap, name, group, source, sink, partitions = sys.argv[1:]
numbers = itertools.count(1)


def say(*words):
    # One write, so that a kill leaves no partial line.
    sys.stdout.write(" ".join(map(str, words)) + "\n")
    sys.stdout.flush()


def now():
    return time.time_ns() // 1000


def failed(error):
    say("failed")
    print(time.strftime("%T"), error, file=sys.stderr, flush=True)


def exit_after(seconds):
    """Logs the stack and exits, to be started again, unless it is called again in time."""
    faulthandler.dump_traceback_later(seconds, exit=True)


def poll(consumer, records):
    """Fills records, which a rebalance in between empties."""
    records.clear()
    while len(records) < 3:
        message = consumer.poll(0 if records else 1)
        if message is None:
            return
        if message.error():
            raise KafkaException(message.error())
        records.append(message)


def copy(producer, consumer, records):
    """Returns False if the transaction is to be aborted."""
    txn = f"{name}.{os.getpid()}.{next(numbers)}"
    producer.begin_transaction()
    try:
        errors = []
        for r in records:
            ballast = "x" * 2048 if random.random() < 0.1 else ""
            producer.produce(sink, f"{txn} {r.partition()} {r.value().decode()} {ballast}", partition=random.randrange(int(partitions)),
                             on_delivery=lambda error, _: error and errors.append(error))
        if producer.flush(PATIENCE) or errors:
            failed(errors)
            return False
        since = now()
        offsets = {r.partition(): r.offset() + 1 for r in records}
        # librdkafka 2.16 keeps a group's coordinator in its cache after that broker has left the metadata, and then
        # waits for it beyond any timeout.
        exit_after(5)
        producer.send_offsets_to_transaction([TopicPartition(source, *o) for o in offsets.items()], consumer.consumer_group_metadata(), 4)
        exit_after(2 * PATIENCE)
        time.sleep(0.08)
        if random.random() < 0.2:
            return False
        say("committing", txn, len(records), since, now())
        producer.commit_transaction(PATIENCE)
        say("committed", txn, now())
        return True
    except KafkaException as e:
        if not e.args[0].txn_requires_abort():
            raise
        failed(e)
        return False


def copy_all(producer, consumer):
    records = []
    producer.init_transactions(PATIENCE)
    consumer.subscribe([source], on_revoke=lambda *_: records.clear())
    while True:
        exit_after(2 * PATIENCE)
        poll(consumer, records)
        if records and not copy(producer, consumer, records):
            producer.abort_transaction(PATIENCE)
            say("aborted")
            for first in {r.partition(): r.offset() for r in reversed(records)}.items():
                consumer.seek(TopicPartition(source, *first))


def live():
    """The life of one producer and consumer, until an error that an abort does not cure."""
    common = {"bootstrap.servers": bootstrap, "reconnect.backoff.ms": 20, "reconnect.backoff.max.ms": 500, "log_level": 2}
    producer = Producer({**common, "client.id": "copier", "transactional.id": name, "transaction.timeout.ms": 6000,
                         "socket.timeout.ms": 3000, "linger.ms": 0, "retry.backoff.ms": 50})
    consumer = Consumer({**common, "group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest",
                         "partition.assignment.strategy": "range", "session.timeout.ms": 4000, "heartbeat.interval.ms": 300,
                         "max.poll.interval.ms": 6000, "max.partition.fetch.bytes": 8000, "queued.min.messages": 100,
                         "fetch.queue.backoff.ms": 50})
    try:
        copy_all(producer, consumer)
    except (KafkaException, SystemError) as e:  # the binding reports a fatal error in a callback as SystemError
        failed(e)
    consumer.close()


while True:
    live()
