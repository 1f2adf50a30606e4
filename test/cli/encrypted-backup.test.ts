import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import { generateHybridIdentity } from 'age-encryption'
import { expect, test } from 'vitest'
import { createServer } from '../../src/index.ts'
import { encryptionTo } from '../../src/server/backup/age.ts'
import { MANIFEST_FILE, restingBackup, writeAnyBackup } from '../../src/server/backup/backup.ts'
import { markersIn } from '../support/markers.ts'
import { runningNode } from '../server/running.ts'
import { scratchDir } from './command.ts'
import { run } from './in-process.ts'
import { FILE, MARKERS, PATH, keyPair, office } from './encrypted-office.ts'

test('a backup hides entries, paths and photos only with --encrypt-to, and each recipient restores it', async () => {
  const [{ backUp, photo }, keys] = [await office(), [await keyPair(), await keyPair()]]
  expect(markersIn((await backUp([])).dir, MARKERS)).toEqual(MARKERS)
  const { dir } = await backUp(keys.map(({ recipient }) => recipient))
  expect(readdirSync(dir)).toEqual(['backup.json', FILE])
  expect(markersIn(dir, [...MARKERS, photo.$file])).toEqual([])
  for (const { file } of keys) {
    const data = scratchDir()
    expect((await run(['restore', dir, '--data', data, '--identity', file])).code).toBe(0)
    const { url } = await runningNode({ id: 'office', memory: false, data })
    expect(await (await fetch(`${url}/_skerry/files/${PATH}`)).text()).toContain(MARKERS[2])
  }
})

test('a wrong identity or a cut file restores nothing, and the error says which it is', async () => {
  const [key, other] = [await keyPair(), await keyPair()]
  const { dir } = await (await office()).backUp([key.recipient])
  const failure = async (...flags: string[]) => {
    const data = `${scratchDir()}/new`
    const { code, stderr } = await run(['restore', dir, '--data', data, ...flags])
    expect([code !== 0, existsSync(data)]).toEqual([true, false])
    expect(stderr).not.toMatch(/AGE-SECRET-KEY/i)
    return stderr
  }
  expect(await failure()).toContain(key.recipient)
  expect(await failure('--identity', other.file)).toContain('no identity in')
  expect(await failure('--identity', key.secret)).toContain('takes a file')
  writeFileSync(other.file, key.secret.slice(0, -1))
  expect(await failure('--identity', other.file)).toContain('line 1')

  const cut = readFileSync(`${dir}/${FILE}`).subarray(0, -1)
  writeFileSync(`${dir}/${FILE}`, cut)
  expect(await failure('--identity', key.file)).toContain('has changed since the backup was taken')
  const manifest = JSON.parse(readFileSync(`${dir}/backup.json`, 'utf8')) as object
  const sha256 = createHash('sha256').update(cut).digest('hex')
  writeFileSync(`${dir}/backup.json`, JSON.stringify({ ...manifest, sha256 }))
  expect(await failure('--identity', key.file)).toContain("this backup can't be used")
})

test('a bad recipient or a stream that ends early leaves no file', async () => {
  const [{ node, data, backUp }, key, dir] = [await office(), await keyPair(), scratchDir()]
  for (const recipient of ['', key.recipient.slice(0, -1), key.secret]) {
    const { stderr } = await backUp([recipient], dir)
    expect(stderr).toContain('use a public key')
    expect(stderr).not.toContain('SECRET')
  }
  await node.close()
  async function* cut() {
    for await (const piece of restingBackup(data)) {
      yield piece
      if (piece.length > 100_000) return
    }
  }
  const written = writeAnyBackup(dir, cut(), { encryption: encryptionTo([key.recipient]) })
  await expect(written).rejects.toMatchObject({ code: 'SKERRY_BACKUP_INVALID' })
  expect(readdirSync(dir)).toEqual([])
})

test('a node and the command refuse a mix of classic and post-quantum keys at the start, and take the latter alone', async () => {
  const { backUp } = await office()
  const classic = await keyPair()
  const hybrid = await keyPair(generateHybridIdentity)
  const mix = [classic.recipient, hybrid.recipient]
  const step = 'name only post-quantum keys'
  const dir = scratchDir()
  expect((await backUp(mix, dir)).stderr).toContain(step)
  expect(readdirSync(dir)).toEqual([])
  for (const target of [{ dir }, { to: dir }]) {
    const starting = createServer({ data: scratchDir(), backup: { ...target, encryptTo: mix } })
    await expect(starting).rejects.toThrow(step)
  }

  const backup = await backUp([hybrid.recipient])
  const restore = ['restore', backup.dir, '--identity', hybrid.file, '--data', scratchDir()]
  expect(await run(restore)).toMatchObject({ code: 0 })
})

test('--keep removes only backups with the same recipients, and none if the new one lacks a file', async () => {
  const [{ node, data, backUp }, parent] = [await office(), scratchDir()]
  const [a, b] = [(await keyPair()).recipient, (await keyPair()).recipient]
  const night = (...to: string[]) => backUp(to, parent, '--keep', '1', '--data', data)
  const kept = [await night(), await night(a)]
  await night(a, b)
  kept.push(await night(b, a))
  const names = () => kept.map(({ dir }) => basename(dir))
  expect(readdirSync(parent)).toEqual(names())
  expect(kept[2]!.stderr).toContain(`or none: ${names()[0]}, ${names()[1]}.`)

  await node.close()
  rmSync(`${data}/files`, { recursive: true })
  kept.push(await night(a, b))
  expect(kept[3]!.stderr).toContain('Older backups stay')
  expect(readdirSync(parent)).toEqual(names())
  expect(markersIn(kept[3]!.dir, MARKERS)).toEqual([])
})

test('an identity file must be UTF-8, and may also list a hardware key', async () => {
  const { file, secret, recipient } = await keyPair()
  const { dir, stderr } = await (await office()).backUp([recipient])
  expect(stderr).toBe('')
  const text = `\ufeff# created\r\nAGE-PLUGIN-YUBIKEY-1QQ\r\n${secret}\r\n`
  const restore = () => run(['restore', dir, '--data', scratchDir(), '--identity', file])
  writeFileSync(file, text, 'utf16le')
  expect((await restore()).stderr).toContain('it is not UTF-8 text; save it as UTF-8')
  writeFileSync(file, text)
  expect((await restore()).code).toBe(0)
})

test('decrypted records of another node are refused, although their number fits', async () => {
  const [{ backUp }, key, data] = [await office(), await keyPair(), scratchDir()]
  const [plain, { dir }] = [await backUp([]), await backUp([key.recipient])]
  writeFileSync(`${dir}/records.msgpack.gz`, readFileSync(`${plain.dir}/records.msgpack.gz`))
  const manifestIn = (from: string) =>
    JSON.parse(readFileSync(`${from}/${MANIFEST_FILE}`, 'utf8')) as { records: number }
  const { records } = manifestIn(plain.dir)
  writeFileSync(
    `${dir}/${MANIFEST_FILE}`,
    JSON.stringify({ ...manifestIn(dir), records, node: 'other' }),
  )
  expect((await run(['restore', dir, '--data', data])).stderr).toContain("records don't match")
  expect(readdirSync(data)).toEqual([])
})
