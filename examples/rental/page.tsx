import { eq, isUndefined, sum, useLiveQuery } from '@tanstack/react-db'
import { useState, useSyncExternalStore } from 'react'
import { createRoot } from 'react-dom/client'
import { useCount, useSync } from 'skerry/react'
import {
  book,
  cancel,
  changeCustomer,
  changeItem,
  invoice,
  removeCustomer,
  removeItem,
} from './actions.ts'
import { client, collectionsOf, signOut } from './client.ts'
import { Edit, Form } from './form.tsx'

const NAME = { name: 'name', label: 'Name' } as const
const PRICE = { name: 'centsPerDay', label: 'Cents a day', type: 'number' } as const

const readItem = ({ name, centsPerDay }: { name: string; centsPerDay: string }) => ({
  name,
  centsPerDay: Number(centsPerDay),
})

const money = (cents: number) => (cents / 100).toFixed(2)

type Named = { name: string } | undefined

const labelOf = (days: { from: string; to: string }, item: Named, customer: Named) =>
  `${item?.name ?? '(no item)'} for ${customer?.name ?? '(no customer)'}, ${days.from} to ${days.to}`

function App() {
  const { principal, roles, online, pending, unsent, refused, stranded, lastError } =
    useSync(client)
  const companies = roles?.flatMap((role) => /^clerk:(.+)/.exec(role)?.[1] ?? [])
  if (!localStorage.token || lastError?.status === 401)
    return (
      <Form
        button="Sign in"
        fields={[NAME, { name: 'password', label: 'Password', type: 'password' }]}
        send={(values) => client.signIn(values)}
      />
    )
  return (
    <>
      <header>
        {principal}: {online ? 'online' : 'offline'}, {pending} unsent
        {stranded.map((left) => `, and ${left.unsent} until ${left.user} signs in here`)}
        <Form button="Sign out" send={signOut} />
      </header>
      {refused.map(({ write, error }) => {
        const { label, name } = write.data as { label?: string; name?: string }
        // The client retries such a call by itself, so the clerk must not repeat it.
        const isWaiting = error.code === 'SKERRY_ACTION_FAILED'
        return (
          <div role="alert" key={write.path}>
            {isWaiting
              ? `Waiting: ${label}: this will be sent again`
              : `Refused: ${label ?? name}: ${error.message}`}
            <Form
              button="Discard"
              question={`Discard "${label ?? name}"?`}
              send={() => client.sync.dismiss(write.path)}
            />
          </div>
        )
      })}
      {companies?.map((company) => (
        <Company key={company} company={company} />
      ))}
      {/* This list comes last, so that no button moves under a finger when it changes. */}
      <ul aria-label="Waiting calls">
        {unsent
          .filter(({ write }) => write.path.includes('/calls/'))
          .map(({ write }) => (
            <li key={write.path} className="pending">
              <span>Waiting: {(write.data as { label: string }).label}</span>
            </li>
          ))}
      </ul>
    </>
  )
}

