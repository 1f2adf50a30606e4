import http from 'node:http'
import https from 'node:https'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { PeriodicTask } from '../../../src/core/periodic-task.ts'
import { Database } from '../../../src/features/postgres/database.ts'
import type { FleetStatus } from '../../../src/features/status/overview.ts'
import { verdictOf } from '../../../src/features/status/verdict.ts'
import { machineEnv } from '../../../src/server/machine/env.ts'
import { read } from '../../repo/sources.ts'
import { DATABASES, Deployment, PASSWORD, tokenOf, whyNoDeployment } from './deployment.ts'

// Patroni may also change the primary by itself on a busy machine. So each step waits for its outcome, not for a cause.

const why = whyNoDeployment()
const REGIONS = ['north', 'south']
const PATIENT = { timeout: 300_000, interval: 500 }

/** Calls a node as its operator. A call that fails on the way has the status 0. */
function call(url: string, ca: string, body?: string): Promise<{ status: number; body: string }> {
  const headers = { authorization: `Bearer ${tokenOf('operator')}` }
  const options = { method: body ? 'POST' : 'GET', headers, ca, agent: false }
  return new Promise((resolve) => {
    const failed = () => resolve({ status: 0, body: '' })
    const request = (url.startsWith('https') ? https : http).request(url, options, (answer) => {
      text(answer).then((body) => resolve({ status: answer.statusCode!, body }), failed)
    })
    request.on('error', failed).end(body)
  })
}

/** Asks Patroni and PostgreSQL, wherever they run. */
function databasesOf(office: Deployment) {
  const alive = new Set(DATABASES)
  const patroni = (path: string, init?: RequestInit) =>
    fetch(`http://${office.at(`${[...alive][0]}.example:8008`)}/${path}`, init)
  const hosts = DATABASES.map((machine) => office.at(`${machine}.example:5432`)).join()
  return {
    alive,
    /** Resolves to the machine of each role, once a synchronous replica stands by. */
    async roles() {
      let roles: Record<string, string> = {}
      const look = async () => {
        const { members } = (await (await patroni('cluster')).json()) as {
          members: { name: string; role: string; state: string }[]
        }
        const up = members.filter(
          ({ name, state }) => alive.has(name) && /running|streaming/.test(state),
        )
        roles = Object.fromEntries(up.map(({ name, role }) => [role, name]))
        return up.length === alive.size && 'leader' in roles && 'sync_standby' in roles
      }
      await expect.poll(look, PATIENT).toBe(true)
      return { leader: roles['leader']!, candidate: roles['sync_standby']! }
    },
    async switchOver(body: object) {
      const headers = { authorization: `Basic ${btoa(`patroni:${PASSWORD}`)}` }
      await (
        await patroni('switchover', { method: 'POST', headers, body: JSON.stringify(body) })
      ).text()
    },
    async sql<Row>(statement: string, name = 'postgres'): Promise<Row[]> {
      const url = `postgres://postgres:${PASSWORD}@${hosts}/${name}`
      const database = new Database(url, 'postgres', PATIENT.timeout)
      try {
        return await database.query<Row>(statement)
      } finally {
        await database.close()
      }
    },
  }
}

/** Sells again and again at an address, and keeps the paths that were acknowledged. */
function till(url: string, ca: string, region: string, name: string) {
  const sold: string[] = []
  let count = 0
  const selling = new PeriodicTask(machineEnv, 200, async () => {
    const path = `sales/${name}/${count++}`
    if ((await call(`${url}/${path}`, ca, '1')).status === 200) sold.push(`${region} ${path}`)
  })
  void selling.wake()
  onTestFinished(() => selling.stop())
  return { sold, stop: () => selling.stop() }
}

test(
  'deploy/office loses no acknowledged sale and restarts no server, through a switchover and a killed primary',
  { timeout: 1_200_000 },
  async (context) => {
    if (why) context.skip(why)
    const office = await Deployment.start()
    const { certificate: ca } = office
    const databases = databasesOf(office)
    await databases.roles()
    expect(office.failed).toEqual([])
    const printed = /```sql\n(.*?)```/s.exec(read('docs/operate/regions.md'))![1]!
    for (const statement of printed.trim().replace('…', PASSWORD).split('\n'))
      await databases.sql(statement)

    const ended: string[] = []
    const serve = async (name: string, machine: string) => {
      const command = office.serve(name, machine)
      void command.ending().then(({ stderr }) => ended.push(`${name} on ${machine}: ${stderr}`))
      return { command, ...(JSON.parse(await command.firstLine()) as { url: string }) }
    }
    const servers = []
    for (const name of ['head', ...REGIONS])
      for (const machine of ['app1', 'app2'])
        servers.push({ name, ...(await serve(name, machine)) })
    const shops = await Promise.all(REGIONS.map((region) => serve(`${region}-1`, 'shop')))
    const balancer = (name: string) => `https://${office.at(`${name}.example:443`)}`
    // A shop would give back what the region lost. Only sales made at the region itself show such a loss.
    const tills = REGIONS.flatMap((region, at) => [
      till(balancer(region), ca, region, 'web'),
      till(shops[at]!.url, ca, region, `${region}-1`),
    ])

    let price = 0
    const works = async () => {
      const before = tills.map(({ sold }) => sold.length)
      const set = () => call(`${balancer('head')}/prices/tea`, ca, `${++price}`)
      await expect.poll(set, PATIENT).toMatchObject({ status: 200 })
      for (const { url } of shops) {
        const shown = async () => (await call(`${url}/prices/tea`, ca)).body
        await expect.poll(shown, PATIENT).toContain(`"data":${price}}`)
      }
      const haveSold = () => tills.every(({ sold }, at) => sold.length > before[at]! + 5)
      await expect.poll(haveSold, PATIENT).toBe(true)
    }
    await works()

    const first = (await databases.roles()).leader
    const handOver = async () => {
      const roles = await databases.roles()
      if (roles.leader === first) await databases.switchOver(roles)
      return roles.leader
    }
    await expect.poll(handOver, PATIENT).not.toBe(first)
    await works()

    const { leader } = await databases.roles()
    await office.kill(leader)
    databases.alive.delete(leader)
    await works()
    expect(ended).toEqual([])

    // The balancer also follows the links to the other server.
    for (const { name, url, command } of servers)
      if (name === 'north' && (await call(`${url}/readyz?leads`, ca)).status === 200) {
        command.kill('SIGKILL')
        break
      }
    await works()

    await Promise.all(tills.map(({ stop }) => stop()))
    const lost = async () => {
      const report = "SELECT store || ' ' || path AS sale FROM skerry.entries"
      const kept = new Set(
        (await databases.sql<{ sale: string }>(report, 'company')).map(({ sale }) => sale),
      )
      return tills.flatMap(({ sold }) => sold).filter((sale) => !kept.has(sale))
    }
    await expect.poll(lost, PATIENT).toEqual([])
    const rows = async () => {
      const { body } = await call(`${balancer('head')}/_skerry/status`, ca)
      return verdictOf(JSON.parse(body) as FleetStatus, String).overview.nodes.map(({ id }) => id)
    }
    await expect.poll(rows, PATIENT).toEqual(['head', ...REGIONS])
  },
)
