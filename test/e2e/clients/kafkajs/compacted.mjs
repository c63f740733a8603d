// @ts-check
// compacted.mjs ADDR FILE prints the reads that ../reads.sh describes.
import { readFileSync } from 'node:fs'
import kafkajs from 'kafkajs'
import './codecs.mjs'

const kafka = new kafkajs.Kafka({ brokers: [process.argv[2]], logLevel: kafkajs.logLevel.ERROR })
const admin = kafka.admin()

/** @param {string} name @param {import('kafkajs').EachMessagePayload} record */
function print(name, { partition, message: { offset, timestamp, key, value, headers } }) {
  const pairs = Object.entries(headers ?? {}).map(([k, v]) => `${k}:${v}`)
  console.log([name, partition, offset, timestamp, `${key}=${value}`, ...pairs].join(' '))
}

/** @param {string[]} fields */
async function read([name, topic, by, from, count, isolation]) {
  const starts = by === 'time'
    ? await admin.fetchTopicOffsetsByTimestamp(topic, Number(from))
    : (await admin.fetchTopicOffsets(topic)).map(({ partition }) => ({ partition, offset: from }))
  const readUncommitted = isolation === 'read_uncommitted'
  const consumer = kafka.consumer({ groupId: `kafkajs-${name}`, maxWaitTimeInMs: 100, maxBytesPerPartition: 4096, readUncommitted })
  await consumer.connect()
  await consumer.subscribe({ topic })
  let left = Number(count)
  await new Promise(resolve => {
    consumer.run({
      autoCommit: false,
      eachMessage: async record => {
        print(name, record)
        if (--left === 0) resolve(undefined)
      },
    })
    for (const start of starts) consumer.seek({ topic, ...start })
  })
  await consumer.disconnect()
}

await admin.connect()
const reads = readFileSync(process.argv[3], 'utf8').trim().split('\n').map(line => line.split(' '))
await Promise.all(reads.filter(fields => fields[4] !== '0').map(read))
await admin.disconnect()
