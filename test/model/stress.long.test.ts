/** Scenes that play often what the programs of `node.seeds.test.ts` have only now and then. */
import * as fc from 'fast-check'
import { CALLERS } from './callers.ts'
import type { Command } from './model.ts'
import { assertOneOrder } from './order.ts'
import { cut, everything, restarts, weighted } from './programs.ts'
import type { Action } from './run.ts'
import { modelTest } from './scene.ts'

modelTest('frequent cuts and restarts lose nothing that was acknowledged', {
  runs: 1,
  steps: weighted([26, everything], [3, fc.constant(cut)], [1, restarts]),
})

const data = { group: 'tea', n: 0 }

modelTest('a long list shows no half of a batch', {
  runs: 1,
  callers: { socket: CALLERS.socket, rest: CALLERS.rest, embedded: CALLERS.embedded },
  // Put so many entries between the two of the batch that a read pauses there.
  async prepare({ nodes, wire }) {
    for (const letter of 'mno') {
      const writes = Array.from({ length: 1000 }, (_, at) => ({
        op: 'set',
        path: `${wire.prefix}shared/${letter}${at}`,
        data: { ...data, ballast: true },
      }))
      await nodes[0]!.call('batch', writes)
    }
  },
  steps: weighted<Command>(
    [
      3,
      fc.constant({
        op: 'batch',
        writes: ['shared/a', 'shared/z'].map((path) => ({ op: 'set' as const, path, data })),
      }),
    ],
    [1, fc.constant({ op: 'list', path: 'shared/*', query: { where: { group: { eq: 'tea' } } } })],
  ),
})

const edit: Action = {
  op: 'all patch an entry of their own, save it without waiting, and read it',
  async play(run) {
    const edits = run.callers.map(async (caller) => {
      const path = `shared/${caller.name}`
      await Promise.all([
        run.take(caller, { op: 'patch', path, data: { n: 1 } }),
        run.take(caller, { op: 'set', path, data: { ...data, text: 40_000 } }),
      ])
      await run.take(caller, { op: 'get', path })
    })
    await Promise.all(edits)
  },
}

modelTest('a busy node swaps no patch with the save that follows it', {
  runs: 2,
  callers: { socket: CALLERS.socket },
  async prepare(run) {
    const { callers, nodes } = run
    while (callers.length < 8) callers.push(CALLERS.socket(`socket${callers.length}`, nodes[0]!))
    await run.settle()
  },
  steps: fc.constant(edit),
  maxSteps: 1,
  // Callers share no entry, so each is judged alone, which keeps the search short.
  check({ callers, calls }) {
    for (const { name } of callers) assertOneOrder(calls.filter(({ caller }) => caller === name))
  },
})
