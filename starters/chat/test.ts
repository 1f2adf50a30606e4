import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startTestNode } from 'skerry/testing'
import { configureAccounts, rules } from './node.ts'
import { messagesIn, newest, send, unreadOf, WINDOW } from './page/messages.ts'

test('late messages are unread, and nobody writes as another', { timeout: 60_000 }, async () => {
  await using world = await startTestNode(rules, {
    accounts: (node) => configureAccounts(node, async (mail) => console.log(mail)),
  })
  const ada = await world.signUp('Ada')
  const bob = await world.signUp('Bob')
  const { id: group } = await ada.callAuth('organization/create', { name: 'Crew', slug: 'crew' })
  const { code } = await ada.callAuth('invite-link/create', { organizationId: group })
  await bob.callAuth('invite-link/accept', { code })
  const list = () => ada.client.list(messagesIn(group), newest(WINDOW))

  await bob.disconnect()
  await send(bob.client, group, bob.id, 'Typed first')
  await send(ada.client, group, ada.id, 'Arrived first')
  await ada.client.sync.caughtUp()
  const [first] = await list()
  const forged = await send(bob.client, group, ada.id, 'I am Ada')
  await bob.client.set(first.path, { ...first.data, by: bob.id })
  await bob.reconnect()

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
