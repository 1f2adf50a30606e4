import { renameSync, rmSync, symlinkSync } from 'node:fs'
import { expect, test } from 'vitest'
import { resolveOptions } from '../../../src/assembly/options.ts'
import { appFeature } from '../../../src/features/app/server/feature.ts'
import { contentTypeOf, listFiles } from '../../../src/features/app/server/files.ts'
import { AppFolder, assertOutside } from '../../../src/features/app/server/folder.ts'
import { releaseOf } from '../../../src/features/app/server/release.ts'
import { VirtualEnv } from '../../../src/testing/env.ts'
import { folderWith } from '../../server/app-folder.ts'
import { containing, logbook } from '../../server/logbook.ts'
import { runningNode } from '../../server/running.ts'

const FILES = { 'index.html': 'home', 'help/a/index.html': 'help', 'a.PNG': 'png' }

test('each page loads the script that installs the worker, by a relative address; other files stay as they are', async () => {
  const { app } = await runningNode({ app: folderWith(FILES) })
  const worker = await app.inject('/_skerry/worker.js')
  const [, release] = /RELEASE = '(\w+)'/.exec(worker.body)!
  const tag = (root: string) =>
    `<script src="${root}_skerry/register.js" data-release="${release}"></script>\n`
  const files = await Promise.all(
    ['', 'help/a/', 'a.PNG'].map((path) => app.inject(`/_skerry/app/${path}`)),
  )
  expect(files.map(({ body }) => body)).toEqual([`home${tag('')}`, `help${tag('../../')}`, 'png'])
  expect(worker.headers['service-worker-allowed']).toBe('../')
  for (const path of [...Object.keys(FILES), '_skerry/register.js'])
    expect(worker.body).toContain(`["${path}","`)
})

test('a file has its type, is not compressed if it is an image, and answers HEAD', async () => {
  const { url } = await runningNode({ app: folderWith(FILES) })
  const { headers } = await fetch(`${url}/a.PNG`, { method: 'HEAD' })
  const names = ['content-type', 'content-encoding', 'x-content-type-options', 'cache-control']
  expect(names.map((name) => headers.get(name))).toEqual([
    'image/png',
    null,
    'nosniff',
    'no-cache, no-transform',
  ])
  expect(contentTypeOf('a.unknown')).toBe('application/octet-stream')
})

test('only the root is left to programs that ask for JSON, and the worker keeps its own route', async () => {
  const { url } = await runningNode({ app: folderWith(FILES) })
  const get = (path: string, accept: string) => fetch(url + path, { headers: { accept } })
  const text = async (path: string, accept: string) => (await get(path, accept)).text()
  expect(await text('/', 'application/json')).not.toContain('home')
  expect(await text('/', 'text/html, application/json')).toContain('home')
  expect(await text('/a.PNG?api', 'application/json')).toBe('png')
  expect((await get('/_skerry/worker.js', '*/*')).headers.has('service-worker-allowed')).toBe(true)
})

test('a node without an app tells browsers that its worker is gone', async () => {
  const { statusCode, headers } = await (await runningNode()).app.inject('/_skerry/worker.js')
  expect([statusCode, headers['cache-control']]).toEqual([410, 'no-store'])
})

test('the log reports the app once, and a folder that has lost its page', async () => {
  const [env, app, { logger, lines }] = [new VirtualEnv(), folderWith(FILES), logbook()]
  const node = await runningNode({ app, logger }, env)
  const { version } = node.status().app!
  rmSync(`${app}/index.html`)
  await expect.poll(() => (env.advance(1000), lines.length), { interval: 5 }).toBe(2)
  expect(lines).toEqual([
    ['info', containing('the app is at /'), { version }],
    ['warn', containing('keep their last version'), { version, problem: 'index.html is missing' }],
  ])
})

test('an unchanged folder is not loaded again, unless it was unreadable meanwhile', async () => {
  const app = folderWith(FILES)
  const folder = await AppFolder.open(app, [])
  const { release } = folder
  await folder.poll()
  expect(folder.release).toBe(release)
  folderWith({ 'a.PNG': 'other' }, app)
  for (let polls = 0; polls < 2; polls++) await folder.poll()
  const next = folder.release
  await folder.poll()
  expect([next === release, folder.release === next]).toEqual([false, true])
  renameSync(app, `${app}-away`)
  await folder.poll()
  renameSync(`${app}-away`, app)
  await folder.poll()
  expect(folder.problem).toBeUndefined()
})

test('the version changes with the name and with the bytes of a file', () => {
  const files = [
    ['a', '1'],
    ['a', '1'],
    ['b', '1'],
    ['a', '2'],
  ] as const
  const versions = files.map(
    ([path, text]) => releaseOf(new Map([[path, Buffer.from(text)]])).version,
  )
  expect(versions.map((version) => versions.indexOf(version))).toEqual([0, 0, 2, 3])
})

