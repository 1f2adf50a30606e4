import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { directory } from '../directory.ts'
import { runningNode } from '../running.ts'

const tokenOf = (name: string) => `${name}-0123456789abcdef`

/** Head office, and what a shop shows to it. */
async function office() {
  const dir = await directory()
  const tokens = ['shop1', 'shop2'].map((name) => ({
    name,
    token: tokenOf(name),
    nodes: [name],
    rights: [
      { verbs: ['read', 'write', 'delete'], paths: [`${name}/*`] },
      { verbs: ['admin'], paths: ['link'] },
    ],
  }))
  await writeFile(`${dir}/tokens.json`, JSON.stringify({ tokens }))
  const keys = ['shop1/*', 'shop2/*']
  const server = await runningNode({ id: 'office', tokenFile: `${dir}/tokens.json`, keys })
  const shop = async (id: string, token = id) => {
    const peerTokenFile = `${dir}/${token}`
    await writeFile(peerTokenFile, tokenOf(token))
    return runningNode({ id, peerTokenFile, leader: server.url, keys })
  }
  return { server, shop }
}

test('one follower cannot use the id of another that is offline', async () => {
  const { server, shop } = await office()
  const impostor = await shop('shop2', 'shop1')
  await expect
    .poll(() => JSON.stringify(impostor.status().sync.waiting))
    .toContain("not for a node called 'shop2'")
  expect(server.status().sync.peers).toEqual([])
})

test('one follower cannot make the leader forget another', async () => {
  const { server, shop } = await office()
  const [first, second] = [await shop('shop1'), await shop('shop2')]
  await expect.poll(() => server.status().sync.peers.length).toBe(2)
  await second.close()
  const peers = () => server.status().sync.peers.map(({ peer, forgotten }) => [peer, forgotten])
  // The shop knows the other one, as a node that was once linked with both does.
  const third = await runningNode({ id: 'shop2', leader: first.url })
  await expect.poll(() => first.status().sync.peers.length).toBe(2)
  await third.close()
  await expect.poll(() => first.status().sync.links.length).toBe(1)
  const asked = await fetch(`${first.url}/_skerry/forget`, {
    method: 'POST',
    body: '{"node":"shop2"}',
  })
  expect(asked.status).toBe(200)
  await first.state.text.set('shop1/after', '1')
  await expect.poll(async () => (await server.store.read('shop1/after'))?.data).toBe('1')
  expect(peers().sort()).toEqual([
    ['shop1', false],
    ['shop2', false],
  ])
})
