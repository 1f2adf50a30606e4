import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { createCluster } from '../../../src/cluster.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { scratchDir } from '../../cli/command.ts'
import { freePort } from '../../support/free-port.ts'
import { firstSeed, runCount } from '../../support/tiers.ts'
import { Line } from './line.ts'
import { answerOf, dataOf, ready, started } from './nodes.ts'
import { PostgresServer, sql, whyNoPostgres } from './server.ts'

// Real processes, each a server of one store and a worker of one cluster, on a PostgreSQL with a synchronous replica.

const FAULTS = runCount(5, { soak: 30 })
const CLUSTER = { slots: 32, leaseMs: 2000, heartbeatIntervalMs: 400, heartbeatTimeoutMs: 800 }
const JOBS = Array.from({ length: 12 }, (_, n) => `job-${n}`)
const PATIENT = { timeout: 90_000, interval: 100 }

/** A worker owned a job at some moment from `from` to `to`, by the monotonic clock of the machine. */
interface Work {
  readonly key: string
  readonly epoch: number
  readonly pid: number
  readonly from: number
  readonly to: number
}

class Member {
  readonly acknowledged: string[] = []
  readonly refused: string[] = []
  readonly work: Work[] = []
  readonly url: string
  readonly #given: object
  process!: ChildProcess

  constructor(database: string, port: number) {
    this.url = `http://127.0.0.1:${port}`
    this.#given = { database, port, data: scratchDir(), cluster: CLUSTER, jobs: JOBS }
    this.start()
    onTestFinished(() => this.kill())
  }

  start(): void {
    const program = new URL('processes/member.js', import.meta.url)
    this.process = fork(program, [JSON.stringify(this.#given)], { execArgv: [] })
    this.process.on(
      'message',
      (told: Partial<Pick<Member, 'acknowledged' | 'refused' | 'work'>>) => {
        this.acknowledged.push(...(told.acknowledged ?? []))
        this.refused.push(...(told.refused ?? []))
        this.work.push(...(told.work ?? []))
      },
    )
  }

  async kill(): Promise<void> {
    if (this.process.kill('SIGKILL')) await once(this.process, 'exit')
  }
}

/** Waits until each member has written again, one of them runs the links, and they work on all jobs. */
async function working(members: readonly Member[]): Promise<void> {
  const before = members.map(({ acknowledged, work }) => [acknowledged.length, work.length])
  const progress = async () => ({
    write: members.every(({ acknowledged }, at) => acknowledged.length > before[at]![0]! + 5),
    jobs: new Set(
      members.flatMap(({ work }, at) => work.slice(before[at]![1]).map(({ key }) => key)),
    ).size,
    leaders: (await leadersOf(members)).length,
  })
  await expect.poll(progress, PATIENT).toEqual({ write: true, jobs: JOBS.length, leaders: 1 })
}

async function leadersOf(members: readonly Member[]): Promise<Member[]> {
  const answers = await Promise.all(members.map((one) => answerOf(one, 'readyz?leads')))
  return members.filter((_, at) => answers[at] === '200')
}

/** Finds work under a claim that another process shares, or that a newer claim had already replaced. */
function secondOwners(work: readonly Work[]): Work[] {
  const firsts = new Map<string, Work>()
  for (const one of work.toReversed()) firsts.set(`${one.key} ${one.epoch}`, one)
  return [...firsts.values()].flatMap(({ key, epoch, pid, to }) =>
    work.filter(
      (other) =>
        other.key === key &&
        (other.epoch === epoch ? other.pid !== pid : other.epoch < epoch && other.from > to),
    ),
  )
}

async function replicated() {
  const primary = await PostgresServer.start()
  const pair = { primary, replica: await primary.replica() }
  onTestFinished(async () => void (await Promise.all([pair.primary.stop(), pair.replica.stop()])))
  for (const server of Object.values(pair)) await server.set('synchronous_standby_names', '*')
  return Object.assign(pair, { line: await Line.to(primary.url) })
}

function faultsOf(database: Awaited<ReturnType<typeof replicated>>, members: readonly Member[]) {
  const others = (one: Member) => working(members.filter((each) => each !== one))
  return {
    async killServer(one: Member) {
      await one.kill()
      await others(one)
      one.start()
    },
    async freezeServer(one: Member) {
      one.process.kill('SIGSTOP')
      await others(one)
      const path = members.find((each) => each !== one)!.acknowledged.at(-1)!
      const read = answerOf(one, path).catch(() => '503')
      one.process.kill('SIGCONT')
      expect(await read, 'a server that thaws answers from no old copy').toMatch(/^(200|503)/)
    },
    async killDatabase() {
      await database.primary.kill()
      await database.primary.start()
    },
    async freezeDatabase(one: Member) {
      database.primary.signal('SIGSTOP')
      await expect.poll(() => answerOf(one, 'readyz')).toMatch(/^503/)
      database.primary.signal('SIGCONT')
    },
    async promoteReplica() {
      await database.primary.kill()
      await database.primary.stop()
      database.primary = database.replica
      await sql(database.primary.url, 'SELECT pg_promote()')
      database.line.port = database.primary.port
      database.replica = await database.primary.replica()
    },
  }
}

test(
  'kills, freezes and promotions lose no acknowledged write, and give no job two owners',
  { timeout: 120_000 + FAULTS * 60_000 },
  async (context) => {
    const why = whyNoPostgres()
    if (why) context.skip(why)
    const database = await replicated()
    const { url } = database.line
    const members = [new Member(url, await freePort()), new Member(url, await freePort())]
    const shop = await started({ data: scratchDir(), leader: members.map((one) => one.url) })
    const cluster = createCluster({ ...CLUSTER, registry: url, monitor: false })
    await cluster.start()
    await cluster.distribute(JOBS)
    await cluster.destroy()
    await working(members)

    const chance = new VirtualEnv(firstSeed())
    const faults = Object.values(faultsOf(database, members))
    const pick = <T>(all: readonly T[]): T => all[Math.floor(chance.random() * all.length)]!
    for (let n = 0; n < FAULTS; n++) {
      await shop.state.set(`w/shop-${n}`, 1)
      await (faults[n] ?? pick(faults))(pick([...members, ...(await leadersOf(members))]))
      await working(members)
    }

    for (const one of members) one.process.send('stop writing')
    await ready(...members)
    const stored = async () =>
      (await sql<{ path: string }>(url, 'SELECT path FROM skerry.entries'))
        .map(({ path }) => path)
        .sort()
    await expect
      .poll(
        async () =>
          Object.keys(await dataOf(shop, 'w/*'))
            .sort()
            .join() === (await stored()).join(),
        PATIENT,
      )
      .toBe(true)
    const acknowledged = members.flatMap((one) => one.acknowledged)
    const listed = async (one: Member) =>
      ((await (await fetch(`${one.url}/w/*`)).json()) as { path: string }[]).map(({ path }) => path)
    for (const paths of await Promise.all([stored(), ...members.map(listed)])) {
      const found = new Set(paths)
      expect(acknowledged.filter((path) => !found.has(path))).toEqual([])
      expect(members.flatMap((one) => one.refused).filter((path) => found.has(path))).toEqual([])
    }
    const work = members.flatMap((one) => one.work)
    expect(secondOwners(work)).toEqual([])
    console.log(`${FAULTS} faults, ${acknowledged.length} writes, ${work.length} pieces of work`)
  },
)
