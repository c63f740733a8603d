// steady.cjs BOOTSTRAP PARTITIONS INTERVAL_MS TOPIC... is the client that ../foreign.go describes.
const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka, logLevel } = require('kafkajs')

const [bootstrap, partitions, intervalMs, ...topics] = process.argv.slice(2)
// kafkajs logs to the standard output, which is for the harness.
const logCreator = () => entry => console.error(JSON.stringify(entry.log))
const connect = () => new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.WARN, logCreator })

async function produce(topic) {
  const producer = connect().producer()
  await producer.connect()
  for (let number = 0; ; await sleep(Number(intervalMs))) {
    const messages = Array.from({ length: Number(partitions) }, (_, partition) => ({ partition, value: `${number++}` }))
    await producer.send({ topic, messages }).then(() => messages.forEach(m => console.log(`acked ${topic} ${m.value}`)), console.error)
  }
}

async function consume(topic) {
  const consumer = connect().consumer({ groupId: topic })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async m => console.log(`read ${topic} ${m.message.value}`) })
}

for (const topic of topics) {
  produce(topic)
  consume(topic)
}
