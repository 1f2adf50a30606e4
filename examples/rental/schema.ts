// The shape of the data. The page and the node share it.
import { z } from 'zod'

/** An id becomes part of a path, so it must not contain a slash. */
const Id = z.string().regex(/^[\w-]{1,40}$/, 'choose one')

const Name = z.string().regex(/\S/, 'enter a name').max(100)
const Day = z.iso.date('choose a day')

export const Customer = z.object({ name: Name })
export const Item = z.object({ name: Name, centsPerDay: z.int().positive('enter a price') })

/** A refusal may come hours later, so each call has a label that tells the clerk what it was about. */
export const Call = z.object({ id: Id, label: z.string().max(300) })
export const Request = z
  .object({ ...Call.shape, customer: Id, item: Id, from: Day, to: Day })
  .refine(({ from, to }) => from <= to, { path: ['to'], error: 'must not be before the first day' })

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
  /** The calls of each action. */
  'companies/*/calls/*/*': unknown
}
