import { BasicIndex, createCollection } from '@tanstack/react-db'
import { connect, type Watch } from 'skerry/client'
import { collectionOptions, joinState } from 'skerry/tanstack'
import { model } from './schema.ts'

export const client = connect(location.origin, {
  model,
  offline: 'rental',
  token: () => localStorage.getItem('token') ?? '',
  onToken: ({ token }) => localStorage.setItem('token', token),
})

export async function signOut() {
  const { pending, refused } = client.sync.state
  if (pending + refused.length > 0) throw new Error('some changes exist only on this device')
  await client.erase()
  localStorage.removeItem('token')
  location.reload()
}

// A sign-out in another tab has closed this client too.
addEventListener('storage', () => {
  if (!localStorage.token) location.reload()
})

function collectionOf<Row extends { path: string }>(open: () => Watch<readonly Row[]>) {
  return createCollection({
    ...collectionOptions(open),
    autoIndex: 'eager',
    defaultIndexType: BasicIndex,
  })
}

/** Makes the collections that the page joins. */
export function collectionsOf(company: string) {
  const customers = collectionOf(() => client.watch(`companies/${company}/customers/*`))
  const items = collectionOf(() => client.watch(`companies/${company}/items/*`))
  const bookings = collectionOf(() => client.watch(`companies/${company}/bookings/*`))
  const invoices = collectionOf(() => client.watch(`companies/${company}/invoices/*`))
  const lists = joinState(customers, items, bookings, invoices)
  return { customers, items, bookings, invoices, lists }
}
