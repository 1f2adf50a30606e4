/** The parts of random programs. */
import * as fc from 'fast-check'
import type { Command, Query, Read, Where, Write } from './model.ts'
import type { Action, Step } from './run.ts'

export function weighted<T>(...choices: [weight: number, fc.Arbitrary<T>][]): fc.Arbitrary<T> {
  return fc.oneof(...choices.map(([weight, arbitrary]) => ({ weight, arbitrary })))
}

const is = fc.constantFrom
const path = is('shared/a', 'shared/a', 'shared/b', 'shared/z')
const group = is('tea', 'tools', 'wool')
const n = fc.nat(5)

/** The length of a text. Long ones are rare, since they cost most of the time. */
const text = weighted<number>(
  [75, is(10, 300, 5000)],
  [23, is(20_000, 40_000, 70_000, 140_000)],
  [2, is(300_000, 600_000, 1_100_000, 2_000_000)],
)

const data = fc.record({ group, n, text })

const changes = fc.record(
  { group: fc.option(group), n, text: fc.option(text) },
  { requiredKeys: [] },
)

const plainWrite = weighted<Write>(
  [6, fc.record({ op: is('set'), path, data })],
  [4, fc.record({ op: is('patch'), path, data: changes })],
  // Amounts are positive, so that no addition brings back the data of an earlier version.
  [2, fc.record({ op: is('add'), path, data: fc.record({ n: is(1, 2) }) })],
  [1, fc.record({ op: is('delete'), path })],
)

const condition = is<Partial<Write>>({ ifMatch: '*' }, { ifNoneMatch: '*' }, { ifMatch: 'seen' })

export const writes = weighted<Write>(
  [10, plainWrite],
  [3, fc.tuple(plainWrite, condition).map(([write, only]) => ({ ...write, ...only }))],
  [1, fc.record({ op: is('push'), path: is('log/*'), data })],
)

const where = fc.oneof<fc.Arbitrary<Where>[]>(
  group.map((eq) => ({ group: { eq } })),
  n.map((lt) => ({ n: { lt } })),
  n.map((gte) => ({ n: { gte }, group: { startsWith: 't' } })),
  fc.tuple(group, group).map((groups) => ({ group: { in: groups } })),
  fc.boolean().map((exists) => ({ group: { exists } })),
)

const sorted: fc.Arbitrary<Query> = fc.record(
  { where, orderBy: is('n'), order: is('asc', 'desc'), limit: is(1, 2) },
  { requiredKeys: ['orderBy'] },
)

const glob = is('shared/*', '*/*')

export const reads = weighted<Read>(
  [1, fc.record({ op: is('get'), path })],
  [1, fc.record({ op: is('list'), path: glob })],
  [1, fc.record({ op: is('list'), path: glob, query: fc.record({ where }) })],
  [1, fc.record({ op: is('list'), path: is('shared/*'), query: sorted })],
)

export const commands = weighted<Command>(
  [28, writes],
  [10, reads],
  [6, fc.record({ op: is('batch'), writes: fc.array(writes, { minLength: 1, maxLength: 4 }) })],
  [2, fc.record({ op: is('count'), path: glob, query: fc.record({ where }) })],
  [1, is({ op: 'delete', path: 'shared/*' })],
)

export function watch(read: Read): Action {
  return {
    ...read,
    op: 'watch',
    play(run, caller) {
      if (!caller.adapt || caller.adapt(read)) run.watch(caller, read)
    },
  }
}

/** Lets the requests that were made leave this process, so that a fault finds them under way. */
const sent = () => new Promise((resolve) => setImmediate(resolve))

export const cut: Action = {
  op: 'cut',
  async play(run, caller) {
    await sent()
    if (caller.cut) run.disturbed.add(caller)
    caller.cut?.()
  },
}

export function restart(signal: 'SIGTERM' | 'SIGKILL'): Action {
  return {
    op: `restart by ${signal}`,
    async play(run, { node }) {
      await sent()
      for (const caller of run.callers) if (caller.node === node) run.disturbed.add(caller)
      await node.restart(signal)
    },
  }
}

export const restarts = is(restart('SIGKILL'), restart('SIGTERM'))

/** All that callers do. A restart costs as much as several programs, so one program in about forty has one. */
export const everything = weighted<Step['does']>(
  [1400, commands],
  [100, reads.map(watch)],
  [35, is(cut)],
  [1, restarts],
)
