import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { presence } from '../../../src/client.ts'
import { connected } from '../../client/connected.ts'
import { tablet } from '../../client/offline/tablet.ts'
import { LoneNode } from '../../server/devices/recovery/scene.ts'
import { Transcript } from './transcript.ts'

// Plays each message between a real client and a real node, and compares them with `messages.txt`. Clients and nodes
// of earlier releases rely on these bytes, so a line may be added there, but none may change its meaning.

const HEADER = `# The messages of the client's socket, recorded by messages.test.ts.
# ">" goes to the node, and "<" to the client. "\\n" is a line feed. Words in capitals vary.
`

const ID = 'a'.repeat(32)

/** Requests that the client does not send, but that a node must go on answering alike. */
const UNUSUAL = [
  '"op":"ping"',
  '"op":"ping","path":"unknown"',
  '"op":"ping","path":"time"',
  '"op":"ping","path":"time","data":{"count":0}',
  '"op":"ping","path":"pieces","data":{"count":-1}',
  '"op":"ping","data":null',
  `"op":"ping","data":{"count":1,"deviceIds":["${ID}","short"]}`,
  '"op":"ping","path":"device"',
  '"op":"ping","path":"device","data":{"appVersion":""}',
  '"op":"ping","path":"other","data":[]',
  '"op":"patch","path":"notes/1","data":[1]',
  '"op":"set","path":"notes/1","data":1,"ifMatch":"*"',
  '"op":"compare","path":"notes/*","data":[["8",0]]',
  '"op":"keep","path":"notes/*\\n{\\"limit\\":1}"',
  '"op":"deliver","client":"short","data":[]',
  `"op":"deliver","client":"${ID}","data":[{"kind":"push","path":"a","stamp":1}]`,
  '"op":"recover","path":"unknown"',
  '"op":"recover","path":"position","data":{}',
  '"op":"recover","path":"offer","data":{}',
  '"op":"recover","path":"report","data":{}',
]

test('the messages of client and node are as recorded', async () => {
  const transcript = new Transcript()
  const { WebSocket } = transcript
  const sections = [HEADER]
  async function record(title: string, ...texts: string[]): Promise<void> {
    await expect.poll(() => transcript.find(...texts), { message: title }).toBeDefined()
    sections.push(`## ${title}\n${transcript.find(...texts)!.join('\n')}\n`)
  }
  const refuse = () => {
    throw new Error('not today')
  }
  const node = await LoneNode.open({ id: 'shop', filters: { 'locked/*': { write: refuse } } })

  const client = connected(node.url, { WebSocket, appVersion: '1.0' })
  await client.set('notes/1', { text: 'one', views: 0 })
  await record('greeting', '"hello"')
  await record('ping: cut long messages', '"path":"pieces"')
  await record("ping: the app's version", '"path":"device"')
  await record('set', '"op":"set"')
  await client.patch('notes/1', { text: 'two' }, { commit: 'ONE', commitTimeoutMs: 1000 })
  await record('patch, with a commit level', '"op":"patch"')
  await client.add('notes/1', { views: 1 })
  await record('add', '"op":"add"')
  await client.push('log/*', 1)
  await record('push', '"op":"push"')
  await client.delete('log/*')
  await record('delete', '"op":"delete"')
  await client.set('notes/2', 2, { ifNoneMatch: '*' })
  await record('batch: a write with a condition', '"op":"batch"')
  await client.batch([
    { op: 'patch', path: 'notes/1', data: { text: 'three' } },
    { op: 'delete', path: 'log/*', where: { level: 1 } },
  ])
  await record('batch: a patch and a delete by glob', '"tellsDeleted"')
  await expect(client.set('locked/1', 1)).rejects.toThrow('not today')
  await record('an error', '"locked/1"')
  await client.get('notes/1')
  await record('get', '"op":"get"')
  await client.list('notes/*')
  await record('list', '"op":"list"')
  await client.list('notes/*', { where: { text: 'three' }, limit: 1 })
  await record('list, with options', '"op":"list"', 'limit')

  const watch = client.watch('notes/2')
  await expect.poll(() => watch.value?.data).toBe(2)
  await node.state.set('notes/2', 3)
  await expect.poll(() => watch.value?.data).toBe(3)
  await client.applied('notes/2')
  await record('applied', '"op":"applied"')
  watch.close()
  await record('watch, and unwatch', '"op":"watch"', '"op":"unwatch"')

  const other = presence(connected(node.url), 'notes/1/here', { typing: true })
  await expect.poll(() => other.live).toBe(true)
  const room = presence(client, 'notes/1/here', { typing: false })
  await expect.poll(() => room.value).toHaveLength(1)
  room.close()
  await record('presence', '"op":"presence"', '"op":"unwatch"')
  await client.close()

  const device = tablet({ WebSocket, keep: ['notes/*'], appVersion: '1.0' })
  const online = await device.visit(node)
  await record("ping: the node's time", '"path":"time"')
  await record('ping: a device', '"path":"device"', 'deviceIds')
  await record('compare', '"op":"compare"')
  await node.state.delete('notes/2')
  await record('keep', '"op":"keep"', '"snapshot":false')
  await online.get('missing/1')
  await record("get: a device's read of a missing entry", '"missing/1"')
  const offline = await device.start()
  await offline.patch('notes/1', { text: 'four' })
  await offline.batch([
    { op: 'add', path: 'notes/1', data: { views: 1 } },
    { op: 'set', path: 'notes/3', data: 3 },
  ])
  await offline.set('locked/2', 2)
  await device.visit(node)
  await record('deliver', '"op":"deliver"', '"result"')
  await record('ping: refused writes', '"op":"ping","data":{"count":1', '"result"')

  await node.startEmpty()
  await device.start(node)
  await record('recover: a lost position', '"path":"position"', '[false')
  await record('recover: offer', '"path":"offer"', '"result"')
  await record('recover: report', '"path":"report"', '"result"')

  const socket = new WebSocket(`${node.url.replace('http', 'ws')}/_skerry/live?protocol=2`)
  onTestFinished(() => socket.close())
  await once(socket, 'message')
  await node.state.set('notes/1', { text: 'new' })
  sections.push('## requests that the client does not send')
  for (const [at, fields] of UNUSUAL.entries()) {
    const text = `{"id":${1000 + at},${fields}}`
    socket.send(text)
    await once(socket, 'message')
    sections.push(transcript.find(text)!.join('\n'))
  }

  await expect(`${sections.join('\n')}\n`).toMatchFileSnapshot('messages.txt')
})
