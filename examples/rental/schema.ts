// The shape of the data. The page and the node share it.
import { z } from 'zod'

/** An id becomes part of a path, so it must not contain a slash. */
const Id = z.string().regex(/^[\w-]{1,40}$/, 'choose one')

const Name = z.string().regex(/\S/, 'enter a name').max(100)
/** A date field takes "27" for the year 0027. */
const Day = z.iso.date('choose a day').regex(/^20/, 'enter a year from 2000 to 2099')

export const Customer = z.object({ name: Name })
export const Item = z.object({
  name: Name,
  centsPerDay: z.int('enter whole cents').positive('enter a price'),
})

/** A refusal may come hours later, so each call has a label that tells the clerk what it was about. */
export const Call = z.object({ id: Id, label: z.string().max(300) })
export const Request = z
  .object({ ...Call.shape, customer: Id, item: Id, from: Day, to: Day })
  .refine(({ from, to }) => from <= to, { path: ['to'], error: 'must not be before the first day' })

/** A correction has the values that the clerk saw, so that it overwrites no colleague's unseen one. */
export const CustomerChange = z.object({ ...Call.shape, ...Customer.shape, before: Customer })
export const ItemChange = z.object({ ...Call.shape, ...Item.shape, before: Item })

type Booking = Omit<z.infer<typeof Request>, 'id' | 'label'> & {
  cents: number
  isInvoiced: boolean
}

export type Paths = {
  'companies/*/customers/*': z.infer<typeof Customer>
  'companies/*/items/*': z.infer<typeof Item>
  'companies/*/bookings/*': Booking
  /** An invoice has the id of its booking. */
  'companies/*/invoices/*': { number: number; customer: string; cents: number }
  /** A scheduled task, with the id of its booking. */
  'companies/*/reminders/*': { dueAt: number }
  /** The calls of each action. */
  'companies/*/calls/*/*': unknown
}
