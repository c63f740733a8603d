"""plain.py ADDR USER TOPIC sends numbers that no earlier run has sent, until SIGTERM. Apart from its login, it has the defaults."""
import os
import signal
import sys
import threading
import time

from confluent_kafka import KafkaError, Message, Producer


def report(error: KafkaError | None, message: Message) -> None:
    line = f"error {error}" if error else f"sent {(message.value() or b'').decode()}"
    os.write(1, f"{line}\n".encode())


def main(addr: str, user: str, topic: str) -> None:
    stop = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    producer = Producer({
        "bootstrap.servers": addr,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": user,
        "sasl.password": os.environ["SASL_PASSWORD"],
    })
    number = int(time.time() * 1000)
    while not stop.wait(0.1):
        number += 1
        producer.produce(topic, str(number), str(number), on_delivery=report)
        producer.poll(0)
    producer.flush()


main(*sys.argv[1:])
