"""steady.py ADDR NAME is the producer and the consumer of ../scaling, with aiokafka's default settings."""
import asyncio
import os
import sys
import time

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

PARTITIONS = 6
address, name = sys.argv[1:3]
topic = f"{name}-out"
client = {"bootstrap_servers": address}
if password := os.environ.get("SASL_PASSWORD"):
    client.update(security_protocol="SASL_PLAINTEXT", sasl_plain_username=name, sasl_plain_password=password)


def say(*words):
    sys.stdout.write(" ".join(map(str, words)) + "\n")
    sys.stdout.flush()


async def consume():
    async with AIOKafkaConsumer(topic, group_id=topic, auto_offset_reset="earliest", **client) as consumer:
        async for m in consumer:
            say("read", m.value.decode(), m.partition, m.offset, int(time.time() * 1000))


async def produce():
    async with AIOKafkaProducer(**client) as producer:
        for first in range(0, sys.maxsize, 5):
            numbers = range(first, first + 5)
            pending = [await producer.send(topic, str(n).encode(), partition=n % PARTITIONS) for n in numbers]
            await asyncio.gather(*pending)
            for n in numbers:
                say("sent", n)
            await asyncio.sleep(0.1)


async def report(work):
    try:
        await work
    except Exception as e:
        say("error", repr(e))


async def main():
    await asyncio.gather(report(consume()), report(produce()))


asyncio.run(main())
