import { expect, onTestFinished, test } from 'vitest'
import { generateKey } from '../../src/events.ts'
import { createServer, type Server } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { LONG_LEASE_MS } from '../cluster/leases.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'
import { releasedBuild } from './builds.ts'

test.for(['abc', 'cba'])(
  'an unshared consumer on three members of 0.8.0 misses no event in the upgrade order %s',
  async (order) => {
    const released = await releasedBuild('abd2df5e')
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
    const publish = async (event: number, handlers: readonly string[]) => {
      for (const node of [host, ...nodes.values()])
        await expect.poll(() => node.events.status().peers).toBe(3)
      await host.events.put(generateKey(), event)
      const expected = handlers.map((id) => `${event}${id}`)
      await expect.poll(() => handled).toEqual(expect.arrayContaining(expected))
      return expected
    }
    for (const id of 'abc') await start(released.createServer, id)
    const expected = await publish(0, ['a', 'b', 'c'])
    for (const [step, id] of [...order].entries()) {
      const { port } = new URL(nodes.get(id)!.url)
      await nodes.get(id)!.close()
      await start(createServer, id, Number(port))
      const { events } = nodes.get(id)!
      if (id !== 'a') await expect.poll(() => events.consumers[0]?.waiting?.node).toBe('a')
      const old = [...order.slice(step + 1)].filter((other) => other !== 'a')
      expected.push(...(await publish(step + 1, ['a', ...old])))
    }
    expect(handled.sort()).toEqual(expected.sort())
  },
)
