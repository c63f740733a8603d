// steady.mjs ADDR NAME is the producer and the consumer of ../scaling. Each send has records without a key for several
// brokers, of which kafkajs loses or duplicates some if one broker fails its part.
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'

const [address, name] = process.argv.slice(2)
const topic = `${name}-out`
const password = process.env.SASL_PASSWORD
const sasl = password && { mechanism: 'plain', username: name, password }
const kafka = new kafkajs.Kafka({ brokers: [address], sasl, logLevel: kafkajs.logLevel.ERROR })
const report = error => console.log(`error ${error}`)
process.on('unhandledRejection', report)

const consumer = kafka.consumer({ groupId: topic, rackId: process.env.CLIENT_RACK })
consumer.on(consumer.events.CRASH, e => report(e.payload.error))
await consumer.connect()
await consumer.subscribe({ topic, fromBeginning: true })
await consumer.run({ eachMessage: async m => console.log(`read ${m.message.value} ${m.partition} ${m.message.offset} ${Date.now()}`) })

const producer = kafka.producer({ idempotent: process.env.IDEMPOTENT !== '0', createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
await producer.connect()
for (let n = 0; ; await sleep(100)) {
  const messages = Array.from({ length: 5 }, () => ({ value: `${n++}` }))
  await producer.send({ topic, messages }).then(() => messages.forEach(m => console.log(`sent ${m.value}`)), report)
}
