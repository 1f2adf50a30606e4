import { expect, onTestFinished, test } from 'vitest'
import { generateKey } from '../../src/events.ts'
import { createServer, type Server } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { LONG_LEASE_MS } from '../cluster/leases.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'
import { releasedBuild } from './builds.ts'

test.for(['abc', 'cba'])(
  'an unshared consumer on three members of 0.9.0 gets each event once in the upgrade order %s',
  async (order) => {
    const released = await releasedBuild('c1dcbf44')
    const cluster = { slots: 8, leaseMs: LONG_LEASE_MS }
    const host = await runningNode({ id: 'host', cluster, events: PATIENT_EVENTS })
    const folder = scratchDir()
    const nodes = new Map<string, Server>()
    const handled: string[] = []
    const start = async (create: typeof createServer, id: string, port = 0) => {
      const node = await create({
        id,
        port,
        data: `${folder}/${id}`,
        cluster: { ...cluster, registry: host.url },
        events: PATIENT_EVENTS,
      })
      onTestFinished(() => node.close())
      await node.listen()
      await node.joined()
      nodes.set(id, node)
      node.events.consume('billing', ({ event }) => handled.push(`${String(event)}${id}`), {
        pollMs: 20,
      })
    }
    const publish = async (event: number) => {
      for (const node of [host, ...nodes.values()])
        await expect.poll(() => node.events.status().peers).toBe(3)
      await host.events.put(generateKey(), event)
      await expect.poll(() => handled).toContain(`${event}a`)
    }
    for (const id of 'abc') await start(released.createServer, id)
    await publish(0)
    for (const [step, id] of [...order].entries()) {
      const { port } = new URL(nodes.get(id)!.url)
      await nodes.get(id)!.close()
      await start(createServer, id, Number(port))
      const { events } = nodes.get(id)!
      if (id !== 'a') await expect.poll(() => events.consumers[0]?.waiting?.node).toBe('a')
      await publish(step + 1)
    }
    expect(handled).toEqual(['0a', '1a', '2a', '3a'])
  },
)
