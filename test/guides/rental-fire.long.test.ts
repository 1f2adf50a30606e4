import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runAction } from '../../src/client.ts'
import { Catalog } from '../../src/features/backup/continuous/catalog.ts'
import { S3Bucket } from '../../src/features/backup/server/s3-bucket.ts'
import { scratchDir } from '../cli/command.ts'
import { run } from '../cli/in-process.ts'
import { connected } from '../client/connected.ts'
import { createKeyPair } from '../features/backup/continuous.ts'
import { root } from '../repo/sources.ts'
import { background } from '../starters/project.ts'
import { BUCKET, S3Server, whyNoS3 } from '../support/s3-server.ts'

const AT = 'companies/north'
const PATIENT = { timeout: 90_000 }
const CENTS = 500

/** Each clerk's number of sales before the loss, and after it. */
const SALES = 8

interface Invoice {
  readonly number: number
  readonly cents: number
}

test('the rental app loses its machine under load, and sells again after one command', async (context) => {
  const why = whyNoS3()
  if (why !== undefined) context.skip(why)
  const s3 = await S3Server.start()
  onTestFinished(() => s3.stop())
  const { encryptTo, identity } = await createKeyPair()
  const to = `s3://${BUCKET}/rental`
  const cwd = scratchDir()
  const start = (PORT: string) =>
    background([process.execPath, join(root, 'examples/rental/server.ts')], /Open \S+\n/, {
      cwd,
      env: { ...s3.environment(), PORT, BACKUP_TO: to, BACKUP_ENCRYPT_TO: encryptTo },
    })
  const first = await start('0')
  const url = new URL(/Open (\S+)/.exec(first.output())![1]!)
  // Until its first base is stored, a node has no backup, and waits for nothing.
  const bucket = new S3Bucket(to, s3.environment())
  onTestFinished(() => bucket.close())
  const listBases = async () => (await new Catalog(bucket).listRuns()).flatMap(({ bases }) => bases)
  await expect.poll(listBases, { ...PATIENT, interval: 200 }).toHaveLength(1)

  /** The number that any clerk has seen on each invoice. */
  const seen = new Map<string, Set<number>>()
  const sold: string[] = []
  let goal = Infinity
  async function openClerk(name: string) {
    const [, password] = new RegExp(`^${name} .* (\\S+)$`, 'm').exec(first.output())!
    const body = JSON.stringify({ name, password })
    const headers = { 'content-type': 'application/json' }
    const signIn = async () => {
      const answer = await fetch(new URL('_skerry/sign-in', url), { method: 'POST', headers, body })
      return ((await answer.json()) as { token: string }).token
    }
    let token = await signIn()
    const keep = ['customers', 'items', 'bookings', 'invoices'].map((each) => `${AT}/${each}/*`)
    const options = { offline: 'rental', directory: scratchDir(), keep, token: () => token }
    const client = connected(url.href, options)
    client.watch(`${AT}/invoices/*`, {}, (invoices) => {
      for (const { index, data } of invoices)
        seen.getOrInsert(index, new Set()).add((data as Invoice).number)
    })
    await client.sync.caughtUp()
    const call = (action: string, args: object) =>
      runAction(client, `${AT}/calls/${action}/*`, { run: () => [] }, { label: action, ...args })
    async function sell(): Promise<void> {
      const id = `${name}-${sold.length}`
      sold.push(id)
      await client.set(`${AT}/items/${id}`, { name: id, centsPerDay: CENTS })
      await call('book', {
        id,
        customer: 'kai',
        item: id,
        from: '2090-01-01',
        to: '2090-01-01',
        centsPerDay: CENTS,
      })
      await call('invoice', { id })
    }
    async function keepSelling(): Promise<void> {
      while (sold.length < goal) await sell()
    }
    // A backup has no sessions.
    async function signInAgain(): Promise<void> {
      token = await signIn()
      await client.refreshUser()
    }
    return { client, keepSelling, signInAgain }
  }
  const clerks = await Promise.all(['ada', 'bob'].map(openClerk))
  await clerks[0]!.client.set(`${AT}/customers/kai`, { name: 'Kai' })

  const load = Promise.all(clerks.map(({ keepSelling }) => keepSelling()))
  await expect.poll(() => seen.size, { ...PATIENT, interval: 5 }).toBeGreaterThan(2 * SALES)
  goal = sold.length + 2
  await first.kill('SIGKILL')
  await load
  rmSync(join(cwd, 'rental'), { recursive: true })

  const paths = [
    '--data',
    join(cwd, 'rental/data'),
    '--token-file',
    join(cwd, 'rental/tokens.json'),
  ]
  const restored = await run(['restore', to, '--identity', identity, ...paths], s3.environment())
  expect(restored.code, restored.stderr).toBe(0)
  await start(url.port)
  goal += 2 * SALES
  await Promise.all(clerks.map((clerk) => clerk.signInAgain().then(clerk.keepSelling)))

  await expect.poll(() => seen.size, PATIENT).toBe(sold.length)
  for (const { client } of clerks) {
    await client.sync.caughtUp()
    expect(client.sync.state).toMatchObject({ pending: 0, refused: [] })
  }
  const invoices = await clerks[0]!.client.list(`${AT}/invoices/*`)
  const ledger = invoices.map(({ data }) => data as Invoice).sort((a, b) => a.number - b.number)
  expect(ledger).toMatchObject(sold.map((_, at) => ({ number: at + 1, cents: CENTS })))
  for (const { index, data } of invoices)
    expect([...seen.get(index)!], index).toEqual([(data as Invoice).number])
})
