import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { arrives, outcome, stored, tokenOf } from '../features/files/scene.ts'
import { read } from '../repo/sources.ts'
import { scratchDir } from './command.ts'
import { run } from './in-process.ts'
import { ALL_IS_WELL, Office, pricesAt } from './office.ts'

test('after a restore, the status names the command that brings back prices, counters and files', async () => {
  const office = await Office.open()
  const data = scratchDir()
  const near = await office.shop('near')
  let far = await office.shop('far', { data })
  await office.state.set('prices/lamp', { left: 10 })
  await office.state.set('prices/stool', 1)
  const backup = await office.backup()
  await office.state.add('prices/lamp', { left: -3 })
  await office.state.delete('prices/stool')
  const photos = [
    await stored(office.server, 'prices/vase'),
    await stored(office.server, 'prices/rug'),
  ] as const
  await arrives(near, 'prices/vase', photos[0])
  await arrives(far, 'prices/rug', photos[1])
  await office.saysSoon(ALL_IS_WELL)
  const today = await pricesAt(office.server)

  await office.restore(backup)
  await office.saysSoon(/Run at office: skerry recover --from near/)
  await office.saysSoon(/far keeps 4 changes/)
  const plan = await office.ask('recover', '--from', 'near', '--dry-run')
  expect(plan.stdout).toBe(
    'changed\tprices/lamp\nadded\tprices/rug\ndeleted\tprices/stool\nadded\tprices/vase\n' +
      'Nothing was written. Without --dry-run: 2 added, 1 changed, 1 deleted.\n',
  )
  await far.close()
  const first = await office.ask('recover', '--from', 'near')
  expect([first.code, first.stdout]).toEqual([1, expect.stringContaining('no file\tprices/rug\n')])
  far = await office.shop('far', { data })
  await expect.poll(() => office.ask('recover', '--from', 'far')).toMatchObject({ code: 0 })
  await office.saysSoon(ALL_IS_WELL)
  for (const node of [office.server, near, far]) expect(await pricesAt(node)).toEqual(today)
  await Promise.all([near.close(), far.close()])
  expect(await outcome(office.server, 'prices/vase', photos[0])).toBe('whole')
  expect(await outcome(office.server, 'prices/rug', photos[1])).toBe('whole')
})

test('a drop names the counters that it sets, also in a dry run', async () => {
  const office = await Office.open()
  await office.shop('shop7')
  await office.state.set('prices/lamp', { left: 10 })
  await office.state.set('prices/rug', { cents: 1 })
  const backup = await office.backup()
  await office.state.add('prices/lamp', { left: -3 })
  await office.state.patch('prices/rug', { cents: 2 })
  await office.saysSoon(ALL_IS_WELL)
  await office.restore(backup)
  await office.saysSoon(/shop7 keeps 2 changes/)
  for (const flags of [['--dry-run'], []]) {
    const { code, stdout } = await office.ask('recover', '--from', 'shop7', '--drop', ...flags)
    expect(stdout).toMatch(/recount\tprices\/lamp\n.*counters of 1 entry/s)
    expect(code).toBe(flags.length > 0 ? 0 : 1)
  }
})

test('an office on an empty directory is not well until the operator accepts its data', async () => {
  const office = await Office.open()
  await office.shop('shop7')
  await office.state.set('prices/lamp', 1)
  await office.saysSoon(ALL_IS_WELL)
  await office.start(scratchDir())
  await office.saysSoon(/shop7 keeps 1 change/)
  for (const [, command] of read('docs/operate/fleet-restore.md').matchAll(
    /^skerry (recover --from .*)$/gm,
  ))
    expect(await office.ask(...command!.split(' '))).toMatchObject({ code: 0 })
  await office.saysSoon(
    /^1 thing needs you now.*office started on an empty data directory.*skerry recover --done/s,
  )
  expect(await office.ask('recover', '--done')).toMatchObject({ code: 0 })
  await office.saysSoon(ALL_IS_WELL)
})

test('a recovery needs admin, and the permissions to change the pulled keys', async () => {
  const permissions = {
    writer: [{ verbs: ['read', 'write', 'delete'] }],
    blind: [{ verbs: ['admin'] }],
    reader: [{ verbs: ['admin', 'read'] }],
    editor: [{ verbs: ['admin', 'read', 'write'] }],
    remover: [{ verbs: ['admin', 'read', 'delete'] }],
    loader: [{ verbs: ['admin', 'write', 'delete'] }],
    shop: [{ verbs: ['admin', 'read', 'write', 'delete'] }],
  }
  const tokens = Object.entries(permissions).map(([name, permissions]) => ({
    name,
    token: tokenOf(name),
    rights: permissions,
  }))
  const [tokenFile, peerTokenFile] = [join(scratchDir(), 'tokens'), join(scratchDir(), 'token')]
  writeFileSync(tokenFile, JSON.stringify({ tokens }), { mode: 0o600 })
  writeFileSync(peerTokenFile, tokenOf('shop'), { mode: 0o600 })
  const office = await Office.open({ tokenFile })
  await office.shop('shop', { peerTokenFile })
  const codeOf = async (name: string, ...flags: string[]) =>
    (
      await office.ask('recover', '--from', 'shop', '--token', tokenOf(name), ...flags)
    ).stderr.match(/SKERRY_\w+/)?.[0]
  await expect.poll(() => codeOf('reader', '--dry-run')).toBeUndefined()
  for (const flags of [
    ['writer'],
    ['blind', '--dry-run'],
    ['reader'],
    ['reader', '--drop'],
    ['editor'],
    ['remover'],
    ['loader'],
  ] as const)
    expect(await codeOf(...(flags as unknown as [string])), flags.join(' ')).toBe(
      'SKERRY_FORBIDDEN',
    )
})

test('a wrong request for a recovery is refused with its cause', async () => {
  const { server } = await Office.open()
  for (const body of [
    '{}',
    '{"from":1}',
    '{"from":"a","dryRun":0}',
    '{"from":"a","drop":"yes"}',
    '{"done":true,"from":"a"}',
    '{"done":false}',
  ]) {
    const answer = await fetch(`${server.url}/_skerry/recover`, { method: 'POST', body })
    expect(await answer.json(), body).toMatchObject({ code: 'SKERRY_REQUEST_INVALID' })
  }
  expect((await run(['recover', '--url', server.url])).stderr).toContain(
    '--from NODE, --done or --resume',
  )
})
