import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { generateKey } from '../../src/events.ts'
import type { Server, ServerOptions } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { LONG_LEASE_MS } from '../cluster/leases.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'
import { all } from './trio.ts'

const PATIENCE = { timeout: 60_000, interval: 20 }
const EVENTS = 30

/** Event nodes in this process. The first hosts the registry, and the first letter of an id is its zone. */
function fleet(replicationFactor: number, shared: ServerOptions = {}) {
  const nodes = new Map<string, Server>()
  const start = async (id: string, more: ServerOptions = {}) => {
    const [first] = nodes.values()
    const node = await runningNode({
      ...{ id, ...shared, ...more },
      cluster: {
        ...{ slots: 8, leaseMs: LONG_LEASE_MS, zone: id[0], ...(first && { registry: first.url }) },
        ...{ heartbeatIntervalMs: 200, heartbeatTimeoutMs: 2_000 },
      },
      events: {
        ...{ ...PATIENT_EVENTS, replicationFactor, retryIntervalMs: 100 },
        replicationStrategy: { otherZoneReplicas: replicationFactor - 1 },
      },
    })
    nodes.set(id, node)
    await node.joined()
    for (const { cluster } of nodes.values()) {
      await expect.poll(() => cluster.members().map((one) => one.id), PATIENCE).toContain(id)
    }
    return node
  }
  const stop = async (id: string) => {
    await nodes.get(id)!.close()
    nodes.delete(id)
  }
  return { start, stop }
}

async function fill({ events }: Server): Promise<void> {
  for (let count = 0; count < EVENTS; count++) await events.put(generateKey(), count, 'ALL')
}

const skerry = (at: Server, line: string) => run([...line.split(' '), '--url', at.url])

test('old machines are decommissioned one by one, and no event is lost', async () => {
  const secretFile = join(scratchDir(), 'secret')
  writeFileSync(secretFile, 'a secret that is long enough for a cluster')
  const { start, stop } = fleet(2, { secretFile })
  const host = await start('h')
  const [east] = [await start('e1'), await start('w1')]
  await fill(east)
  await start('e2')
  expect(await skerry(host, 'cluster decommission h')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/hosts the registry; .*cluster copy-registry/) as string,
  })
  expect((await skerry(host, 'cluster decommission e1')).stdout).toMatch(
    /^e1 is decommissioned: the other members have its 30 events .* It may be stopped/,
  )
  expect((await skerry(host, 'retire e1')).stdout).toMatch(/^Nothing exists only on e1/)
  expect((await skerry(east, 'cluster decommission e1 --json')).stdout).toBe(
    '{"decommissioned":"e1","events":30,"copied":0}\n',
  )
  await stop('e1')
  expect((await skerry(host, 'cluster decommission w1')).code).toBe(0)
  await stop('w1')
  expect(host.cluster.members().map(({ id }) => id)).toEqual(['e2', 'h'])
  expect((await skerry(host, 'cluster decommission e2')).stderr).toMatch(/add a node first/)
  expect((await skerry(host, 'cluster decommission typo')).stderr).toMatch(/MEMBER_UNKNOWN/)
  await stop('e2')
  expect((await skerry(host, 'cluster decommission e2')).stderr).toMatch(/gone for good/)
  expect(await all(host.events.scan({ maxUnreachable: 1 }))).toHaveLength(EVENTS)
})

test('retire keeps a node with the only replicas, and leave and drain warn', async () => {
  const { start } = fleet(1)
  const [host, old] = [await start('h'), await start('o')]
  await fill(old)
  const kept = await skerry(host, 'retire o')
  expect(kept.code).toBe(1)
  expect(kept.stdout).toContain('only copy of 30 events (skerry cluster decommission o hands them')
  for (const verb of ['drain', 'leave --force']) {
    const { code, stderr } = await skerry(host, `cluster ${verb} o`)
    expect([code, stderr]).toEqual([0, expect.stringMatching(/^warning: .*events.*decommission o/)])
  }
  expect((await skerry(host, 'retire o')).code).toBe(1)
  await skerry(old, 'cluster join')
  const direct = await run(['cluster', 'decommission', 'o', '--registry', host.url, '--slots', '8'])
  expect(direct.code).toBe(0)
  expect(direct.stderr).toMatch(/^If its database is linked .*skerry forget o.*\n$/)
  expect(await all(host.events.scan())).toHaveLength(EVENTS)
  expect((await skerry(host, 'retire o')).code).toBe(0)
  await old.state.set('notes/a', 1)
  expect((await skerry(host, 'retire o')).stdout).toContain('its entries')
  expect((await skerry(old, 'cluster decommission o --cancel')).stdout).toContain('cluster join')
  expect(old.events.status().leaving).toBeUndefined()
})

test('retire does not wait for replicas that too few members can never hold', async () => {
  const { start } = fleet(3)
  const [host, old] = [await start('h'), await start('o')]
  await old.events.put(generateKey(), 1, 'QUORUM')
  const { code, stdout } = await skerry(host, 'retire o')
  expect([code, stdout]).toEqual([1, expect.stringMatching(/add a node.*Waiting does not help/)])
})

test('a node that keeps no events is distinguished from a failure', async () => {
  const plain = await runningNode({ id: 'p', cluster: {} })
  expect((await skerry(plain, 'cluster decommission p')).stderr).toContain('use drain and leave')
  const host = await fleet(1).start('h')
  await host.cluster.join({ id: 'p', address: '127.0.0.1', port: Number(new URL(plain.url).port) })
  expect((await skerry(host, 'cluster decommission p')).stderr).toContain('it must keep events')
})

test('a new machine at the address of a dead one does not keep it alive', async () => {
  const { start, stop } = fleet(3)
  const host = await start('a')
  await start('b')
  const port = Number(new URL((await start('c')).url).port)
  await fill(host)
  await stop('c')
  const next = await start('c2', { port })
  await expect.poll(() => host.cluster.getNodeHealth('c').status, PATIENCE).toBe('dead')
  expect((await skerry(host, 'cluster decommission c')).stderr).toMatch(/'c2' answers at/)
  await skerry(host, 'cluster leave c')
  await expect
    .poll(async () => (await skerry(host, 'status')).stdout, PATIENCE)
    .toMatch(/^All is well/)
  const { rows } = (await (await fetch(`${next.url}/_skerry/events/replicas`)).json()) as {
    rows: []
  }
  expect(rows).toHaveLength(EVENTS)
})