test('an app has at most 2,000 files', async () => {
  const app = folderWith(Object.fromEntries(Array.from({ length: 2000 }, (_, n) => [n, ''])))
  expect((await listFiles(app)).paths).toHaveLength(2000)
  await expect(listFiles(folderWith({ more: '' }, app))).rejects.toThrow('more than 2000 files')
})

test('no secret of the node may lie in the folder, also not by a symbolic link or a name that begins with dots', async () => {
  const app = folderWith({ ...FILES, secret: 's'.repeat(32) })
  for (const option of ['secretFile', 'peerTokenFile'])
    await expect(runningNode({ app, [option]: `${app}/secret` })).rejects.toThrow('everybody')
  const link = `${folderWith({})}/link`
  symlinkSync(`${app}/secret`, link)
  for (const secret of [link, `${app}/..secret`])
    await expect(assertOutside(app, secret)).rejects.toThrow('everybody')
})

test('the private key of the certificate may not lie in the folder either', async () => {
  const app = folderWith(FILES)
  const options = resolveOptions({ app, tls: { cert: 'cert.pem', key: `${app}/key.pem` } })
  await expect(appFeature({ options } as never)).rejects.toThrow('everybody')
})

test('a file is served by range, and whole if the range is of another version', async () => {
  const { url } = await runningNode({ app: folderWith({ ...FILES, 'a.mp4': '0123456789' }) })
  const etag = (await fetch(`${url}/a.mp4`)).headers.get('etag')!
  const whole = [200, null, '0123456789']
  for (const [headers, expected] of [
    [{ range: 'bytes=2-4' }, [206, 'bytes 2-4/10', '234']],
    [{ range: 'bytes=-2', 'if-range': etag }, [206, 'bytes 8-9/10', '89']],
    [{ range: 'bytes=8-99' }, [206, 'bytes 8-9/10', '89']],
    [{ range: 'bytes=10-' }, [416, 'bytes */10', '']],
    [{ range: 'bytes=2-4', 'if-range': '"other"' }, whole],
    [{ range: 'bytes=0-1,5-6' }, whole],
    [{ range: 'lines=0-1' }, whole],
  ] as const) {
    const answer = await fetch(`${url}/a.mp4`, { headers })
    expect([answer.status, answer.headers.get('content-range'), await answer.text()]).toEqual(
      expected,
    )
  }
})

test.each([
  ['a.htm', 'text/html; charset=utf-8'],
  ['a.mjs', 'text/javascript; charset=utf-8'],
  ['a.mp4', 'video/mp4'],
  ['a.webm', 'video/webm'],
  ['a.wasm', 'application/wasm'],
  ['html', 'application/octet-stream'],
])('%s has the type %s', (path, type) => {
  expect(contentTypeOf(path)).toBe(type)
})

test.each([
  ['<base href="/static/">', undefined],
  ['<BASE target=_top href=static/>', undefined],
  ['<base href="/behind/proxy/static/">', undefined],
  ['<base href="https://files.example/">', undefined],
  ['<base href="/other/">', 'other/main.js'],
  ['<!-- <base href="/static/"> -->', 'main.js'],
  ['<script>print("<base href=/static/>")</script>', 'main.js'],
])('behind %s, the missing script is %s', (base, missing) => {
  const page = Buffer.from(`${base}<script src="main.js"></script>`)
  const files = new Map(Object.entries({ 'index.html': page, 'static/main.js': Buffer.of() }))
  expect(releaseOf(files).problem).toBe(missing && `index.html needs ${missing}, which is missing`)
})

test.each([true, false])(
  'with appFallback %s, only browsers get the page at a route',
  async (appFallback) => {
    const { url, state } = await runningNode({ app: folderWith(FILES), appFallback })
    await state.set('orders/42', 'lamp')
    const get = (path: string, accept = 'text/html,*/*') =>
      fetch(url + path, { headers: { accept } })
    const page = await get('/orders/42')
    expect(await page.text()).toContain(appFallback ? 'home<script src="../_skerry/' : 'lamp')
    if (appFallback) expect(page.headers.get('vary')).toBe('accept, accept-encoding')
    expect(await (await get('/orders/42', '*/*')).text()).toContain('lamp')
    for (const path of ['/help/a/', '/healthz', '/_mine/a', '/a'.repeat(17)])
      expect(await (await get(path)).text()).not.toContain('home')
  },
)

test('the origin of a phone app can be allowed, and no other comes with it', async () => {
  const { url } = await runningNode({ allowedOrigins: ['capacitor://localhost'] })
  const write = async (origin: string) =>
    (await fetch(`${url}/a`, { method: 'POST', body: '1', headers: { origin } })).status
  const origins = ['capacitor://localhost', 'capacitor://other', 'null']
  expect(await Promise.all(origins.map(write))).toEqual([200, 403, 403])
  for (const origin of ['null', 'file://', 'capacitor://localhost/', 'https://a.example:443'])
    expect(() => resolveOptions({ allowedOrigins: [origin] })).toThrow('an origin such as')
})
