import { expect, test } from 'vitest'
import { runningNode } from '../running.ts'
import { numbered, withhold } from '../withheld.ts'
import { run } from '../../cli/in-process.ts'

test('skerry withheld lists withheld versions and decides on them, and skerry status counts them', async () => {
  const node = await runningNode()
  await withhold(node, ['users/1', 'users/2'])
  const at = ['--url', node.url]
  const times = '1970-01-01T00:00:00.000Z\t1970-01-01T00:00:00.000Z'
  const lines = [1, 2].map((n) => `users/${n}\tstale\t9223372036854775807\t${times}\n`)
  expect(await run(['withheld', ...at])).toMatchObject({ code: 0, stdout: lines.join('') })
  expect((await run(['status', ...at])).stdout).toMatch(/^withheld +2 versions/m)

  const decide = ['withheld', ...at, '--release', 'users/1', '--drop', 'users/2', 'users/3']
  const said = '1 released, 1 dropped.\n'
  expect(await run(decide)).toMatchObject({ code: 0, stdout: said })
  const json = '{"count":0,"withheld":[]}\n'
  expect(await run(['withheld', '--json', ...at])).toMatchObject({ code: 0, stdout: json })
  expect((await node.state.text.get('users/1'))?.data).toBe('9223372036854775807')
})

test('withheld lists everything page by page, and decides on globs, on a node, or on all', async () => {
  const node = await runningNode()
  await withhold(node, numbered('prices', 1100))
  await withhold(node, ['users/1', 'users/2'], 'north')
  await withhold(node, ['users/3'])
  const ask = (...args: string[]) => run(['withheld', '--url', node.url, ...args])
  expect((await ask()).stdout.match(/\n/g)).toHaveLength(1103)
  expect((await ask('--from', 'north')).stdout).toMatch(/^users\/1\tnorth.*\nusers\/2\tnorth.*\n$/)

  const nothing = await ask('--drop', 'stock/*', 'users/9')
  expect([nothing.code, nothing.stderr]).toEqual([
    1,
    expect.stringMatching(/^SKERRY_WITHHELD_UNKNOWN: .*stock/),
  ])
  const unsaid = await ask('--drop')
  expect([unsaid.code, unsaid.stderr]).toEqual([
    2,
    expect.stringMatching(/'--drop' can't be empty: .*--all/),
  ])
  const dropped = await ask('--drop', 'prices/*')
  expect(dropped).toMatchObject({ code: 0, stdout: '0 released, 1100 dropped.\n' })
  expect(await ask('--release', '--from', 'north')).toMatchObject({
    stdout: '2 released, 0 dropped.\n',
  })
  expect(await ask('--drop', '--all')).toMatchObject({ stdout: '0 released, 1 dropped.\n' })
  expect((await ask('--drop', '--all')).code).toBe(1)
  expect(await ask('--from', 'north')).toMatchObject({
    ...{ code: 0, stdout: '', stderr: 'Nothing of north is withheld.\n' },
  })
})

test('skerry forget marks a peer as gone, and skerry status lists it', async () => {
  const leader = await runningNode({ id: 'leader' })
  const node = await runningNode({ id: 'north', leader: leader.url })
  const linked = (): unknown => leader.status().sync.peers.map((peer) => peer.linked)
  await expect.poll(linked).toEqual([true])
  const at = ['--url', leader.url]
  const refused = await run(['forget', 'north', ...at])
  expect([refused.code, refused.stderr]).toEqual([
    1,
    expect.stringMatching(/^SKERRY_PEER_LINKED: /),
  ])
  await node.close()
  await expect.poll(linked).toEqual([false])
  expect(await run(['forget', 'north', ...at])).toMatchObject({ code: 0 })
  expect((await run(['status', ...at])).stdout).toMatch(/^known +north +forgotten on \d{4}-/m)
})
