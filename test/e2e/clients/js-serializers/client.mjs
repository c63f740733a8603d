// client.mjs BROKER REGISTRY FILES write|read VERSION: writes or reads a topic for each format, with Confluent's serializers.
// FILES has the schemas, and for each version what protoc made of them.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

// The serializers are CommonJS, and must share their copy of the Protobuf runtime.
const require = createRequire(import.meta.url);
const { createFileRegistry, fromBinary, fromJson } = require('@bufbuild/protobuf');
const { FileDescriptorSetSchema } = require('@bufbuild/protobuf/wkt');
const sr = require('@confluentinc/schemaregistry');
const { Kafka, Partitioners, logLevel } = require('kafkajs');

const [broker, url, files, verb, version] = process.argv.slice(2);
const registry = new sr.SchemaRegistryClient({ baseURLs: [url] }), value = sr.SerdeType.VALUE;
const kafka = new Kafka({ brokers: [broker], logLevel: logLevel.ERROR });

/** Registers the order and its reference, and returns the config of a serializer for it. */
async function register(topic, schemaType, extension, name) {
  const subject = `money.${extension}`, text = path => readFileSync(`${files}/${path}`, 'utf8');
  await registry.register(subject, { schemaType, schema: text(subject) });
  const order = { schemaType, schema: text(`${version}/order.${extension}`), references: [{ name, subject, version: 1 }] };
  return { useSchemaId: await registry.register(`${topic}-value`, order) };
}

async function write() {
  const order = { item: 'js', total: { cents: Number(version) }, ...(version === '2' && { note: 'ü' }) };
  const Order = createFileRegistry(fromBinary(FileDescriptorSetSchema, readFileSync(`${files}/${version}/order.set`))).getMessage('shop.Order');
  const protobuf = new sr.ProtobufSerializer(registry, value, { autoRegisterSchemas: true });
  protobuf.registry.add(Order);
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  for (const [topic, serializer, message] of [
    ['avro', new sr.AvroSerializer(registry, value, await register('avro', 'AVRO', 'avsc', 'shop.Money')), order],
    ['protobuf', protobuf, fromJson(Order, order)],
    ['json', new sr.JsonSerializer(registry, value, { ...await register('json', 'JSON', 'json', 'money.json'), validate: true }), order],
  ]) {
    await producer.send({ topic, messages: [{ value: await serializer.serialize(topic, message) }] });
  }
  await producer.disconnect();
}

async function read(topic, deserializer) {
  const consumer = kafka.consumer({ groupId: `js-${topic}`, maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  const records = await new Promise(resolve => {
    const all = [];
    consumer.run({
      eachBatch: async ({ batch }) => {
        all.push(...batch.messages);
        if (batch.offsetLag() === '0') resolve(all);
      },
    });
  });
  await consumer.disconnect();
  for (const record of records) console.log(JSON.stringify(await deserializer.deserialize(topic, record.value, record.headers)));
}

if (verb === 'write') {
  await write();
} else {
  await read('avro', new sr.AvroDeserializer(registry, value, {}));
  await read('protobuf', new sr.ProtobufDeserializer(registry, value, {}));
  await read('json', new sr.JsonDeserializer(registry, value, { validate: true }));
}
