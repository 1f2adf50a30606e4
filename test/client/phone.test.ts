import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createContext, runInContext } from 'node:vm'
import { build, transform } from 'esbuild'
import { expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket } from 'ws'
import type * as Skerry from '../../src/client.ts'
import { Cutter } from '../browser/cutter.ts'
import { scratchDir } from '../cli/command.ts'
import { arrives, photo, stored } from '../features/files/scene.ts'
import { officeWith, passwordOf, account } from '../features/users/fleet.ts'
import { root } from '../repo/sources.ts'
import { logbook } from '../server/logbook.ts'
import { runningNode } from '../server/running.ts'
import { sqlDatabase } from './offline/sql-database.ts'

const { outputFiles } = await build({
  ...{ entryPoints: [`${root}/src/client.ts`], bundle: true, write: false },
  ...{ format: 'iife', globalName: 'skerry' },
})
const script = outputFiles[0]!.text

/** The Blob of React Native: a handle to native memory, which only a FileReader reads. */
class PhoneBlob {
  readonly type = 'text/plain'
  readonly text: string

  constructor(parts: unknown[]) {
    if (parts.some((part) => typeof part !== 'string')) throw new Error('bytes are not supported')
    this.text = parts.join('')
  }

  get size(): number {
    return this.text.length
  }

  slice(start: number, end: number): PhoneBlob {
    return new PhoneBlob([this.text.slice(start, end)])
  }
}

class FileReader {
  result: ArrayBuffer | undefined
  onload = (): void => undefined

  readAsArrayBuffer({ text }: PhoneBlob): void {
    this.result = new TextEncoder().encode(text).buffer
    setTimeout(() => this.onload())
  }
}

/** Loads the client among the globals of React Native, with the gaps that they have there. */
function phone(changes: object = {}) {
  const warn = vi.fn()
  const context = createContext({
    ...{ setTimeout, clearTimeout, performance, atob, btoa, TextEncoder, AbortController },
    ...{ crypto, Blob: PhoneBlob, FileReader, AbortSignal: class {} },
    navigator: { product: 'ReactNative' },
    URL: function (text: string) {
      const { protocol, host, pathname } = new URL(text)
      return { protocol, pathname, host: protocol.startsWith('http') ? host : '' }
    },
    WebSocket: function (url: string, protocols: string[], options?: object) {
      if (options) warn(options)
      return new WebSocket(url, protocols)
    },
    fetch: (url: string, request: RequestInit & { cache?: string }) =>
      fetch(request.cache === 'no-store' ? `${url}&_=1` : url, { ...request, redirect: 'follow' }),
    ...changes,
  })
  const skerry = runInContext(`${script}; skerry`, context) as typeof Skerry
  function connect(url: string, options?: Skerry.ClientOptions) {
    const client = skerry.connect(url, options)
    onTestFinished(async () => void (await client.close()))
    return client
  }
  return { ...skerry, connect, warn }
}

test('the client has no syntax that Safari 15.4 lacks', async () => {
  // Otherwise esbuild would rewrite static blocks, and expressions with a lookbehind.
  const supported = { destructuring: true }
  const [old, newest] = await Promise.all(
    ['safari15.4', 'esnext'].map((target) => transform(script, { target, supported })),
  )
  expect(old!.code.split('\n')).toEqual(newest!.code.split('\n'))
})

test('a phone takes a photo offline, restarts, and delivers it', async () => {
  const node = await runningNode()
  const line = await Cutter.open(Number(new URL(node.url).port))
  const path = `${scratchDir()}/skerry.db`
  let database: ReturnType<typeof sqlDatabase> | undefined
  onTestFinished(() => database?.close())
  const start = () => {
    database?.close()
    database = sqlDatabase(path)
    const { connect, sqliteStorage } = phone()
    return connect(`ws://${line.host}`, { offline: 'van', storage: sqliteStorage(database) })
  }
  const { bytes, file } = photo(600_000)
  line.cut()
  const before = start()
  expect(await before.files.put(bytes, { type: 'image/jpeg' })).toEqual(file)
  await before.set('checks/1', { file })
  expect(await before.close()).toBe(1)
  const after = start()
  expect(bytes.equals(await after.files.bytes('checks/1', file))).toBe(true)
  line.mend()
  await arrives(node, 'checks/1', file)
})

