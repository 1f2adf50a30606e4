// The shape of the data. The page and the node share it.
import { defineModel, type ModelPaths } from 'skerry/client'
import * as z from 'zod'

export const DAY_MS = 86_400_000

export const money = (cents: number) => (cents / 100).toFixed(2)

/** An id becomes part of a path, so it must not contain a slash. */
const Id = z.string().regex(/^[\w-]{1,40}$/, 'choose one')

const Name = z.string().regex(/\S/, 'enter a name').max(100, 'enter at most 100 characters')
/** A date field takes "27" for the year 0027. */
const Day = z.iso.date('choose a day').regex(/^20/, 'enter a year from 2000 to 2099')
const Price = z.int('enter whole cents').positive('enter a price').max(1e8, 'enter a lower price')

const Customer = z.object({ name: Name })
const Item = z.object({ name: Name, centsPerDay: Price })

/** A refusal may come hours later, so each call has a label that tells the clerk what it was about. */
export const Call = z.object({ id: Id, label: z.string().max(300) })

/** A booking has the price that the clerk saw, so that no customer is charged another. */
export const Request = z
  .object({ ...Call.shape, customer: Id, item: Id, from: Day, to: Day, centsPerDay: Price })
  .refine(({ from, to }) => from <= to, { path: ['to'], error: 'must not be before the first day' })

/** A correction has the values that the clerk saw, so that it overwrites no colleague's unseen one. */
export const CustomerChange = z.object({ ...Call.shape, ...Customer.shape, before: Customer })
export const ItemChange = z.object({ ...Call.shape, ...Item.shape, before: Item })

type Booking = Omit<z.infer<typeof Request>, 'id' | 'label' | 'centsPerDay'> & {
  cents: number
  isInvoiced: boolean
}

type Invoice = { number: number; customer: string; cents: number }

export const model = defineModel({
  'companies/{company}/customers/*': { schema: Customer, keep: true },
  'companies/{company}/items/*': { schema: Item, keep: true },
  'companies/{company}/bookings/*': {
    type: {} as Booking,
    index: ['item', 'customer'],
    keep: true,
  },
  // An invoice and a reminder have the id of their booking.
  'companies/{company}/invoices/*': { type: {} as Invoice, index: ['number'], keep: true },
  'companies/{company}/reminders/*': { type: {} as { dueAt: number } },
  'companies/{company}/calls/*/*': { ttlMs: 90 * DAY_MS },
  'jobs/invoices': {},
})

export type Paths = ModelPaths<typeof model>
