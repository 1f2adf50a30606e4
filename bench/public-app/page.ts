/** A user's open page: the real client with the starter's model and the page's watches, as if behind a proxy. */
import { createHmac } from 'node:crypto'
import { WebSocket } from 'ws'
import type * as Skerry from '../../src/client.ts'
import { type Chat, importFrom, SECRET } from './chat.ts'
import { groupsOf, idOf, range } from './data.ts'

const AT_ONCE = 20

export type Page = Awaited<ReturnType<typeof openPage>>

/** What the benchmark uses of the starter's `page/messages.ts`. */
interface Messages {
  readonly model: undefined
  readonly WINDOW: number
  newest(limit: number): Skerry.ListQuery
  send(client: Skerry.Client, group: string, by: string, text: string): Promise<{ path: string }>
}

/** Each user has an address, and so a rate limit, of their own. */
const proxyHeaders = (user: number) => ({ 'x-forwarded-for': `198.18.${user >> 8}.${user & 255}` })

/** Calls a route of Better Auth with a user's cookie. */
export async function callAuth<Answer>(chat: Chat, user: number, route: string, body?: object) {
  const session = idOf('cookie', user)
  const signed = `${session}.${createHmac('sha256', SECRET).update(session).digest('base64')}`
  const cookie = `better-auth.session_token=${encodeURIComponent(signed)}`
  const answer = await fetch(`${chat.url}/_skerry/auth/${route}`, {
    headers: {
      ...proxyHeaders(user),
      cookie,
      origin: chat.url,
      'content-type': 'application/json',
    },
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
  })
  if (!answer.ok) throw new Error(`${route}: ${await answer.text()}`)
  return (await answer.json()) as Answer
}

/** Resolves once the value of a watch meets a condition, and fails if the watch does. */
export async function untilShown<Value>(
  watch: Skerry.Watch<Value, Skerry.ClientError>,
  isShown: (value: Value) => boolean,
): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const stop = watch.subscribe({ next: (value) => isShown(value) && resolve(), error: reject })
  await promise.finally(stop)
}

/** Opens the pages of the first `count` users. Resolves once each shows a full window of all its groups. */
export async function openPages(chat: Chat, count: number) {
  const pages: Page[] = []
  const users = range(count).values()
  const openNext = async () => {
    for (const user of users) pages[user] = await openPage(chat, user)
  }
  await Promise.all(range(AT_ONCE).map(openNext))
  const close = async () => void (await Promise.all(pages.map(({ client }) => client.close())))
  return Object.assign(pages, { [Symbol.asyncDispose]: close })
}

async function openPage(chat: Chat, user: number) {
  const files = ['vendor/skerry/dist/src/client.js', 'page/messages.ts']
  const app = await importFrom<typeof Skerry & Messages>(chat.project, ...files)
  const { token } = await callAuth<{ token: string }>(chat, user, 'skerry-token')
  const client = app.connect(chat.url, {
    model: app.model,
    token,
    appVersion: '1.0.0',
    offline: `chat ${user}`,
    // The device begins empty, and keeps its entries only in memory.
    storage: () => app.keyValueStorage({ load: async () => [], save: async () => {} }),
    WebSocket: class extends WebSocket {
      constructor(url: string, protocols?: string[]) {
        // Chromium compresses even the shortest message.
        super(url, protocols, { headers: proxyHeaders(user), perMessageDeflate: { threshold: 0 } })
      }
    },
  })
  const id = idOf('user', user)
  const marks = `users/${id}/read`
  const windows = new Map<number, Skerry.Watch<readonly Skerry.Entry[], Skerry.ClientError>>()
  const showGroup = async (group: number) => {
    const folder = `groups/${idOf('organization', group)}`
    for (const path of [`${folder}/info`, `${folder}/names/*`, marks]) client.watch(path)
    const latest = client.watch(`${folder}/messages/*`, app.newest(app.WINDOW))
    windows.set(group, latest)
    await untilShown(latest, ({ length }) => length === app.WINDOW)
  }
  const onScreen = idOf('organization', groupsOf(user)[0]!)
  const room = app.presence(client, `groups/${onScreen}/typing`, { typing: false })
  await Promise.all(groupsOf(user).map(showGroup))
  await client.sync.caughtUp()
  return {
    client,
    room,
    windows,
    showGroup,
    send: (text: string) => app.send(client, onScreen, id, text),
    markRead: (arrived: number) => client.patch(marks, { [onScreen]: arrived }),
  }
}
