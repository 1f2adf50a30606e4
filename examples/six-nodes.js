import { fork, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { generateKey } from 'skerry/events'

// node examples/six-nodes.js [READINGS] [NODE…]
//
// Six nodes in three regions take 10,000 made-up readings of thermometers, or as many as
// are asked for. Half way, region c is killed and loses its disks; then a loses its own, then b.
// Each time, the next NODE repairs what is missing: any of a1, a2, b1, b2, c1 and c2, or - for none.
// The example fails if an event has no copy in one of the regions after that.

const LOST = ['c', 'a', 'b']
const REGIONS = ['a', 'b', 'c']
const CLIENTS = 32
const [count = '10000', ...named] = process.argv.slice(2)
const repairing = named.length > 0 ? named.slice(0, LOST.length) : ['a1', 'b2', 'c1']

const dir = await mkdtemp(join(tmpdir(), 'skerry-six-nodes-'))
const members = []
for (const region of REGIONS) {
  for (const number of [1, 2]) members.push({ id: region + number, region, port: await freePort() })
}
const processes = new Map()
process.on('exit', () => processes.forEach((child) => child.kill('SIGKILL')))
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

const readings = Array.from({ length: Number(count) }, (_, at) => ({
  fridge: at % 40,
  minute: Math.floor(at / 40),
  celsius: randomInt(20, 80) / 10,
}))
/** The events that were accepted, by key. */
const accepted = new Map()
let retries = 0

await Promise.all(REGIONS.map(start))
console.log(`${members.length} nodes in ${REGIONS.length} regions, ${readings.length} readings`)
let killed
await putAll(() => {
  if (accepted.size >= readings.length / 2) killed ??= lose('c')
})
await killed
console.log(`${accepted.size} accepted at QUORUM; region c was killed on the way`)
console.log(`${retries} puts were sent again to another node`)
const left = members.filter(({ region }) => region !== 'c')
console.log(`kept for its nodes: ${await hintsOn(left)} copies`)

for (const [turn, id] of repairing.entries()) {
  const region = LOST[turn]
  await lose(region)
  await start(region)
  await handedOver()
  console.log(`\nregion ${region} is back with empty disks`)
  let lacking = await showPlaces()
  if (id !== '-') {
    const { port } = members.find((member) => member.id === id)
    await skerry('events', 'repair', '--url', `http://127.0.0.1:${port}`)
    lacking = await showPlaces()
  }
  if (lacking === 0) continue
  console.log(`${lacking} events lack a copy in a region`)
  process.exitCode = 1
}

console.log()
for (const member of members) {
  const same = await scansAll(member)
  console.log(`scan from ${member.id}: ${same ? 'all events, in the order of keys' : 'DIFFERENT'}`)
  if (!same) process.exitCode = 1
}
for (const region of REGIONS) await lose(region)
await rm(dir, { recursive: true, force: true })

/** Starts the nodes of a region. */
async function start(region) {
  const file = fileURLToPath(new URL('six-nodes-region.js', import.meta.url))
  const child = fork(file, [dir, region, JSON.stringify(members)])
  processes.set(region, child)
  const [said] = await Promise.race([once(child, 'message'), once(child, 'exit')])
  if (said !== 'listening') throw new Error(`region ${region} ended with ${said}`)
}

/** Kills the nodes of a region, and deletes their data. */
async function lose(region) {
  const child = processes.get(region)
  if (child.kill('SIGKILL')) await once(child, 'exit')
  await rm(join(dir, region), { recursive: true, force: true })
}

/** Runs a command; the example fails with it. */
async function skerry(...args) {
  console.log(`$ skerry ${args.join(' ')}`)
  const main = fileURLToPath(new URL('../dist/src/cli/main.js', import.meta.url))
  const [code] = await once(spawn(process.execPath, [main, ...args], { stdio: 'inherit' }), 'exit')
  if (code !== 0) process.exitCode = 1
}

/** Puts all readings by many clients, each going on to the next node when one does not answer. */
async function putAll(afterEach) {
  let next = 0
  const client = async (turn) => {
    while (next < readings.length) {
      const event = JSON.stringify(readings[next++])
      const key = generateKey()
      while (!(await put(members[turn++ % members.length], key, event))) retries++
      accepted.set(key, event)
      afterEach()
    }
  }
  await Promise.all(Array.from({ length: CLIENTS }, (_, index) => client(index)))
}

/** The same event under the same key may be put again anywhere, so an unknown end does no harm. */
async function put(member, key, body) {
  const url = `${urlOf(member)}?level=QUORUM&key=${key}`
  const response = await fetch(url, { method: 'POST', body }).catch(() => undefined)
  await response?.arrayBuffer().catch(() => undefined)
  return response?.status === 201
}

/** Until no node keeps anything for another. */
async function handedOver() {
  const deadline = Date.now() + 120_000
  while ((await hintsOn(members)) > 0) {
    if (Date.now() > deadline) throw new Error('hints are left after two minutes')
    await sleep(50)
  }
}

async function hintsOn(nodes) {
  let sum = 0
  for (const member of nodes) sum += (await (await fetch(`${urlOf(member)}/status`)).json()).hints
  return sum
}

/** Prints how many events have their copies in which regions. @returns events without all regions */
async function showPlaces() {
  const regions = new Map([...accepted.keys()].map((key) => [key, new Set()]))
  for (const member of members) {
    for (const key of await held(member)) regions.get(key)?.add(member.region)
  }
  const counts = new Map()
  for (const places of regions.values()) {
    const names = REGIONS.filter((region) => places.has(region)).join(' ')
    counts.set(names, (counts.get(names) ?? 0) + 1)
  }
  for (const [names, events] of counts) console.log(`events in the regions ${names}: ${events}`)
  return accepted.size - (counts.get(REGIONS.join(' ')) ?? 0)
}

/** The keys of the events that a node has itself. */
async function held(member) {
  const found = []
  for (let from = '', more = true; more; from = `${found.at(-1)}\0`) {
    const url = `${urlOf(member)}/replicas?digests=1&from=${encodeURIComponent(from)}`
    const page = await (await fetch(url)).json()
    found.push(...page.rows.map(([key]) => key))
    more = page.more
  }
  return found
}

/** Tells whether a node finds each accepted event once, and in the order of their keys. */
async function scansAll(member) {
  const keys = [...accepted.keys()].sort()
  const lines = keys.map((key) => `{"key":"${key}","event":${accepted.get(key)}}\n`)
  return (await (await fetch(urlOf(member))).text()) === lines.join('')
}

function urlOf({ port }) {
  return `http://127.0.0.1:${port}/_skerry/events`
}

/** A port below those that the system gives to others, who could get it before its node starts. */
async function freePort() {
  const port = randomInt(20_000, 30_000)
  const server = createServer()
  const isFree = await new Promise((resolve) => {
    server.once('error', () => resolve(false)).listen(port, '127.0.0.1', () => resolve(true))
  })
  if (!isFree) return freePort()
  await once(server.close(), 'close')
  return members.some((member) => member.port === port) ? freePort() : port
}
