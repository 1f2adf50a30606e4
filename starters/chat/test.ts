import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { connect } from 'skerry/client'
import { LinkProxy } from 'skerry/testing'
import { roles } from './access.ts'
import { writeTokenFile } from './hosting.ts'
import { createChat } from './node.ts'
import { messagesIn, newest, type Paths, send, unreadOf, WINDOW } from './page/messages.ts'

test('late messages are unread, and nobody writes as another', { timeout: 60_000 }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'chat-'))
  const tokenFile = join(folder, 'tokens.json')
  writeTokenFile(tokenFile, roles, randomUUID())
  const origin = 'http://127.0.0.1'
  let mailed: (text: string) => void
  const node = await createChat(
    { memory: true, port: 0, tokenFile, allowedOrigins: [origin] },
    { baseURL: origin, secret: randomUUID() },
    async ({ text }) => mailed(text),
  )
  await node.listen()
  const proxy = await LinkProxy.open(node.url)
  const clients: { close(): Promise<unknown> }[] = []
  t.after(async () => {
    for (const each of [...clients, node, proxy]) await each.close()
    rmSync(folder, { recursive: true })
  })

  /** Makes the calls of the page, with the cookies of one browser. */
  async function signUp(name: string, url: string) {
    const cookies = new Set<string>()
    async function call(route: string, body?: object) {
      const response = await fetch(`${node.url}/_skerry/auth/${route}`, {
        method: body ? 'POST' : 'GET',
        headers: { origin, cookie: [...cookies].join('; '), 'content-type': 'application/json' },
        body: JSON.stringify(body),
        redirect: 'manual',
      })
      for (const line of response.headers.getSetCookie()) cookies.add(line.split(';')[0])
      assert.ok(response.status < 400, `${route}: ${response.status}`)
      return response.ok && response.json()
    }
    const mail = new Promise<string>((resolve) => (mailed = resolve))
    await call('sign-up/email', { name, email: `${name}@example.com`, password: randomUUID() })
    await call(/verify-email\S+/.exec(await mail)![0])
    const { token, user } = await call('skerry-token')
    const options = { offline: true, directory: join(folder, name) }
    const client = connect<Paths>(url, { ...options, token })
    clients.push(client)
    return { id: user.id as string, call, client }
  }

  const [ada, bob] = [await signUp('ada', node.url), await signUp('bob', proxy.url)]
  const { id: group } = await ada.call('organization/create', { name: 'Crew', slug: 'crew' })
  await bob.call(
    'invite-link/accept',
    await ada.call('invite-link/create', { organizationId: group }),
  )
  const list = () => ada.client.list(messagesIn(group), newest(WINDOW))

  proxy.cut()
  await send(bob.client, group, bob.id, 'Typed first')
  await send(ada.client, group, ada.id, 'Arrived first')
  await ada.client.sync.caughtUp()
  const [first] = await list()
  const forged = await send(bob.client, group, ada.id, 'I am Ada')
  await bob.client.set(first.path, { ...first.data, by: bob.id })
  proxy.heal()
  await bob.client.sync.caughtUp()

  const messages = await list()
  assert.deepEqual(
    messages.map(({ data }) => [data.by, data.text]),
    [
      [bob.id, 'Typed first'],
      [ada.id, 'Arrived first'],
    ],
  )
  assert.deepEqual(unreadOf(messages, ada.id, first.data.arrived), [messages[0]])
  const refused = bob.client.sync.state.refused.map(({ write }) => write.path)
  assert.deepEqual(refused, [forged.path, first.path])
})
