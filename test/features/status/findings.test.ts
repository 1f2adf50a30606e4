import { statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createServer, type Feature, type ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { Line } from '../files/line.ts'
import { onDisk, PATIENT, stored, tokenOf } from '../files/scene.ts'
import { WELL, ask, check, says } from './asking.ts'

function fileOf(text: string): string {
  const file = join(scratchDir(), 'file')
  writeFileSync(file, text, { mode: 0o600 })
  return file
}

/** An office, and a shop whose token has these verbs on `sales/*`. */
async function withPermissions(verbs: string[], options: ServerOptions) {
  const token = (name: string, permissions: object[]) => ({
    name,
    token: tokenOf(name),
    rights: permissions,
  })
  const tokens = [
    token('operator', [{ verbs: ['read', 'write', 'delete', 'admin'] }]),
    token('monitor', [{ verbs: ['monitor'] }]),
    token('shop', [
      { verbs, paths: ['sales/*'] },
      { verbs: ['admin'], paths: ['link'] },
    ]),
  ]
  const office = await onDisk({ id: 'office', tokenFile: fileOf(JSON.stringify({ tokens })) })
  const shop = await onDisk({
    id: 'shop',
    leader: office.url,
    peerTokenFile: fileOf(tokenOf('shop')),
    ...options,
  })
  return { office, shop }
}

test(
  "the leader reports a write that a follower's token does not cover, and shows its path only to its readers",
  PATIENT,
  async () => {
    const { office, shop } = await withPermissions(['read', 'write'], { keys: ['sales/*'] })
    await says(office, WELL)
    await shop.state.set('sales/secret', 1)
    expect(await check(office)).toContain(
      'now    shop has 1 entry that office does not take, such as sales/secret.',
    )
    const monitored = await run([
      'status',
      '--json',
      '--url',
      office.url,
      '--token',
      tokenOf('monitor'),
    ])
    expect(monitored.stdout).toContain('lacks a permission at a peer')
    expect(monitored.stdout).not.toContain('sales/secret')
    expect(await ask(office, 'retire', 'shop')).toMatchObject({ code: 1 })
    await shop.state.delete('sales/secret')
    expect(await check(office)).toBe(WELL)
  },
)

test.for([
  [{ keys: ['sales/*'] }, 'shop gets nothing of sales/* from office.'],
  [{ pushKey: ['sales/*'] }, WELL],
] as const)(
  'a token without the read permission is a finding unless the pattern is pushed: %j',
  PATIENT,
  async ([options, text]) => {
    const { office } = await withPermissions(['write', 'delete'], options)
    await says(office, text)
  },
)

test(
  'a follower with a limited token learns only the kinds of the findings of its leader',
  PATIENT,
  async () => {
    const { office, shop } = await withPermissions(['read'], { keys: ['sales/*'] })
    await says(office, WELL)
    Object.defineProperty(office.store.disk.damage, 'lost', { value: 'wages/ada is gone' })
    expect(await check(shop)).toContain('office has lost acknowledged writes.\n')
    expect(JSON.stringify(shop.status())).not.toContain('wages/ada is gone')
  },
)

function printer(hasPaper: () => boolean): Feature {
  const finding = {
    kind: 'other',
    urgency: 'now',
    says: 'The paper is out.',
    advice: 'Fill it.',
  } as const
  return { name: 'printer', diagnose: () => ({ findings: hasPaper() ? [] : [finding] }) }
}

test(
  "a follower's feature contributes to the leader's verdict, and counts as unknown if it throws",
  PATIENT,
  async () => {
    const office = await onDisk({ id: 'office' })
    const shop = await createServer({ id: 'shop', memory: true, port: 0, leader: office.url })
    onTestFinished(() => shop.close())
    let hasPaper = (): boolean => true
    await shop.use(printer(() => hasPaper())).listen()
    await says(office, WELL)
    hasPaper = () => false
    expect(await check(office)).toContain('shop reports: The paper is out.\n       Fill it.')
    hasPaper = () => {
      throw new Error('no cable')
    }
    expect(await check(office)).toMatch(/shop can’t check its part 'printer'\.\n.*no cable/)
    hasPaper = () => true
    expect(await check(office)).toBe(WELL)
  },
)

test('retire waits for an unsent file, and then succeeds', PATIENT, async () => {
  const data = scratchDir()
  const office = await onDisk({ id: 'office', data })
  const line = await Line.to(office, onTestFinished)
  const shop = await onDisk({ id: 'shop', leader: line.url })
  await says(office, WELL)
  line.bytesPerSecond = 20_000
  const file = await stored(shop, 'checks/1', 2_000_000)
  const early = await ask(office, 'retire', 'shop', '--max-wait-ms', '1')
  expect(early).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/^Keep the machine: shop /) as string,
  })
  await expect
    .poll(async () => (await ask(office, 'status')).stdout, PATIENT)
    .toMatch(/1 catching up[^]*open, only there: 1 file of 2 MB/)
  line.bytesPerSecond = Infinity
  expect(await ask(office, 'retire', 'shop')).toMatchObject({ code: 0 })
  expect(statSync(join(data, 'files', file.$file)).size).toBe(2_000_000)
})

test(
  'retire fails for a node with unshared entries, and for an unknown node',
  PATIENT,
  async () => {
    const office = await onDisk({ id: 'office' })
    const shop = await onDisk({ id: 'shop', leader: office.url, keys: ['sales/*'] })
    await shop.state.set('notes/1', 1)
    await says(office, WELL)
    const { code, stdout } = await ask(office, 'retire', 'shop')
    expect([code, stdout]).toEqual([
      1,
      expect.stringContaining('1 entry that no pattern shares with office (as at notes/1)'),
    ])
    await shop.state.delete('notes/1')
    expect((await ask(office, 'retire', 'shop')).code).toBe(0)
    expect((await ask(office, 'retire', 'shoq')).stderr).toContain('SKERRY_PEER_UNKNOWN')
    await shop.close()
    expect((await ask(office, 'retire', 'shop', '--max-wait-ms', '1')).stdout).toContain(
      'shop is not linked',
    )
  },
)
