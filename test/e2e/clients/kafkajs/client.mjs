// kafkajs takes the steps that every client here takes, in the same order.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import kafkajs from 'kafkajs'
import './codecs.mjs'

const { CompressionTypes, Kafka, logLevel } = kafkajs

const partitions = 4
const batch = 100 // records written at a time

const began = Date.now()
const topic = `kafkajs-${process.hrtime.bigint()}`
const group = `readers-of-${topic}`
const ledger = `${topic}-ledger` // the topic of the transactions, and their group
const kafka = new Kafka({ brokers: [process.argv[2]], logLevel: logLevel.ERROR })
const admin = kafka.admin()
let written = 0 // record n goes to partition n%4, has offset n/4, and is n ms younger than began
let step = 'connect'

async function createTopic() {
  await admin.createTopics({ topics: [{ topic, numPartitions: partitions, replicationFactor: -1 }] })
}

async function produceWithEveryCodec() {
  const { None, GZIP, Snappy, LZ4, ZSTD } = CompressionTypes
  for (const codec of [None, GZIP, Snappy, LZ4, ZSTD]) await write(codec, batch)
}

async function groupLosesAndGainsAMember() {
  const [a, b] = await Promise.all([join(), join()])
  await until('two members share the partitions', () => a.holds === 2 && b.holds === 2)
  await until('all is read', allRead)
  await b.leave()
  await until('the one that stays has all partitions', () => a.holds === 4)
  await write(CompressionTypes.None, batch)
  await until('one member read all', allRead)
  const c = await join()
  await until('the new one has its share', () => a.holds === 2 && c.holds === 2)
  await write(CompressionTypes.None, batch)
  await until('both read all', allRead)
  await a.leave()
  await c.leave()
}

async function seekByTime() {
  const offsets = await admin.fetchTopicOffsetsByTimestamp(topic, began + 198)
  const first = number(1, await readOne(1, offsets.find(o => o.partition === 1).offset))
  check(first === 201, `partition 1 from 198 ms on begins with record ${first}, not 201`)
}

async function commitAndComeBack() {
  for (let time = 0; time < 2; time++) {
    const from = written
    await write(CompressionTypes.None, 20)
    seen.clear()
    const member = await join()
    await until('20 more are read', () => seen.size >= 20)
    await member.leave()
    for (const n of seen) check(n >= from, `record ${n} came again`)
  }
}

async function commitAndAbortTransactions() {
  await admin.createTopics({ topics: [{ topic: ledger, numPartitions: 2, replicationFactor: -1 }] })
  const producer = await transactional('a')
  for (const [i, value] of ['first', 'aborted', 'second', 'aborted'].entries()) {
    const transaction = await begin(producer, value)
    await transaction.sendOffsets({ consumerGroupId: ledger, topics: [{ topic, partitions: [{ partition: 0, offset: `${i + 1}` }] }] })
    await (value === 'aborted' ? transaction.abort() : transaction.commit())
  }
  const [{ partitions }] = await admin.fetchOffsets({ groupId: ledger, topics: [topic] })
  const { offset } = partitions.find(p => p.partition === 0)
  check(offset === '3', `the group's offset is ${offset}, not 3`)
  await expect({ readUncommitted: false }, 'first', 'second')
  await expect({ readUncommitted: true }, 'first', 'aborted', 'second', 'aborted')
}

async function transactionTimesOut() {
  const slow = await begin(await transactional('slow', 2000), 'timed out')
  await (await begin(await transactional('b'), 'third')).commit()
  await expect({ readUncommitted: false }, 'first', 'second', 'third') // which waits for the time-out
  await cannotCommit(slow)
}

async function producerIsFenced() {
  const zombie = await begin(await transactional('c'), 'fenced')
  const successor = await begin(await transactional('c'), 'fourth')
  await cannotCommit(zombie)
  await successor.commit()
  await expect({ readUncommitted: false }, 'first', 'second', 'third', 'fourth')
}

async function deleteRecords() {
  // deleteTopicRecords takes the leader from cached metadata and never looks it up again, whereas this call notices that it has left.
  await admin.fetchTopicOffsets(topic)
  await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '50' }] })
  const offsets = await admin.fetchTopicOffsets(topic)
  const { offset } = await readOne(0, offsets.find(o => o.partition === 0).low)
  check(offset === '50', `partition 0 begins at ${offset}, not 50`)
}

async function deleteTopic() {
  await admin.deleteGroups([group])
  await admin.deleteTopics({ topics: [topic, ledger] })
  await until('the topic is gone', async () => !(await admin.listTopics()).includes(topic))
}

