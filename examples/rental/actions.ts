// The rules of the business. A device runs them to show their result at once, and the node decides.
import { type ActionCall, type ActionWrite, defineAction, type TypedReads } from 'skerry/client'
import type * as z from 'zod'
import { getReminderTime } from './calendar.ts'
import {
  Call,
  CustomerChange,
  DAY_MS,
  ItemChange,
  model,
  money,
  type Paths,
  Request,
} from './schema.ts'

export const book = defineAction(model, 'companies/{company}/calls/book/*', {
  schema: Request,
  // A device shows no reminder, so it leaves that to the node.
  guess: async (read, request, call) => [await bookingWrite(read, request, call)],
  async run(read, request, call) {
    const { company } = call.params
    // If this time has passed, as for a booking that begins tomorrow, the reminder is due at once.
    const dueAt = getReminderTime(company, request.from)
    return [
      await bookingWrite(read, request, call),
      { op: 'set', path: `companies/${company}/reminders/${request.id}`, data: { dueAt } },
    ]
  },
})

/** Makes a booking at the price that the clerk saw, or refuses it. */
async function bookingWrite(
  read: TypedReads<Paths>,
  { id, customer, item, from, to, centsPerDay }: z.infer<typeof Request>,
  call: ActionCall & { params: { company: string } },
): Promise<ActionWrite<Paths>> {
  const at = `companies/${call.params.company}` as const
  if (await read.get(`${at}/bookings/${id}`)) call.refuse('this id is taken')
  if (!(await read.get(`${at}/customers/${customer}`))) call.refuse('there is no such customer')
  const { data } = (await read.get(`${at}/items/${item}`)) ?? call.refuse('there is no such item')
  const where = { item, from: { lte: to }, to: { gte: from } }
  const [clash] = await read.list(`${at}/bookings/*`, { where, limit: 1 })
  if (clash) call.refuse(`${data.name} is booked from ${clash.data.from} to ${clash.data.to}`)
  if (data.centsPerDay !== centsPerDay)
    call.refuse(`the price is now ${money(data.centsPerDay)} a day, not ${money(centsPerDay)}`)
  const cents = centsPerDay * ((Date.parse(to) - Date.parse(from)) / DAY_MS + 1)
  const booking = { customer, item, from, to, cents, isInvoiced: false }
  return { op: 'set', path: `${at}/bookings/${id}`, data: booking }
}

export const cancel = defineAction(model, 'companies/{company}/calls/cancel/*', {
  schema: Call,
  async run(read, { id }, call) {
    const at = `companies/${call.params.company}` as const
    const booking = await read.get(`${at}/bookings/${id}`)
    if (booking?.data.isInvoiced) call.refuse('the booking has an invoice')
    if (!booking) return []
    return [
      { op: 'delete', path: booking.path },
      { op: 'delete', path: `${at}/reminders/${id}` },
    ]
  },
})

export const invoice = defineAction(model, 'companies/{company}/calls/invoice/*', {
  schema: Call,
  run: async (read, { id }, call) =>
    (await invoiceWrites(read, call.params.company, id)) ??
    call.refuse('the booking was cancelled, or has an invoice'),
})

export const removeCustomer = defineAction(model, 'companies/{company}/calls/remove-customer/*', {
  schema: Call,
  async run(read, { id }, call) {
    const at = `companies/${call.params.company}` as const
    const { count } = await read.count(`${at}/bookings/*`, { where: { customer: id } })
    if (count > 0) call.refuse('the customer has bookings')
    return [{ op: 'delete', path: `${at}/customers/${id}` }]
  },
})

export const changeCustomer = defineAction(model, 'companies/{company}/calls/change-customer/*', {
  schema: CustomerChange,
  async run(read, { id, name, before }, call) {
    const { path, data } =
      (await read.get(`companies/${call.params.company}/customers/${id}`)) ??
      call.refuse('there is no such customer')
    if (data.name !== before.name) call.refuse('a colleague has changed the customer')
    return [{ op: 'patch', path, data: { name } }]
  },
})

export const removeItem = defineAction(model, 'companies/{company}/calls/remove-item/*', {
  schema: Call,
  async run(read, { id }, call) {
    const at = `companies/${call.params.company}` as const
    const { count } = await read.count(`${at}/bookings/*`, { where: { item: id } })
    if (count > 0) call.refuse('the item has bookings')
    return [{ op: 'delete', path: `${at}/items/${id}` }]
  },
})

/** Bookings keep the price at which they were made. */
export const changeItem = defineAction(model, 'companies/{company}/calls/change-item/*', {
  schema: ItemChange,
  async run(read, { id, name, centsPerDay, before }, call) {
    const { path, data } =
      (await read.get(`companies/${call.params.company}/items/${id}`)) ??
      call.refuse('there is no such item')
    if (data.name !== before.name || data.centsPerDay !== before.centsPerDay)
      call.refuse('a colleague has changed the item')
    return [{ op: 'patch', path, data: { name, centsPerDay } }]
  },
})

/** Gives a booking the company's next invoice number. Undefined if it is gone, or has one. */
export async function invoiceWrites(
  read: TypedReads<Paths>,
  company: string,
  id: string,
): Promise<ActionWrite<Paths>[] | undefined> {
  const booking = await read.get(`companies/${company}/bookings/${id}`)
  if (!booking || booking.data.isInvoiced) return undefined
  const newest = { orderBy: 'number', order: 'desc', limit: 1 } as const
  const [last] = await read.list(`companies/${company}/invoices/*`, newest)
  const { customer, cents } = booking.data
  const number = (last?.data.number ?? 0) + 1
  return [
    { op: 'set', path: `companies/${company}/invoices/${id}`, data: { number, customer, cents } },
    { op: 'patch', path: booking.path, data: { isInvoiced: true } },
  ]
}
