import { randomBytes, randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { connect } from '../../src/client.ts'
import { whyNoS3 } from '../support/s3-server.ts'
import { PATIENCE } from './chat-user.ts'
import { deploy, hasCaddy, step } from './production.ts'

/** The kill comes once the bucket has this many messages. */
const MESSAGES = 1500
const PHOTO_EVERY = 10

type App = Awaited<ReturnType<typeof deploy>>

interface Message {
  readonly photo: { $file: string; size: number; type: string }
}

interface Sent {
  readonly path: string
  readonly by: string
  readonly text: string
  readonly photo: Buffer | undefined
  readonly acknowledgedMs: number
}

/** Lets a message have a photo, and lets three users write as much as a crowd. */
function allowFiles(cwd: string): void {
  const replace = (file: string, from: RegExp, to: string) =>
    writeFileSync(`${cwd}/${file}`, readFileSync(`${cwd}/${file}`, 'utf8').replace(from, to))
  replace('node.ts', /quota = \{.*\}/, 'quota = { writesPerMinute: 1e6, fileBytesPerDay: 1e9 }')
  replace('page/messages.ts', /by: z\.string\(\),/, '$& photo: z.looseObject({}).nullable(),')
}

/** Makes the calls of the page, with the cookies of one browser. */
async function signUp({ url, mailbox }: App, name: string) {
  const account = { name, email: `${name}@example.com`, password: randomUUID() }
  let cookie = ''
  async function call<T extends object>(route: string, body?: object): Promise<T> {
    const response = await fetch(`${url}/_skerry/auth/${route}`, {
      headers: { origin: url, cookie, 'content-type': 'application/json' },
      redirect: 'manual',
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    })
    expect(response.status, route).toBeLessThan(400)
    const cookies = response.headers.getSetCookie().map((line) => line.split(';')[0])
    cookie = cookies.join('; ') || cookie
    return (response.ok ? await response.json() : {}) as T
  }
  async function openClient() {
    const { token, user } = await call<{ token: string; user: { id: string } }>('skerry-token')
    const client = connect(url, { token, WebSocket })
    onTestFinished(async () => void (await client.close()))
    return { by: user.id, client }
  }
  await call('sign-up/email', account)
  await call(/verify-email\S+/.exec(await mailbox(account.email))![0])
  return { call, openClient, signIn: () => call('sign-in/email', account) }
}

test(
  'a chat that is killed under load and loses its disk returns by the manual, with its messages and files',
  { timeout: 400_000 },
  async (context) => {
    const why = hasCaddy() ? whyNoS3() : 'Caddy is not installed'
    context.skip(why !== undefined, why)
    const app = await deploy('chat', allowFiles)
    const authorities = getCACertificates()
    setDefaultCACertificates([app.cert])
    onTestFinished(() => setDefaultCACertificates(authorities))
    const ada = await signUp(app, 'ada')
    const guests = [await signUp(app, 'bob'), await signUp(app, 'cy')]
    const crew = { name: 'Crew', slug: 'crew' }
    const { id } = await ada.call<{ id: string }>('organization/create', crew)
    const link = await ada.call('invite-link/create', { organizationId: id })
    for (const guest of guests) await guest.call('invite-link/accept', link)
    const glob = `groups/${id}/messages/*`

    const sent: Sent[] = []
    const writers = await Promise.all([ada, ...guests].map((user) => user.openClient()))
    let isKilled = false
    const load = Promise.all(
      writers.map(async ({ by, client }) => {
        try {
          for (let number = 0; !isKilled; number++) {
            const text = String(number)
            const photo = number % PHOTO_EVERY === 0 ? randomBytes(50_000) : undefined
            const file = photo ? await client.files.put(photo) : null
            const { path } = await client.push(glob, { by, text, arrived: 0, photo: file })
            sent.push({ path, by, text, photo, acknowledgedMs: Date.now() })
          }
        } catch (error) {
          if (!isKilled) throw error
        }
      }),
    )

    const token = (await app.shell('echo "$SKERRY_TOKEN"')).stdout.trim()
    /** Lists the messages that the node says the bucket has. */
    async function listPromised(): Promise<Sent[]> {
      const askedMs = Date.now()
      const headers = { authorization: `Bearer ${token}` }
      const metrics = await (await fetch(`${app.url}/metrics`, { headers })).text()
      const behindMs = 1000 * Number(/^skerry_backup_behind_seconds (.+)/m.exec(metrics)![1])
      return sent.filter(({ acknowledgedMs }) => acknowledgedMs < askedMs - behindMs)
    }
    const countPromised = async () => (await listPromised()).length
    await Promise.race([load, expect.poll(countPromised, PATIENCE).toBeGreaterThan(MESSAGES)])
    // The status would report a backup that does not keep up.
    expect((await app.shell('skerry status')).stdout).toContain('All is well')
    const promised = await listPromised()
    isKilled = true
    await app.stop('SIGKILL')
    await Promise.all(writers.map(({ client }) => client.close()))
    await load
    await app.shell('rm -r "$DATA_DIR"')

    await app.shell(step('npm run build'))
    await expect(app.start()).rejects.toThrow('SKERRY_EMPTY_START')
    // As in a terminal, since a file that was on its way makes the restore exit with 1.
    const { stdout } = await app.shell(`set +e\n${step('skerry restore')}`)
    expect(JSON.parse(stdout)).toMatchObject({ event: 'restored', damaged: [] })
    await app.start()

    await ada.signIn()
    const { by, client } = await ada.openClient()
    await app.shell('skerry export entries.ndjson')
    const lines = readFileSync(`${app.cwd}/entries.ndjson`, 'utf8').trim().split('\n')
    const entries = lines.map((line) => JSON.parse(line) as { path: string; data: Message })
    const restored = new Map(entries.map(({ path, data }) => [path, data]))
    // Of each writer, only the last messages are missing.
    for (const writer of writers) {
      const kept = sent.filter(({ by }) => by === writer.by).map(({ path }) => restored.has(path))
      expect(kept.slice(0, kept.lastIndexOf(true))).not.toContain(false)
    }
    for (const { path, by, text, photo } of promised) {
      const message = restored.get(path)!
      expect(message).toMatchObject({ by, text })
      if (photo) expect(photo.equals(await client.files.bytes(path, message.photo))).toBe(true)
    }
    await client.push(glob, { by, text: 'We are back', arrived: 0, photo: null })
    expect((await app.shell(step('backup --now'))).stdout).toContain('All is well')
  },
)
