import { once } from 'node:events'
import { join } from 'node:path'
import { runInThisContext } from 'node:vm'
import { transform } from 'esbuild'
import React from 'react'
import { renderToString } from 'react-dom/server'
import { expect, onTestFinished, vi } from 'vitest'
import { WebSocket } from 'ws'
import * as client from '../../src/client.ts'
import * as cluster from '../../src/cluster.ts'
import * as events from '../../src/events.ts'
import * as skerry from '../../src/index.ts'
import * as postgres from '../../src/postgres.ts'
import * as react from '../../src/react.ts'
import * as tanstack from '../../src/tanstack.ts'
import * as vue from '../../src/vue.ts'
import * as yjs from '../../src/yjs.ts'
import { blocksOf } from './blocks.ts'
import { claim, PATIENT, type Scene, testBlocks } from './scene.ts'

const IMPORT = /^import (?:\{([^}]+)\}|\* as (\w+)) from '(.+)'$/gm

function closedAtEnd<Part extends { close(): unknown }>(part: Part): Part {
  onTestFinished(async () => void (await part.close()))
  return part
}

/** Wraps the real functions, so that what they open takes a free port, lies in `dir`, and ends with the test. */
function openers(dir: string) {
  return {
    async createServer(own: skerry.ServerOptions) {
      const options = {
        ...{ ...own, port: 0 },
        ...(!own.store && { data: join(dir, 'own') }),
        ...(own.events && { events: { ...own.events, ...PATIENT, closeGraceMs: 120_000 } }),
      }
      return closedAtEnd(await skerry.createServer(options))
    },
    connect: (url: string, own?: object) =>
      closedAtEnd(client.connect(url, { ...own, WebSocket, directory: join(dir, 'client') })),
    createCluster(own?: cluster.ClusterOptions) {
      const made = cluster.createCluster(own)
      onTestFinished(() => made.destroy())
      return made
    },
    openEngine: async (path: string) => closedAtEnd(await events.openEngine(path)),
    openEventLog: async (...given: Parameters<typeof events.openEventLog>) =>
      closedAtEnd(await events.openEventLog(...given)),
    createCoordinator: (log: events.EventLog, own: object) =>
      events.createCoordinator(log, { ...own, ...PATIENT }),
  }
}

const doors = new Map<string, object>([
  ['skerry', skerry],
  ['skerry/tanstack', tanstack],
  ['skerry/yjs', yjs],
])
for (const [name, door] of Object.entries({ client, cluster, events, postgres, react, vue }))
  doors.set(`skerry/${name}`, door)

async function importsOf({ code, dir }: Scene): Promise<Record<string, unknown>> {
  const values: Record<string, unknown> = {}
  for (const [, names = '', whole, from = ''] of code.matchAll(IMPORT)) {
    const real = doors.get(from) ?? ((await import(from)) as object)
    const wrapped = Object.entries(openers(dir)).filter(([name]) => name in real)
    const exported: Record<string, unknown> = { ...real, ...Object.fromEntries(wrapped) }
    if (whole) values[whole] = exported
    for (const [name] of names.matchAll(/\w+/g)) {
      expect(Object.keys(exported)).toContain(name)
      values[name] = exported[name]
    }
  }
  return values
}

async function withWork(made: cluster.Cluster, { id, url }: skerry.Server) {
  await made.start()
  await made.join({ id, address: '127.0.0.1', port: Number(new URL(url).port), path: '/readyz' })
  await made.distribute(['feed-1'])
  return made
}

/** Gives what a snippet uses without making it: a real node, its client and a cluster. */
async function partsOf({ code, dir, node }: Scene) {
  const own = openers(dir)
  await node.state.set('settings/till', { printer: 'usb' })
  await node.state.set('stock/lamp', { left: 10 })
  if (code.includes('tasks/7')) await node.state.set('tasks/7', { tags: { later: true } })
  if (code.includes('checklists/7'))
    for (const position of ['a0', 'a1', 'a2']) await node.state.push('checklists/7/*', { position })
  const options = code.includes('sync.keep(') ? { offline: true } : {}
  if (code.includes('`totals/')) await node.state.set('totals/d1', { wh: 0 })
  if (code.includes('.consume('))
    await node.events.put(events.generateKey(), { device: 'd1', wh: 21 })
  return {
    ...{ ...own, React, applySetting: client.applySetting },
    ...{ url: node.url, client: own.connect(node.url, options) },
    server: /server\.(use|app)\b/.test(code) ? await own.createServer({}) : node,
    cluster: code.includes('.worker(') && (await withWork(own.createCluster(), node)),
  }
}

/** Stands for the reader's own values and functions. A snippet must get as far as calling those in `awaited`. */
function readersOwn() {
  const awaited = {
    ...{ render: vi.fn(), bill: vi.fn(), open: vi.fn(), save: vi.fn() },
    readAllPairs: vi.fn(() => Promise.resolve([])),
  }
  const values = {
    ...{ ...awaited, printer: awaited, finish: vi.fn(), writeInOneTransaction: vi.fn() },
    ...{ token: undefined, guest: 'Ada', blob: new Blob(['a photo']), image: {} },
    claim,
    console: { log: vi.fn(), error: vi.fn() },
    // A feed has one page.
    poll: async (_key: string, page: number, { signal }: { signal: AbortSignal }) =>
      page === 0 || once(signal, 'abort'),
  }
  return { awaited, values }
}

testBlocks(blocksOf('snippet'), async (scene) => {
  const { code, dir } = scene
  const { awaited, values } = readersOwn()
  const scope = { ...(await partsOf(scene)), ...values, ...(await importsOf(scene)) }
  const body = code.replaceAll(IMPORT, '').replaceAll(`'./`, `'${dir}/`)
  const script = (await transform(body, { loader: 'tsx' })).code
  const [, component = ''] = /^function ([A-Z]\w+)/m.exec(code) ?? []
  const source = `async ({ ${Object.keys(scope).join()} }) => {{ ${script}; return ${component} }}`
  const made = await (runInThisContext(source) as (scope: object) => Promise<React.FC>)(scope)
  if (component) expect(renderToString(React.createElement(made))).toMatch(/^</)
  if (code.includes('`totals/'))
    await expect.poll(() => scene.node.state.get('totals/d1')).toMatchObject({ data: { wh: 21 } })
  for (const [name, called] of Object.entries(awaited)) {
    if (code.includes(`${name}(`))
      await expect.poll(() => called, { message: name }).toHaveBeenCalled()
  }
})
