import { expect, test } from 'vitest'
import { ClientError } from '../../../src/client/error.ts'
import { Deliveries } from '../../../src/client/offline/outbox/delivery.ts'
import { settlementOf } from '../../../src/client/offline/outbox/settlement.ts'
import type { PendingWrite } from '../../../src/client/writes.ts'

test('a delete after a refused set is unconditional, so a retry of the set cannot revive the entry', () => {
  const set: PendingWrite = { kind: 'set', path: 'refused', data: 1, stamp: 1n }
  const refused = [{ write: set, error: { code: 'SKERRY_FORBIDDEN', status: 403, message: 'no' } }]
  const writes: PendingWrite[] = [
    { kind: 'delete', path: 'refused', stamp: 2n },
    { kind: 'delete', path: 'other', stamp: 3n },
  ]
  const [delivery] = new Deliveries({ client: 'c', writes, refused, retried: new Set() })
  const sent = delivery!.texts.map((text) => JSON.parse(text) as { path: string; ifExists?: true })
  expect(sent.map(({ path, ifExists = false }) => ({ path, ifExists }))).toEqual([
    { path: 'refused', ifExists: false },
    { path: 'other', ifExists: true },
  ])
})

test.each([true, false])(
  'a batch with a waiting addition is listed as overruled if a part of it was: %s',
  (partly) => {
    const data = [
      { kind: 'set', path: 'sales/1', data: 1 },
      { kind: 'add', path: 'stock/lamp', data: { left: -1 } },
    ]
    const batch: PendingWrite = { kind: 'batch', path: 'sales/1', data, stamp: 2n }
    const error = new ClientError({ code: 'SKERRY_NOT_FOUND', status: 404, message: 'no entry' })
    const { overruled, refused, written } = settlementOf([batch], [{ error, partly, waiting: [1] }])
    expect(overruled).toEqual(partly ? [{ write: batch, partly }] : [])
    expect(refused).toMatchObject([{ write: { path: 'stock/lamp' }, batch }])
    expect([...written]).toMatchObject([{ path: 'sales/1' }])
  },
)
