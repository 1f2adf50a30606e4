// Bundles the page, and serves it with the data of all companies from one node.
import { randomBytes } from 'node:crypto'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { createServer, defineFilters, defineTask, hashPassword, typedState } from 'skerry'
import {
  book,
  cancel,
  changeCustomer,
  changeItem,
  invoice,
  invoiceWrites,
  removeCustomer,
  removeItem,
} from './actions.ts'
import { Customer, Item, type Paths } from './schema.ts'

const HOUR_MS = 3_600_000
const CLERKS = { ada: 'north', bob: 'north', cleo: 'south' }

const actions = {
  'companies/*/calls/book/*': book,
  'companies/*/calls/cancel/*': cancel,
  'companies/*/calls/invoice/*': invoice,
  'companies/*/calls/remove-customer/*': removeCustomer,
  'companies/*/calls/change-customer/*': changeCustomer,
  'companies/*/calls/remove-item/*': removeItem,
  'companies/*/calls/change-item/*': changeItem,
}

/** Reminds a customer on the day before a booking. A restore may bring back the reminder of a cancelled one. */
const remind = defineTask<Paths, 'companies/*/reminders/*'>()({
  async effect(read, _data, { path }) {
    const [, company, , id] = path.split('/')
    const booking = await read.get(`companies/${company}/bookings/${id}`)
    if (!booking) return
    const customer = await read.get(`companies/${company}/customers/${booking.data.customer}`)
    // A real app sends a mail here, and gives its provider the task's `key`.
    console.log(`Dear ${customer?.data.name}, your booking begins on ${booking.data.from}.`)
  },
})

// Clerks change bookings and invoices only by calling actions.
const clerk = [
  { verbs: ['read'], paths: ['companies/{team}/**'] },
  {
    verbs: ['write'],
    paths: ['customers/*', 'items/*', 'calls/*/*'].map((glob) => `companies/{team}/${glob}`),
  },
]

const app = 'rental/app'
await build({
  entryPoints: ['index.html', 'page.tsx'].map((name) => join(import.meta.dirname, name)),
  loader: { '.html': 'copy' },
  bundle: true,
  minify: true,
  format: 'esm',
  outdir: app,
})

const tokenFile = 'rental/tokens.json'
if (!existsSync(tokenFile)) {
  const people = []
  for (const [name, company] of Object.entries(CLERKS)) {
    const password = randomBytes(9).toString('base64url')
    people.push({ name, roles: [`clerk:${company}`], password: await hashPassword(password) })
    console.log(`${name} works for ${company}, and has the password ${password}`)
  }
  writeFileSync(tokenFile, JSON.stringify({ roles: { clerk }, people }), { mode: 0o600 })
}

const { BACKUP_TO: to, BACKUP_ENCRYPT_TO: encryptTo } = process.env

const node = await createServer({
  app,
  tokenFile,
  data: 'rental/data',
  backup: to ? { to, encryptTo } : undefined,
  port: Number(process.env.PORT ?? 8800),
  index: { 'companies/*/bookings/*': ['item', 'customer'], 'companies/*/invoices/*': ['number'] },
  actions,
  tasks: {
    'companies/*/reminders/*': remind,
    'jobs/invoices': { cron: '0 2 * * *', timeZone: 'UTC', effect: invoiceEndedBookings },
  },
  filters: defineFilters<Paths>()({
    'companies/*/customers/*': { schema: Customer },
    'companies/*/items/*': { schema: Item },
    'companies/*/calls/*/*': { ttlMs: 90 * 24 * HOUR_MS },
  }),
})
const state = typedState<Paths>(node.state)

/** The nightly job. It checks each booking again in a transaction, since a clerk may have been faster. */
async function invoiceEndedBookings(): Promise<void> {
  const today = new Date().toISOString().slice(0, 10)
  const where = { to: { lt: today }, isInvoiced: false }
  for (const { path, index } of await state.list('companies/*/bookings/*', { where })) {
    const company = path.split('/')[1]!
    await state.transaction(async (read) => (await invoiceWrites(read, company, index)) ?? [])
  }
}

await node.listen()
process.once('SIGINT', () => void node.close())
console.log(`Open ${node.url}`)