test('a phone reads files as bytes or data URLs, and gets that advice if it asks for a Blob', async () => {
  const node = await runningNode()
  const { files } = phone().connect(node.url)
  const { bytes, blob, file } = photo()
  await node.state.set('a', await node.putFile(blob))
  expect(bytes.equals(await files.bytes('a', file))).toBe(true)
  expect(await files.url('a', file)).toBe(`data:image/jpeg;base64,${bytes.toString('base64')}`)
  await expect(files.get('a', file)).rejects.toThrow('use files.bytes')
  await expect(files.bytes('b', file)).rejects.toMatchObject({ status: 404 })
})

test("a phone puts its platform's Blobs, and Expo's files", async () => {
  const node = await runningNode()
  const { files } = phone().connect(node.url)
  const blob = new Blob(['a dent'], { type: 'text/plain' })
  const expoFile = { size: 6, type: blob.type, slice() {}, arrayBuffer: () => blob.arrayBuffer() }
  const put = [new PhoneBlob(['a dent']), expoFile].map((source) => files.put(source as never))
  const [first, second] = await Promise.all(put)
  expect([first, second]).toEqual(Array(2).fill(await node.putFile(blob)))
})

test('a phone signs in, and causes no warning', async () => {
  const { office } = await officeWith({ people: [await account('ada')] })
  const { connect, warn } = phone()
  const client = connect(office.url)
  await client.signIn({ name: 'ada', password: passwordOf('ada') })
  await expect.poll(() => client.sync.state.principal).toBe('ada')
  expect(warn).not.toHaveBeenCalled()
})

test('a phone sends no password to an address that redirects', async () => {
  const { logger, lines } = logbook()
  const { office: elsewhere } = await officeWith({ people: [await account('ada')] }, { logger })
  const portal = createServer(({ url }, response) => {
    response.writeHead(307, { location: elsewhere.url + url! }).end()
  }).listen(0, '127.0.0.1')
  onTestFinished(() => portal.close().closeAllConnections())
  await once(portal, 'listening')
  const client = phone().connect(`127.0.0.1:${(portal.address() as AddressInfo).port}`)
  await expect(client.signIn({ name: 'ada', password: passwordOf('ada') })).rejects.toThrow(
    `${elsewhere.url}, after a redirect`,
  )
  expect(JSON.stringify(lines)).not.toContain('signed in')
})

test('a phone searches by words', async () => {
  const node = await runningNode()
  await node.state.set('a/1', { name: 'Зелёный чай、緑茶' })
  const { connect, sqliteStorage } = phone({ Intl: undefined })
  const database = sqlDatabase(`${scratchDir()}/skerry.db`)
  onTestFinished(() => database.close())
  const client = connect(node.url, {
    offline: 'van',
    storage: sqliteStorage(database),
    keep: ['a/*'],
  })
  await client.sync.caughtUp()
  const found = await client.list('a/*', {
    search: { text: '茶 зилен', fields: ['name'], typos: true },
  })
  expect([found.length, found.source]).toEqual([1, 'device'])
})

test('a phone follows the feed', async () => {
  const node = await runningNode()
  await stored(node, 'checks/1', 1)
  const changes = phone().connect(node.url).follow('checks/*')
  expect((await changes.next()).value).toMatchObject({ path: 'checks/1' })
})

test('connect reports the lack of secure random numbers', () => {
  expect(() => phone({ crypto: undefined }).connect('127.0.0.1:1')).toThrow('getRandomValues')
})
