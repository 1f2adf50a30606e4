import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import type { Server } from '../../src/index.ts'
import { directory } from '../server/directory.ts'

const tokenOf = (name: string) => `${name}-0123456789abcdef`

/** Writes a token file with the permissions of each name. */
export async function tokenFileOf(callers: Record<string, readonly object[]>): Promise<string> {
  const tokens = Object.entries(callers).map(([name, permissions]) => ({
    name,
    token: tokenOf(name),
    rights: permissions,
  }))
  const path = `${await directory()}/tokens.json`
  await writeFile(path, JSON.stringify({ tokens }))
  return path
}

/** The holder of a token. Answers are text, so that a rule judges all ways in alike. */
export class Caller {
  readonly #url: string
  readonly #headers: Record<string, string>

  constructor({ url }: Server, name: string, token = tokenOf(name)) {
    this.#url = url
    this.#headers = { authorization: `Bearer ${token}` }
  }

  async ask(
    method: string,
    target: string,
    body?: string,
    type = 'application/json',
  ): Promise<string> {
    const headers = { ...this.#headers, accept: 'application/json', 'content-type': type }
    return (await fetch(`${this.#url}${target}`, { method, headers, body })).text()
  }

  /** Opens a socket; `first` is its first message, or the reason why there is none. */
  async open(target: string): Promise<{ socket: WebSocket; first: string }> {
    const socket = new WebSocket(`${this.#url.replace('http', 'ws')}${target}`, {
      headers: this.#headers,
    })
    socket.on('error', () => undefined)
    onTestFinished(() => socket.terminate())
    return { socket, first: await once(socket, 'message').then(String, String) }
  }

  /** Sends a request on a live socket; resolves to its answer, or to the first frame of a watch. */
  async tell(op: string, path: string, data?: string, open?: WebSocket): Promise<string> {
    const socket = open ?? (await this.open('/_skerry/live?protocol=2')).socket
    const more = data === undefined ? '' : `,"data":${data}`
    socket.send(
      `{"id":1,"op":"${op}","path":${JSON.stringify(path)},"client":"${'c'.repeat(32)}"${more}}`,
    )
    return new Promise((resolve) => {
      socket.on('message', (message: Buffer) => {
        const text = message.toString()
        if (text.startsWith('1\n') && !(op === 'watch' && text.endsWith('{"result":null}')))
          resolve(text)
      })
    })
  }
}
