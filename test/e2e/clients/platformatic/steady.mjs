// steady.mjs ADDR NAME is the producer and the consumer of ../scaling.
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'
import { Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'

const partitions = 6
const [address, name] = process.argv.slice(2)
const topic = `${name}-out`
const password = process.env.SASL_PASSWORD
const client = { clientId: name, bootstrapBrokers: [address], ...(password && { sasl: { mechanism: 'PLAIN', username: name, password } }) }
const report = error => console.log(`error ${inspect(error, { depth: 4 })}`)
process.on('unhandledRejection', report)

const consumer = new Consumer({ ...client, groupId: topic, deserializers: stringDeserializers })
const stream = await consumer.consume({ topics: [topic], mode: 'committed', fallbackMode: 'earliest' })
stream.on('data', m => console.log(`read ${m.value} ${m.partition} ${m.offset} ${Date.now()}`)).on('error', report)

const producer = new Producer({ ...client, serializers: stringSerializers, idempotent: process.env.IDEMPOTENT !== '0' })
for (let n = 0; ; await sleep(100)) {
  const messages = Array.from({ length: 5 }, () => ({ topic, partition: n % partitions, value: `${n++}` }))
  await producer.send({ messages }).then(() => messages.forEach(m => console.log(`sent ${m.value}`)), report)
}