// write sends records idempotently, and checks where they went.
async function write(compression, n) {
  const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const messages = []
  for (let i = written; i < written + n; i++) {
    messages.push({ partition: i % partitions, key: `${i}`, value: `value ${i}`, headers: { number: `${i}` }, timestamp: `${began + i}` })
  }
  const placed = await producer.send({ topic, compression, messages })
  await producer.disconnect()
  check(placed.length === partitions, `records acknowledged by ${placed.length} partitions`)
  for (const p of placed) {
    check(p.baseOffset === `${written / partitions}`, `records from ${written} on have offset ${p.baseOffset} in partition ${p.partition}`)
  }
  written += n
}

// readOne reads the record of a partition at an offset. Each consumer of kafkajs is in a group.
async function readOne(partition, offset) {
  const consumer = kafka.consumer({ groupId: `one-of-${topic}`, maxWaitTimeInMs: 300 })
  await consumer.connect()
  await consumer.subscribe({ topic })
  const record = await new Promise(resolve => {
    consumer.run({ autoCommit: false, eachMessage: async m => m.partition === partition && resolve(m.message) })
    consumer.seek({ topic, partition, offset })
  })
  await consumer.disconnect()
  return record
}

async function transactional(name, transactionTimeout = 60000) {
  const producer = kafka.producer({ transactionalId: `${topic}-${name}`, transactionTimeout, idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  return producer
}

// begin opens a transaction with a record in both partitions of the ledger.
async function begin(producer, value) {
  const transaction = await producer.transaction()
  await transaction.send({ topic: ledger, messages: [0, 1].map(partition => ({ partition, value })) })
  return transaction
}

async function cannotCommit(transaction) {
  const error = await transaction.commit().then(() => 'it succeeded', e => e.type ?? e)
  check(error === 'INVALID_PRODUCER_EPOCH', `the commit: ${error}`)
}

// expect checks that both partitions of the ledger begin with these values.
async function expect(isolation, ...values) {
  const consumer = kafka.consumer({ groupId: `${ledger}-${process.hrtime.bigint()}`, maxWaitTimeInMs: 300, ...isolation })
  let read = [[], []]
  // kafkajs joins again when a leader changes. It then starts over, because it has committed nothing.
  consumer.on(consumer.events.GROUP_JOIN, () => { read = [[], []] })
  await consumer.connect()
  await consumer.subscribe({ topic: ledger, fromBeginning: true })
  await consumer.run({ autoCommit: false, eachMessage: async m => { read[m.partition].push(`${m.message.value}`) } })
  await until(`${values} are read`, () => read.every(some => some.length >= values.length))
  const complete = read
  await consumer.disconnect()
  check(complete.every(some => `${some}` === `${values}`), `${JSON.stringify(isolation)} reads ${complete}, not ${values} twice`)
}

const seen = new Set() // numbers of the records that members read

// join adds a member, which reads and commits until it is told to leave. It takes part in a
// rebalance only when its fetch is answered.
async function join() {
  const consumer = kafka.consumer({ groupId: group, heartbeatInterval: 300, maxWaitTimeInMs: 300 })
  const member = { holds: 0, leave: () => consumer.disconnect() }
  consumer.on(consumer.events.GROUP_JOIN, e => { member.holds = (e.payload.memberAssignment[topic] ?? []).length })
  consumer.on(consumer.events.REBALANCING, () => { member.holds = 0 })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    autoCommit: false,
    eachBatch: async ({ batch: { partition, messages } }) => {
      for (const m of messages) seen.add(number(partition, m))
      await consumer.commitOffsets([{ topic, partition, offset: `${BigInt(messages.at(-1).offset) + 1n}` }])
    },
  })
  return member
}

function allRead() {
  return seen.size === written
}

// number is what a record says in its key, its value and its header alike.
function number(partition, { offset, key, value, headers }) {
  const n = Number(offset) * partitions + partition
  const right = `${key}` === `${n}` && `${value}` === `value ${n}` && `${headers.number}` === `${n}`
  check(right, `record ${offset} of partition ${partition} is ${key}: ${value}`)
  return n
}

async function until(what, holds) {
  const end = Date.now() + 30000
  while (!(await holds())) {
    check(Date.now() < end, `not after 30 s: ${what}`)
    await sleep(20)
  }
}

function fail(what) {
  console.log(`FAILED: ${step}: ${what}`)
  process.exit(1)
}

function check(right, what) {
  if (!right) fail(what)
}

process.on('unhandledRejection', fail)
await admin.connect()
for (const take of [createTopic, produceWithEveryCodec, groupLosesAndGainsAMember, seekByTime, commitAndComeBack,
  commitAndAbortTransactions, transactionTimesOut, producerIsFenced, deleteRecords, deleteTopic]) {
  step = take.name.replace(/[A-Z]/g, c => ` ${c.toLowerCase()}`)
  try {
    await take()
  } catch (e) {
    fail(e)
  }
}
const { version } = JSON.parse(readFileSync('node_modules/kafkajs/package.json'))
console.log(`ok ${version}: ${written} records; idempotence has to be asked for, snappy, lz4 and zstd are plugged in`)
process.exit(0)
