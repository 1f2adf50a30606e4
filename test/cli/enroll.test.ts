import { existsSync } from 'node:fs'
import { readdir, readFile, stat, writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { createServer } from '../../src/index.ts'
import { runningNode } from '../server/running.ts'
import { scratchDir } from './command.ts'
import { run } from './in-process.ts'

const KEYS = ['--pull-key', 'prices/*', '--push-key', 'sales/shop-7/*', '--key', 'notes/*']

async function desk(leader = 'https://office.example') {
  const dir = scratchDir()
  const [tokenFile, out] = [`${dir}/tokens.json`, `${dir}/shop-7`]
  await run(['token', 'add', 'operator', '--admin', '--token-file', tokenFile])
  const enroll = (id: string, ...flags: string[]) =>
    run(['enroll', id, '--leader', leader, '--token-file', tokenFile, '--out', out, ...flags])
  return { dir, tokenFile, out, enroll, tokens: () => readFile(tokenFile, 'utf8') }
}

test('an enrolled shop has a private token with just its permissions, and a configuration that links', async () => {
  const { tokenFile, out, enroll, tokens } = await desk()
  const { code, stdout } = await enroll(
    'shop-7',
    ...KEYS,
    '--place',
    'north',
    '--evict',
    'sales/shop-7/*=90d',
  )
  const token = (await readFile(`${out}/peer.token`, 'utf8')).trim()
  expect([code, stdout.includes(token), (await tokens()).includes(token)]).toEqual([
    0,
    false,
    false,
  ])
  expect((await stat(`${out}/peer.token`)).mode & 0o777).toBe(0o600)
  expect((JSON.parse(await tokens()) as { tokens: object[] }).tokens[1]).toMatchObject({
    ...{ name: 'shop-7', nodes: ['shop-7'], place: 'north' },
    rights: [
      { verbs: ['read'], paths: ['prices/*'] },
      { verbs: ['read', 'write', 'delete'], paths: ['sales/shop-7/*', 'notes/*'] },
      { verbs: ['admin'], paths: ['link'] },
    ],
  })
  const office = await runningNode({ tokenFile })
  await office.state.set('prices/tea', 450)
  const config = JSON.parse(await readFile(`${out}/skerry.json`, 'utf8')) as object
  expect(config).toMatchObject({ waitForSync: true, peopleFromLeader: true })
  const here = { leader: office.url, peerTokenFile: `${out}/peer.token`, memory: true, port: 0 }
  const shop = await createServer({ ...config, ...here })
  try {
    await shop.listen()
    for (const path of ['sales/shop-7/1', 'notes/1']) await shop.state.set(path, 1)
    await expect
      .poll(() => office.state.keys())
      .toEqual(['notes/1', 'prices/tea', 'sales/shop-7/1'])
    await expect.poll(() => shop.state.get('prices/tea')).toBeTruthy()
  } finally {
    await shop.close()
  }
})

test('enroll overwrites nothing, and leaves nothing behind when it refuses', async () => {
  const { dir, out, enroll, tokens } = await desk()
  await enroll('shop-7', ...KEYS)
  const before = [await tokens(), await readFile(`${out}/peer.token`, 'utf8')]
  const elsewhere = ['--out', `${dir}/other`]
  for (const [id, flags, why] of [
    ['shop-8', KEYS, 'it exists'],
    ['shop-7', [...KEYS, ...elsewhere], 'has a token already'],
    ['shop-8', elsewhere, 'give it a --pull-key'],
    ['shop 8', [...KEYS, ...elsewhere], "'id'"],
    ['shop-8', [...KEYS, ...elsewhere, '--key', 'prices/tea'], 'overlaps'],
    ['shop-8', [...KEYS, ...elsewhere, '--leader', 'ftp://office'], "'leader'"],
    ['shop-8', [...KEYS, ...elsewhere, '--token-file', `${dir}/typo.json`], 'no such file'],
  ] as const) {
    const { code, stderr } = await enroll(id, ...flags)
    expect([code === 0, stderr]).toEqual([false, expect.stringContaining(why)])
  }
  expect([await tokens(), await readFile(`${out}/peer.token`, 'utf8')]).toEqual(before)
  expect([await readdir(`${dir}/other`), existsSync(`${dir}/typo.json`)]).toEqual([[], false])
})

test.each(['token', 'person'])('%s remove says that its file is missing', async (command) => {
  const file = `${scratchDir()}/tokens.json`
  const remove = () => run([command, 'remove', 'shop-1', '--token-file', file])
  expect((await remove()).stderr).toContain('there is no such file')
  await writeFile(file, '{"tokens":[]}')
  expect((await remove()).stderr).toContain("'shop-1'")
})

test('enroll fills in the placeholders of all patterns, and refuses unknown ones', async () => {
  const { out, enroll, tokens } = await desk()
  expect((await enroll('shop-7', '--push-key', 'sales/{id}/*')).stderr).toContain('{node}')
  const pushed = ['--push-key', 'sales/{node}/*', '--evict', 'sales/{node}/*=90d']
  await enroll('shop-7', ...pushed, '--pull-key', 'settings/{node}', '--key', 'notes/{sub}/*')
  expect(JSON.parse(await readFile(`${out}/skerry.json`, 'utf8'))).toMatchObject({
    pushKey: ['sales/shop-7/*'],
    evict: ['sales/shop-7/*=90d'],
    pullKey: ['settings/shop-7'],
    key: ['notes/shop-7/*'],
  })
  expect(await tokens()).toContain('sales/shop-7/*')
})
