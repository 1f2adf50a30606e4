import { cpSync, readdirSync, readFileSync } from 'node:fs'
import files from 'node:fs/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import { Client } from '../../../src/client/client.ts'
import { system } from '../../../src/client/system.ts'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { renameAsOnWindows } from '../../support/windows.ts'
import { connected } from '../connected.ts'
import { NOWHERE, tablet } from './tablet.ts'

const SECRET = 'door code 4711!'

const logsIn = (directory: string) => readdirSync(directory).filter((name) => name.endsWith('.log'))
const isIn = (directory: string, text = SECRET) =>
  logsIn(directory).some((name) => readFileSync(`${directory}/${name}`).includes(text))

/** An open client whose kept list has just lost an entry with a file. */
async function afterRemoval() {
  const [node, directory] = [await runningNode(), scratchDir()]
  const plan = await node.putFile(new Blob([SECRET]))
  await node.state.set('visits/gone', { day: 1, note: SECRET, plan })
  await node.state.set('visits/stays', { day: 1 })
  const hourly = new Set<() => void>()
  const after: typeof system.after = (delayMs, run) => {
    if (delayMs !== 3_600_000) return system.after(delayMs, run)
    hourly.add(run)
    return () => hourly.delete(run)
  }
  const keep = [{ glob: 'visits/*', where: { day: 1 } }]
  const client = new Client(
    node.url,
    { offline: 'app', directory, keep, WebSocket },
    { ...system, after },
  )
  onTestFinished(async () => void (await client.close()))
  const traces = () => [isIn(directory), isIn(directory, btoa(SECRET))]
  await expect.poll(traces).toEqual([true, true])
  await node.state.patch('visits/gone', { day: 2 })
  await client.sync.caughtUp()
  await expect.poll(() => hourly.size).toBe(2)
  return { client, directory, traces, passHour: () => [...hourly].forEach((run) => run()) }
}

test('a removed entry and its file leave the disk within an hour', async () => {
  const { traces, passHour } = await afterRemoval()
  passHour()
  await expect.poll(traces).toEqual([false, false])
})

test('a removed entry and its file leave the disk at close(), on Windows too', async () => {
  renameAsOnWindows()
  const { client, traces } = await afterRemoval()
  await client.close()
  expect(traces()).toEqual([false, false])
})

test('a removed entry leaves the disk at the start after a crash', async () => {
  const [{ directory }, copy] = [await afterRemoval(), scratchDir()]
  for (const name of logsIn(directory)) cpSync(`${directory}/${name}`, `${copy}/${name}`)
  expect(isIn(copy)).toBe(true)
  const next = connected(NOWHERE, { offline: 'app', directory: copy })
  expect(await next.get('visits/stays')).toMatchObject({ data: { day: 1 } })
  expect(isIn(copy)).toBe(false)
})

test('a deleted entry leaves the disk although it was the last of a page', async () => {
  const [node, { visit, directory }] = [await runningNode(), tablet()]
  await node.state.set('visits/1', SECRET)
  await (await visit(node)).list('visits/*', { limit: 1 })
  const client = await visit(node)
  expect(isIn(directory)).toBe(true)
  await node.state.delete('visits/1')
  await client.get('visits/1')
  await client.close()
  expect(isIn(directory)).toBe(false)
})

test('a failed compaction is reported, also at a start, and loses no later write', async () => {
  renameAsOnWindows()
  const warn = vi.spyOn(console, 'warn').mockReturnValue()
  onTestFinished(() => warn.mockRestore())
  const { client, directory, passHour } = await afterRemoval()
  const reader = await files.open(`${directory}/skerry%20app.log`)
  onTestFinished(() => reader.close())
  passHour()
  await expect.poll(() => client.sync.state.lastError?.code).toBe('SKERRY_COMPACTION_FAILED')
  await client.set('visits/new', { day: 1 })
  await client.close()
  warn.mockClear()
  const next = connected(NOWHERE, { offline: 'app', directory })
  expect(await next.get('visits/new')).toMatchObject({ data: { day: 1 } })
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('could not be compacted'))
})
