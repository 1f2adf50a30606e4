import { expect, test } from 'vitest'
import { mayRound } from '../../src/state/rules/exact.ts'
import { runningNode } from '../server/running.ts'
import { Caller } from './caller.ts'
import { openWay, VALUE_WAYS } from './values.ts'

// JavaScript rounds long numbers. Where it writes one back, the stored digits stay.

const path = 'orders/1'
const ORDER = '{"payment":1234567890123456789,"lines":[{"id":9007199254740993}],"note":""}'

test.each(VALUE_WAYS)('a form that the %s saves keeps its long ids', async (way) => {
  const { node, write, stored } = await openWay(way)
  await node.state.text.set(path, ORDER)
  const data = JSON.parse(ORDER) as { payment: number; lines: object[] }
  await write({ op: 'set', path, data: { ...data, note: 'set' } })
  expect(stored(path)).toBe(ORDER.replace('""', '"set"'))
  await write({ op: 'patch', path, data: { ...data, lines: [{ id: 1 }, ...data.lines] } })
  expect(stored(path)).toBe(ORDER.replace('[', '[{"id":1},'))
  await write({ op: 'set', path, data: { payment: 2 ** 60 } })
  expect(stored(path)).toBe(JSON.stringify({ payment: 2 ** 60 }))
})

test('only numbers that parsing changes make a write compare its data with the stored one', () => {
  expect(mayRound(JSON.stringify([0.1 + 0.2, -1 / 3, 2 ** 60]))).toBe(false)
  for (const number of ['9007199254740993', '99999999999999.99', '1.2345678901234567e30'])
    expect(mayRound(`[${1 / 3},${number}]`), number).toBe(true)
})

test('REST and state.text store the number that they are sent', async () => {
  const node = await runningNode()
  const caller = new Caller(node, '')
  const sent = '{"id":9007199254740992}'
  for (const write of [
    () => node.state.text.set(path, sent),
    () => node.state.text.patch(path, sent),
    () => caller.ask('POST', `/${path}`, sent),
    () => caller.ask('PATCH', `/${path}`, sent),
    () => caller.ask('POST', '/_skerry/batch', `[{"op":"set","path":"${path}","data":${sent}}]`),
  ]) {
    await node.state.text.set(path, '{"id":9007199254740993}')
    await write()
    expect(node.store.readNow(path)!.data, String(write)).toBe(sent)
  }
})

test('a function may copy the exact sum of fractions, and is told the field of a rounded id', async () => {
  const { state } = await runningNode()
  const copy = () =>
    state.transaction(async (read) => {
      const { data } = (await read.get<object>(path))!
      return [{ op: 'set', path: 'invoices/1', data: { order: { ...data } } }]
    })
  await state.set(path, { hours: 2 })
  for (const minutes of [20, 20, 20]) {
    const { data } = await state.add(path, { hours: minutes / 60 })
    await copy()
    expect((await state.get('invoices/1'))!.data).toEqual({ order: data })
  }
  await state.text.patch(path, '{"customer":9007199254740993}')
  await expect(copy()).rejects.toThrow("the field 'order.customer' of the write to 'invoices/1'")
})

test('the refusal of a long argument names its field', async () => {
  const { node } = await openWay('action')
  const calling = node.state.text.push('perform/*', '{"ids":[1,9007199254740993]}')
  await expect(calling).rejects.toThrow("the field 'ids.1'")
})
