import { expect, test } from 'vitest'
import type { WebSocket } from 'ws'
import { CappedNode, PATIENCE, scaled } from './node.ts'

/** A client that sends requests and counts answers; it reads nothing while it is paused. */
class Asking {
  readonly socket: WebSocket
  answers = 0
  readonly errors: string[] = []

  constructor(socket: WebSocket) {
    this.socket = socket
    socket.on('message', (data: Buffer) => {
      const head = data.subarray(0, 200).toString()
      // Answers come joined: lengths, and then the texts.
      const joined = /^\d+( \d+)+\n/.exec(head)
      this.answers += joined === null ? 1 : joined[0].split(' ').length
      if (head.includes('"error"')) this.errors.push(head)
    })
  }

  /** Sends the requests as one message. */
  send(requests: readonly object[]): void {
    const texts = requests.map((request, id) => JSON.stringify({ id: id + 1, ...request }))
    this.socket.send(`${texts.map(({ length }) => length).join(' ')}\n${texts.join('')}`)
  }
}

const LISTS = Array.from({ length: 100 }, () => ({ op: 'list', path: 'photos/*' }))

const PHOTO_LENGTH = scaled(1_000_000)

async function album(): Promise<CappedNode> {
  const node = await CappedNode.scaled()
  const photo = JSON.stringify('x'.repeat(PHOTO_LENGTH))
  for (let at = 0; at < 8; at++) await node.send('POST', `photos/${at}`, photo)
  return node
}

test(
  'a client that asks for 1,000 long lists and reads none holds up no other client',
  PATIENCE,
  async () => {
    const node = await album()
    const hasty = new Asking(await node.socket())
    hasty.socket.pause()
    for (let message = 0; message < 10; message++) hasty.send(LISTS)
    // Others go on, by sockets and requests, and get lists of their own.
    const other = new Asking(await node.socket())
    for (let at = 0; at < 5; at++) {
      other.send([{ op: 'ping' }, { op: 'set', path: 'other', data: at }])
      await expect.poll(() => other.answers).toBe(2 * at + 2)
      expect((await node.send('GET', 'photos/*')).text.length).toBeGreaterThan(8 * PHOTO_LENGTH)
    }
    await node.assertAlive()
  },
)

test('a client that reads gets each list that it asked for', PATIENCE, async () => {
  const node = await album()
  const client = new Asking(await node.socket())
  client.send(LISTS.slice(0, 12))
  await expect.poll(() => client.answers).toBe(12)
  expect(client.errors).toEqual([])
  await node.assertAlive()
})
