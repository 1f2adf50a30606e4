import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, unlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { scratchDir } from '../cli/command.ts'
import { whyMissing } from '../support/packages.ts'
import { runningNode } from '../server/running.ts'
import { blocksOf } from './blocks.ts'
import { environment } from './guide.ts'
import { type Scene, testBlocks } from './scene.ts'

/** Makes each failure end the block, an HTTP error too. A node is stopped once it has said that it serves. */
const PRELUDE = `
set -euo pipefail
curl() { command curl --fail --silent --show-error --noproxy '*' "$@"; }
npx() { "$@"; }
mkfifo serving
skerry() {
  if [ "$1" != serve ]; then command skerry "$@"; return; fi
  node_modules/.bin/skerry "$@" --json > serving &
  read -r < serving
  kill $!
  wait $!
}
`

/** The files that the reader brings. */
const FILES = {
  'priorities.csv': 'id,priority\nfont,1\n',
  'tasks.csv': 'id,title,priority\nfont,Pick a font,2\n',
  'dist/index.html': '<!doctype html><title>Till</title>',
  'door.jpg': 'a photo',
  'main.js': "import { createServer } from 'skerry'\nconsole.log(createServer)",
  'node.json': '{}',
  'tokens.json': '{ "tokens": [] }',
  'shop.json': '{ "id": "shop7" }',
}

/** Makes the files, entries and nodes that blocks refer to, and returns their variables. */
async function prepare({ code, dir, node }: Scene): Promise<Record<string, string>> {
  unlinkSync(join(dir, 'dist'))
  mkdirSync(join(dir, 'dist'))
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(dir, name), text)
  await node.state.set('prices/lamp', 12)
  await node.state.set('tasks/logo', { title: 'Draw a logo' })
  const { version } = await node.state.set('tasks/logo', { title: 'Draw the logo' })
  await node.state.set('settings/till', { version: 12 })
  for (const id of code.match(/(?<=forget )\w+|\bshop[12]\b|skerry-data/g) ?? []) {
    const peer = await runningNode({ id, leader: node.url, memory: false, data: join(dir, id) })
    await peer.state.set(`hello/${id}`, 1)
    await expect.poll(() => node.state.get(`hello/${id}`)).not.toBeNull()
    await peer.close()
    await expect.poll(() => node.status().sync?.links).toEqual([])
  }
  return { VERSION: version, SKERRY_URL: node.url }
}

testBlocks(blocksOf('shell'), async (scene) => {
  const env = { ...environment(scene.dir, 0), ...(await prepare(scene)) }
  const bash = spawn('bash', ['--norc', '-c', PRELUDE + scene.code], {
    ...{ cwd: scene.dir, env, detached: true },
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  onTestFinished(() => {
    if (bash.exitCode === null) process.kill(-bash.pid!, 'SIGKILL')
  })
  let said = ''
  bash.stderr.setEncoding('utf8').on('data', (text: string) => (said += text))
  expect(await once(bash, 'close'), `${scene.code}${said}`).toEqual([0, null])
})

test.for(blocksOf('configuration'))('its program accepts $place', ({ language, code }, context) => {
  const isCaddy = language === 'caddyfile'
  const why = isCaddy
    ? spawnSync('caddy', ['version']).error && 'Caddy is not installed'
    : whyMissing('prometheus')
  if (why) context.skip(why)
  const file = join(scratchDir(), 'configuration')
  writeFileSync(file, code)
  const { status, stderr } = isCaddy
    ? spawnSync('caddy', ['adapt', '--adapter', 'caddyfile', '--config', file])
    : spawnSync('promtool', ['check', 'config', '--syntax-only', file])
  expect(status, String(stderr)).toBe(0)
})
