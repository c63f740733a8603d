// @platformatic/kafka fills fields that other clients leave at their defaults, so it takes the steps in which they matter.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { Admin, Consumer, FetchIsolationLevels, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'

const partitions = 4
const batch = 100 // records written at a time

const began = BigInt(Date.now())
const topic = `platformatic-${process.hrtime.bigint()}`
const group = `readers-of-${topic}`
const ledger = `${topic}-ledger` // the topic of the transactions
const client = { clientId: 'platformatic', bootstrapBrokers: [process.argv[2]] }
const admin = new Admin(client)
const seen = new Set() // numbers of the records that members read
let written = 0 // record n goes to partition n%4, has offset n/4, and is n ms younger than began
let step = 'connect'

async function createTopic() {
  await admin.createTopics({ topics: [topic], partitions, replicas: 1 })
  await admin.createTopics({ topics: [ledger], partitions: 1, replicas: 1 })
}

// Each codec has a producer of its own, and all of them begin at sequence 0.
async function produceWithEveryCodec() {
  for (const codec of ['none', 'gzip', 'snappy', 'lz4', 'zstd']) await write(codec, batch)
}

async function groupLosesAndGainsAMember() {
  const a = await join()
  await until('all is read', allRead)
  const b = await join()
  await until('two members share the partitions', () => a.holds() === 2 && b.holds() === 2)
  await write('none', batch)
  await until('both read all', allRead)
  await b.leave()
  await until('the one that stays has all partitions', () => a.holds() === 4)
  await write('none', batch)
  await until('one member read all', allRead)
  await until('all is committed', async () => (await committed()) === written)
  await a.leave()
}

async function seekByTime() {
  const offset = await offsetAt(1, began + 198n)
  check(offset === 50n, `partition 1 from 198 ms on begins at offset ${offset}, not 50`)
}

async function commitAndComeBack() {
  const from = written
  await write('none', 20)
  seen.clear()
  const member = await join()
  await until('20 more are read', () => seen.size >= 20)
  await member.leave()
  for (const n of seen) check(n >= from, `record ${n} came again`)
}

async function commitAndAbortTransactions() {
  const producer = new Producer({ ...client, serializers: stringSerializers, idempotent: true, transactionalId: ledger })
  for (const value of ['first', 'aborted', 'second']) {
    const transaction = await producer.beginTransaction()
    await transaction.send({ messages: [{ topic: ledger, partition: 0, value }] })
    await (value === 'aborted' ? transaction.abort() : transaction.commit())
  }
  await producer.close()
  await expect(FetchIsolationLevels.READ_COMMITTED, 'first', 'second')
  await expect(FetchIsolationLevels.READ_UNCOMMITTED, 'first', 'aborted', 'second')
}

async function deleteRecords() {
  await admin.deleteRecords({ topics: [{ name: topic, partitions: [{ partition: 0, offset: 50n }] }] })
  const offset = await offsetAt(0, -2n)
  check(offset === 50n, `partition 0 begins at ${offset}, not 50`)
}

async function deleteTopic() {
  await admin.deleteGroups({ groups: [group] })
  await admin.deleteTopics({ topics: [topic, ledger] })
  await until('the topic is gone', async () => !(await admin.listTopics()).includes(topic))
}

// write sends records idempotently, and checks where they went.
async function write(compression, n) {
  const producer = new Producer({ ...client, serializers: stringSerializers, idempotent: true, compression })
  const messages = []
  for (let i = written; i < written + n; i++) {
    const key = `${i}`
    messages.push({ topic, partition: i % partitions, key, value: `value ${i}`, headers: { number: key }, timestamp: began + BigInt(i) })
  }
  const { offsets } = await producer.send({ messages })
  await producer.close()
  check(offsets.length === partitions, `records acknowledged by ${offsets.length} partitions`)
  for (const { partition, offset } of offsets) {
    check(Number(offset) === written / partitions, `records from ${written} on have offset ${offset} in partition ${partition}`)
  }
  written += n
}

async function offsetAt(partitionIndex, timestamp) {
  const [listed] = await admin.listOffsets({ topics: [{ name: topic, partitions: [{ partitionIndex, timestamp }] }] })
  return listed.partitions[0].offset
}

// committed is the sum of the group's offsets.
async function committed() {
  const [{ topics }] = await admin.listConsumerGroupOffsets({ groups: [group] })
  return topics.flatMap(t => t.partitions).reduce((sum, p) => sum + Number(p.committedOffset), 0)
}

async function consume(groupId, options, each) {
  const consumer = new Consumer({ ...client, groupId, deserializers: stringDeserializers, heartbeatInterval: 300, maxWaitTime: 300 })
  const stream = await consumer.consume({ mode: 'committed', fallbackMode: 'earliest', ...options })
  stream.on('data', each).on('error', fail)
  return { holds: () => consumer.assignments?.[0]?.partitions.length, leave: () => consumer.close(true) }
}

// join adds a member, which reads and commits until it is told to leave.
function join() {
  return consume(group, { topics: [topic], autocommit: 100 }, ({ partition, offset, key, value, headers }) => {
    const n = Number(offset) * partitions + partition
    const right = key === `${n}` && value === `value ${n}` && headers.get('number') === key
    check(right, `record ${offset} of partition ${partition} is ${key}: ${value}`)
    seen.add(n)
  })
}

// expect checks that the ledger has these values.
async function expect(isolationLevel, ...values) {
  const read = []
  const options = { topics: [ledger], autocommit: false, isolationLevel }
  const member = await consume(`${ledger}-${isolationLevel}`, options, m => read.push(m.value))
  await until(`${values} are read`, () => read.length >= values.length)
  await member.leave()
  check(`${read}` === `${values}`, `isolation level ${isolationLevel} reads ${read}, not ${values}`)
}

function allRead() {
  return seen.size === written
}

async function until(what, holds) {
  const end = Date.now() + 30000
  while (!(await holds())) {
    check(Date.now() < end, `not after 30 s: ${what}`)
    await sleep(20)
  }
}

function fail(what) {
  if (what instanceof Error) console.log(what)
  console.log(`FAILED: ${step}: ${what}`)
  process.exit(1)
}

function check(right, what) {
  if (!right) fail(what)
}

process.on('unhandledRejection', fail)
for (const take of [createTopic, produceWithEveryCodec, groupLosesAndGainsAMember, seekByTime, commitAndComeBack,
  commitAndAbortTransactions, deleteRecords, deleteTopic]) {
  step = take.name.replace(/[A-Z]/g, c => ` ${c.toLowerCase()}`)
  try {
    await take()
  } catch (e) {
    fail(e)
  }
}
const { version } = JSON.parse(readFileSync('node_modules/@platformatic/kafka/package.json'))
console.log(`ok ${version}: ${written} records; idempotence has to be asked for`)
process.exit(0)
