import { onTestFinished, vi } from 'vitest'
import { keyAt } from '../../src/events/log/key.ts'
import type { Server } from '../../src/index.ts'
import { run } from '../cli/in-process.ts'
import { LONG_LEASE_MS } from '../cluster/leases.ts'
import { until } from '../support/redis-server.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'

export const FAST = { pollMs: 20 }

/** Two members without loggers, with one event of a minute ago. */
export async function pair(leaseMs = LONG_LEASE_MS) {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const [cluster, events] = [{ slots: 8, leaseMs }, PATIENT_EVENTS]
  const a = await runningNode({ id: 'a', events, cluster })
  const b = await runningNode({ id: 'b', events, cluster: { ...cluster, registry: a.url } })
  await b.joined()
  await until(() => [a, b].every((node) => node.events.status().peers === 1))
  await a.events.put(keyAt(Date.now() - 60_000), 1)
  const count = (text: string) => warn.mock.calls.filter(([one]) => `${one}`.includes(text)).length
  return { a, b, count }
}

export const skerry = (at: Server, line: string) => run([...line.split(' '), '--url', at.url])
