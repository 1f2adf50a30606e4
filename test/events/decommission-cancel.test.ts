import { expect, test } from 'vitest'
import { type ClusterControl, nodeControl } from '../../src/cli/cluster/control.ts'
import { decommission } from '../../src/cli/cluster/decommission.ts'
import { generateKey } from '../../src/events.ts'
import { LONG_LEASE_MS } from '../cluster/leases.ts'
import { until } from '../support/redis-server.ts'
import { PATIENT_EVENTS, runningNode } from '../server/running.ts'

test.each([
  ['drain', /cancelled; run this again/, ['a', 'b']],
  ['leave', /run 'skerry cluster join' at b/, ['a']],
] as const)('a decommission that is cancelled during its %s fails', async (step, why, members) => {
  const [cluster, events] = [{ slots: 8, leaseMs: LONG_LEASE_MS }, PATIENT_EVENTS]
  const a = await runningNode({ id: 'a', events, cluster })
  const b = await runningNode({ id: 'b', events, cluster: { ...cluster, registry: a.url } })
  await b.joined()
  await until(() => [a, b].every((node) => node.events.status().peers === 1))
  const flags = { url: a.url }
  const control = nodeControl(flags)
  const cancelling: ClusterControl = {
    ...control,
    [step]: async (id: string, force?: boolean) => {
      await b.events.cancelDecommission()
      await b.events.put(generateKey(), 'only on b')
      return control[step](id, force)
    },
  }
  await expect(decommission(cancelling, flags, 'b')).rejects.toThrow(why)
  expect(a.cluster.members().map(({ id }) => id)).toEqual(members)
})
