import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { fastify } from 'fastify'
import { expect, onTestFinished, test } from 'vitest'
import { Dashboard, dashboardRoutes } from '../../src/features/dashboard/server/bundle.ts'
import { folderWith } from '../server/app-folder.ts'

const builtIn = (folder: string) => Dashboard.built(pathToFileURL(`${folder}/`))

async function served(script: string) {
  const page = '<link href="a"><script src="b">'
  const files = { 'index.html': page, 'main.js': script, 'main.css': '', 'icon.svg': '' }
  const app = fastify()
  onTestFinished(() => app.close())
  await app.register(dashboardRoutes(builtIn(folderWith(files))))
  return (file: string, headers = {}) => app.inject({ url: `/_skerry/dashboard/${file}`, headers })
}

test('the page below its own path links to the root, and forbids all that it does not need', async () => {
  const { body, headers } = await (await served(''))('')
  expect(body).toBe('<link href="../../a"><script src="../../b">')
  expect(headers).toMatchObject({
    ...{ 'x-frame-options': 'DENY', 'referrer-policy': 'no-referrer', 'cache-control': 'no-cache' },
    ...{
      'cross-origin-opener-policy': 'same-origin',
      'cross-origin-resource-policy': 'same-origin',
    },
  })
  expect(String(headers['content-security-policy']).split('; ')).toEqual([
    "default-src 'none'",
    ...["script-src 'self'", "style-src 'self'", "img-src 'self' blob: data:"],
    "connect-src 'self'",
    ...['base-uri', 'form-action', 'frame-ancestors'].map((name) => `${name} 'none'`),
    ...["require-trusted-types-for 'script'", "trusted-types 'none'"],
  ])
})

test('a script is sent again once an upgrade has changed it', async () => {
  const [old, upgraded] = [await served('1'), await served('2')]
  const { etag } = (await old('main.js')).headers
  const statusOf = async (get: typeof old, known = etag) =>
    (await get('main.js', { 'if-none-match': known })).statusCode
  expect([await statusOf(old), await statusOf(upgraded), await statusOf(old, '*')]).toEqual([
    304, 200, 304,
  ])
})

test('a missing dashboard is not an error, but an unreadable one is', () => {
  const folder = folderWith({ file: '' })
  expect(builtIn(folder)).toBeUndefined()
  expect(() => builtIn(join(folder, 'file'))).toThrow(/ENOTDIR/)
})

test('the folder `dashboard` near a bundled program is not published', () => {
  const files = { 'index.html': '', 'config.js': 'secret' }
  expect(builtIn(folderWith(files))).toBeUndefined()
  const parts = { 'main.js': '', 'main.css': '', 'icon.svg': '', 'chunk-6PKBBHHL.js': '' }
  const dashboard = builtIn(folderWith({ ...files, ...parts }))!
  expect(dashboard.part('chunk-6PKBBHHL.js')).toBeDefined()
  expect(() => dashboard.part('config.js')).toThrow('config.js')
})
