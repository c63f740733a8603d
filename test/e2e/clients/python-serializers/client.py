"""client.py BROKER REGISTRY FILES write|read VERSION: writes or reads a topic for each format, with Confluent's serializers.

FILES has the schemas, and for each version what protoc made of them.
"""
import json
import sys
from pathlib import Path

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.json_format import MessageToDict, ParseDict

broker, url, files, verb, version = sys.argv[1:]
sys.path.insert(0, f"{files}/{version}")
from order_pb2 import Order  # noqa: E402

registry = SchemaRegistryClient({"url": url})


def schema(kind, extension, name):
    subject = f"money.{extension}"
    registry.register_schema(subject, Schema(Path(files, subject).read_text(), kind))
    return Schema(Path(files, version, f"order.{extension}").read_text(), kind, [SchemaReference(name, subject, 1)])


avro_schema, json_schema = schema("AVRO", "avsc", "shop.Money"), schema("JSON", "json", "money.json")


def write(topic, serializer, convert=dict):
    order = {"item": "python", "total": {"cents": int(version)}} | ({"note": "ü"} if version == "2" else {})
    producer = Producer({"bootstrap.servers": broker})
    context = SerializationContext(topic, MessageField.VALUE, [])
    producer.produce(topic, serializer(convert(order), context), headers=context.headers)
    assert producer.flush(30) == 0


def read(topic, deserializer, convert=dict):
    consumer = Consumer({"bootstrap.servers": broker, "group.id": "python", "enable.partition.eof": True, "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    while not (record := consumer.poll(30)).error():
        order = deserializer(record.value(), SerializationContext(topic, MessageField.VALUE, record.headers()))
        print(json.dumps(convert(order)))
    assert record.error().code() == KafkaError._PARTITION_EOF, record.error()
    consumer.close()


if verb == "write":
    # The second version names its schema in a header.
    conf = {"schema.id.serializer": header_schema_id_serializer} if version == "2" else {}
    write("avro", AvroSerializer(registry, avro_schema, conf=conf))
    write("protobuf", ProtobufSerializer(Order, registry, conf), lambda order: ParseDict(order, Order()))
    write("json", JSONSerializer(json_schema, registry, conf=conf))
else:
    read("avro", AvroDeserializer(registry, avro_schema))
    read("protobuf", ProtobufDeserializer(Order, schema_registry_client=registry), MessageToDict)
    read("json", JSONDeserializer(None, schema_registry_client=registry))
