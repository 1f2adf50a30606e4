import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { WebSocket } from 'ws'
import { LinkProxy } from '../../src/testing.ts'
import { median } from '../lib/figures.ts'
import { elapsed } from '../lib/load.ts'
import { startNode } from '../lib/node.ts'
import { mainThreadMs } from '../lib/process.ts'
import { builtClient } from '../lib/side.ts'
import type { Row } from './row.ts'

const ENTRIES_PER_LIST = 5
const ROUNDS = 5
const TOKEN = 'ada-0123456789abcdef'

/** Measures a device's processor time for a reconnect, while it keeps and watches the lists of all its teams. */
export async function* manyTeams(): AsyncGenerator<Row> {
  const peers = [{ name: 'with 5 teams', value: await reconnectMs(5, ['tasks']) }]
  for (const [teams, lists, what] of [
    [50, ['tasks'], '50 teams'],
    [20, ['tasks', 'notes', 'dates'], '20 teams of three lists'],
    [256, ['tasks'], '256 teams'],
  ] as const) {
    yield {
      question: `a device with ${what} reconnects: its processor`,
      ...{ ours: await reconnectMs(teams, lists), unit: 'ms', peers },
      goal: { bound: '≤', value: (teams * lists.length) / 5 },
    }
  }
}

async function reconnectMs(count: number, lists: readonly string[]): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  const tokenFile = join(directory, 'tokens.json')
  const teams = Array.from({ length: count }, (_, n) => `t${n}`)
  const roles = { editor: [{ verbs: ['read', 'write'], paths: ['teams/{team}/**'] }] }
  const tokens = [{ name: 'ada', token: TOKEN, roles: teams.map((team) => `editor:${team}`) }]
  writeFileSync(tokenFile, JSON.stringify({ roles, tokens }), { mode: 0o600 })
  const node = await startNode('--token-file', tokenFile)
  const [line, { connect }] = [await LinkProxy.open(node.url), await builtClient()]
  const writer = connect(node.url, { token: TOKEN, WebSocket })
  const folders = teams.flatMap((team) => lists.map((list) => `teams/${team}/${list}`))
  for (let due = 0; due < ENTRIES_PER_LIST; due++)
    await writer.batch(folders.map((at) => ({ op: 'set', path: `${at}/${due}`, data: { due } })))
  await writer.close()
  const keep = lists.map((list) => ({ glob: `teams/*/${list}/*`, readable: true }))
  const device = connect(line.url, { token: TOKEN, WebSocket, offline: 'app', directory, keep })
  try {
    const options = { readable: true, orderBy: 'due', limit: 20 }
    const boards = keep.map(({ glob }) => device.watch(glob, options))
    await device.sync.caughtUp()
    const costs: number[] = []
    for (let round = 0; round < ROUNDS; round++) {
      line.cut()
      while (device.sync.state.online) await elapsed(1)
      costs.push(await mainThreadMs(process.pid, () => (line.heal(), device.sync.caughtUp())))
      if (!boards.every(({ live, value }) => live && value?.length === options.limit))
        throw new Error('a watch has not caught up')
    }
    return median(costs)
  } finally {
    await device.close()
    line.close()
    await node.stop()
    rmSync(directory, { recursive: true })
  }
}
