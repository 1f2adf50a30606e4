// Bundles the page, and serves it with the data of all companies from one node.
import { randomBytes } from 'node:crypto'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { createServer, defineRoles, defineTask, hashPassword, typedState } from 'skerry'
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
import { getDay } from './calendar.ts'
import { model } from './schema.ts'

const CLERKS = { ada: 'north', bob: 'north', cleo: 'south' }

const actions = [book, cancel, invoice, removeCustomer, changeCustomer, removeItem, changeItem]

/** Reminds a customer on the day before a booking. A restore may bring back the reminder of a cancelled one. */
const remind = defineTask(model, 'companies/{company}/reminders/*', {
  async effect(read, _data, { path, now, params: { company } }) {
    const id = path.split('/').at(-1)
    const booking = await read.get(`companies/${company}/bookings/${id}`)
    // After a downtime, the booking may have begun.
    if (!booking || booking.data.from <= getDay(company, now)) return
    const customer = await read.get(`companies/${company}/customers/${booking.data.customer}`)
    // A real app sends a mail here, and gives its provider the task's `key`.
    console.log(`Dear ${customer?.data.name}, your booking begins on ${booking.data.from}.`)
  },
})

const nightly = defineTask(model, 'jobs/invoices', {
  cron: '0 2 * * *',
  timeZone: 'UTC',
  effect: invoiceEndedBookings,
})

// Clerks change bookings and invoices only by calling actions.
const roles = defineRoles(model, {
  clerk: [
    { verbs: ['read'], paths: ['companies/{team}/**'] },
    {
      verbs: ['write'],
      paths: [
        'companies/{team}/customers/*',
        'companies/{team}/items/*',
        'companies/{team}/calls/*/*',
      ],
    },
  ],
})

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
  writeFileSync(tokenFile, JSON.stringify({ roles, people }), { mode: 0o600 })
}

const { BACKUP_TO: to, BACKUP_ENCRYPT_TO: encryptTo } = process.env

const node = await createServer({
  app,
  tokenFile,
  data: 'rental/data',
  backup: to ? { to, encryptTo } : undefined,
  port: Number(process.env.PORT ?? 8800),
  model,
  actions,
  tasks: [remind, nightly],
})
const state = typedState(model, node.state)

/** The nightly job. It checks each booking again in a transaction, since a clerk may have been faster. */
async function invoiceEndedBookings(): Promise<void> {
  const where = { isInvoiced: false }
  for (const { path, index, data } of await state.list('companies/*/bookings/*', { where })) {
    const company = path.split('/')[1]!
    if (data.to >= getDay(company, Date.now())) continue
    await state.transaction(async (read) => (await invoiceWrites(read, company, index)) ?? [])
  }
}

await node.listen()
process.once('SIGINT', () => void node.close())
console.log(`Open ${node.url}`)