function Company({ company }: { company: string }) {
  const at = `companies/${company}` as const
  const [all] = useState(() => collectionsOf(company))
  const { complete, failure } = useSyncExternalStore(all.lists.subscribe, all.lists.snapshot)
  const { value: invoiced } = useCount(client, `${at}/invoices/*`, { sum: 'cents' })
  // A left join also shows a booking whose customer or item is missing.
  const { data: bookings } = useLiveQuery({
    query: (query) =>
      query
        .from({ booking: all.bookings })
        .leftJoin({ customer: all.customers }, (row) =>
          eq(row.booking.data.customer, row.customer.index),
        )
        .leftJoin({ item: all.items }, (row) => eq(row.booking.data.item, row.item.index))
        .leftJoin({ bill: all.invoices }, (row) => eq(row.booking.index, row.bill.index))
        .orderBy((row) => row.booking.data.from, 'desc'),
  })
  // The device lists a refused entry too, but nobody could book it.
  const { data: items } = useLiveQuery({
    query: (query) =>
      query
        .from({ item: all.items })
        .where(({ item }) => isUndefined(item.refused))
        .select(({ item }) => ({
          id: item.index,
          name: item.data.name,
          centsPerDay: item.data.centsPerDay,
        }))
        .orderBy(({ item }) => item.data.name),
  })
  const { data: customers } = useLiveQuery({
    query: (query) =>
      query
        .from({ customer: all.customers })
        .where(({ customer }) => isUndefined(customer.refused))
        .leftJoin({ bill: all.invoices }, (row) => eq(row.customer.index, row.bill.data.customer))
        .groupBy(({ customer }) => [customer.index, customer.data.name])
        .select(({ customer, bill }) => ({
          id: customer.index,
          name: customer.data.name,
          cents: sum(bill.data.cents),
        }))
        .orderBy(({ customer }) => customer.data.name),
  })
  return (
    <section aria-label={company}>
      <h1>{company}</h1>
      {!complete && <p role="status">{failure?.message ?? 'Some entries have not arrived yet.'}</p>}
      <p>Invoiced in all: {invoiced ? money(invoiced.sum) : '…'}</p>
      <h2>Bookings</h2>
      <Form
        button="Book"
        fields={[
          { name: 'customer', label: 'Customer', options: customers },
          { name: 'item', label: 'Item', options: items },
          { name: 'from', label: 'First day', type: 'date' },
          { name: 'to', label: 'Last day', type: 'date' },
        ]}
        send={(values) => {
          const item = items.find(({ id }) => id === values.item)
          const customer = customers.find(({ id }) => id === values.customer)
          const label = `Book ${labelOf(values, item, customer)}`
          return client.call(book, { company }, { ...values, id: crypto.randomUUID(), label })
        }}
      />
      <ul aria-label="Bookings">
        {bookings.map(({ booking: { index: id, data, pending }, customer, item, bill }) => {
          const label = labelOf(data, item?.data, customer?.data)
          return (
            <li key={id} className={pending && 'pending'}>
              <span>
                {label}: {money(data.cents)}
                {bill && `, invoice ${bill.pending ? 'to come' : bill.data.number}`}
              </span>
              {!bill && (
                <Form
                  button="Invoice"
                  question={`Invoice ${label}?`}
                  send={() => client.call(invoice, { company }, { id, label: `Invoice ${label}` })}
                />
              )}
              {!bill && (
                <Form
                  button="Cancel"
                  question={`Cancel the booking of ${label}?`}
                  send={() => client.call(cancel, { company }, { id, label: `Cancel ${label}` })}
                />
              )}
            </li>
          )
        })}
      </ul>
      <h2>Customers</h2>
      <ul aria-label="Customers">
        {customers.map(({ id, name, cents }) => (
          <li key={id}>
            <span>
              {name}: {money(cents)} invoiced
            </span>
            <Edit
              fields={[NAME]}
              data={{ name }}
              send={(values, before) => {
                const label = `Rename ${before.name} to ${values.name}`
                return client.call(changeCustomer, { company }, { ...values, id, before, label })
              }}
            />
            <Form
              button="Remove"
              question={`Remove ${name}?`}
              send={() => client.call(removeCustomer, { company }, { id, label: `Remove ${name}` })}
            />
          </li>
        ))}
      </ul>
      <Form
        button="Add customer"
        fields={[NAME]}
        send={(values) => client.push(`${at}/customers/*`, values)}
      />
      <h2>Items</h2>
      <ul aria-label="Items">
        {items.map(({ id, name, centsPerDay }) => (
          <li key={id}>
            <span>
              {name}: {money(centsPerDay)} a day
            </span>
            <Edit
              fields={[NAME, PRICE]}
              data={{ name, centsPerDay }}
              send={(values, before) => {
                const item = readItem(values)
                const label = `Change ${before.name} to ${item.name}, ${money(item.centsPerDay)} a day`
                return client.call(changeItem, { company }, { ...item, id, before, label })
              }}
            />
            <Form
              button="Remove"
              question={`Remove ${name}?`}
              send={() => client.call(removeItem, { company }, { id, label: `Remove ${name}` })}
            />
          </li>
        ))}
      </ul>
      <Form
        button="Add item"
        fields={[NAME, PRICE]}
        send={(values) => client.push(`${at}/items/*`, readItem(values))}
      />
    </section>
  )
}

createRoot(document.getElementById('root')!).render(<App />)
