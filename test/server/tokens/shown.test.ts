import { once } from 'node:events'
import { chmod, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { connect } from '../../../src/client.ts'
import { ManualEnv } from '../../state/manual-env.ts'
import { directory } from '../directory.ts'
import { runningNode } from '../running.ts'

const tokenOf = (name: string) => `${name}-0123456789abcdef`
const headersOf = (name: string) => ({ authorization: `Bearer ${tokenOf(name)}` })
const TOKENS = JSON.stringify({
  tokens: [
    { name: 'shop', token: tokenOf('shop'), rights: [{ verbs: ['read', 'write', 'delete'] }] },
    { name: 'boss', token: tokenOf('boss'), rights: [{ verbs: ['write', 'monitor'] }] },
  ],
})

async function tokenFile(): Promise<string> {
  const path = `${await directory()}/tokens.json`
  await writeFile(path, TOKENS, { mode: 0o600 })
  return path
}

const NO_MODES = 'Windows has no modes of files'

test('a write that misses its commit level lists the nodes for callers who may see them, and only counts them for others', async () => {
  const data = `${await directory()}/data`
  const silent = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  onTestFinished(() => void silent.close())
  await once(silent, 'listening')
  const peer = `http://127.0.0.1:${(silent.address() as AddressInfo).port}`
  const options = { id: 'head-office', peers: [peer], memory: false, data }
  const { url } = await runningNode({ ...options, tokenFile: await tokenFile() })
  const write = async (name: string, method = 'POST') => {
    const target = `${url}/a?commit=ALL&timeoutMs=1`
    const init = { method, headers: headersOf(name), ...(method === 'POST' && { body: '1' }) }
    return (await fetch(target, init)).json()
  }
  const named = { index: 'a', committed: ['head-office'], missing: [peer] }
  const counted = { committed: ['a node'], missing: ['a node'] }
  expect(await write('boss')).toEqual(named)
  expect(await write('shop')).toEqual({ index: 'a', ...counted })
  expect(await write('shop', 'DELETE')).toEqual({ index: 'a', ...counted })
  const client = connect(url, { token: tokenOf('shop'), WebSocket })
  onTestFinished(async () => void (await client.close()))
  const refused = client.set('a', 1, { commit: 'ALL', commitTimeoutMs: 1 })
  await expect(refused).rejects.toMatchObject({ refusal: counted })
  await expect(refused).rejects.not.toThrow(/head-office|127\.0\.0\.1/)
})

test('the log warns of a token file that others can write', async ({ skip }) => {
  skip(process.platform === 'win32', NO_MODES)
  const warned: object[] = []
  const logger = { info() {}, error() {}, warn: (fields: object) => void warned.push(fields) }
  const file = await tokenFile()
  // A running node would notice the new mode, and warn too.
  await (await runningNode({ tokenFile: file, logger })).close()
  expect(warned).toEqual([])
  await chmod(file, 0o620)
  await runningNode({ tokenFile: file, logger })
  expect(warned).toEqual([{ file, mode: '620' }])
})

test('a token file that breaks shows in status and metrics until it is fixed', async () => {
  const env = new ManualEnv()
  const file = await tokenFile()
  const server = await runningNode({ tokenFile: file }, env)
  const metric = async () => {
    const response = await fetch(`${server.url}/metrics`, { headers: headersOf('boss') })
    return /^skerry_access_files_ok (\d)$/m.exec(await response.text())?.[1]
  }
  const errors = () => {
    env.advance(1000)
    return server.status().accessErrors
  }
  expect([server.status().accessErrors, await metric()]).toEqual([[], '1'])
  await writeFile(file, `${TOKENS},`)
  await expect.poll(errors).toEqual([expect.stringContaining('it is not JSON')])
  expect(await metric()).toBe('0')
  await writeFile(file, TOKENS)
  await expect.poll(errors).toEqual([])
  expect(await metric()).toBe('1')
})
