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
import { money } from './schema.ts'

const NAME = { name: 'name', label: 'Name' } as const
const PRICE = { name: 'centsPerDay', label: 'Cents a day', type: 'number' } as const

const readItem = ({ name, centsPerDay }: { name: string; centsPerDay: string }) => ({
  name,
  centsPerDay: Number(centsPerDay),
})

type Named = { id: string; name: string }

/** Numbers the entries that have the same name. Pushed ids sort by age, so the oldest is first. */
function distinguish(list: readonly Named[], id: string, name: string): string {
  const ids = list.filter((each) => each.name === name).map((each) => each.id)
  return ids.length > 1 ? `${name} (${ids.sort().indexOf(id) + 1})` : name
}

const labelOf = (
  days: { from: string; to: string },
  item = '(no item)',
  customer = '(no customer)',
) => `${item} for ${customer}, ${days.from} to ${days.to}`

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
  const { data: itemRows } = useLiveQuery({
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
  const { data: customerRows } = useLiveQuery({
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
  const items = itemRows.map((row) => ({ ...row, title: distinguish(itemRows, row.id, row.name) }))
  const customers = customerRows.map((row) => ({
    ...row,
    title: distinguish(customerRows, row.id, row.name),
  }))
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
          {
            name: 'item',
            label: 'Item',
            options: items.map(({ id, title, centsPerDay }) => ({
              id,
              title: `${title}, ${money(centsPerDay)} a day`,
            })),
          },
          { name: 'from', label: 'First day', type: 'date' },
          { name: 'to', label: 'Last day', type: 'date' },
        ]}
        send={(values) => {
          const item = items.find(({ id }) => id === values.item)
          const customer = customers.find(({ id }) => id === values.customer)
          const label = `Book ${labelOf(values, item?.title, customer?.title)}`
          const centsPerDay = item?.centsPerDay ?? 0
          return client.call(
            book,
            { company },
            { ...values, centsPerDay, id: crypto.randomUUID(), label },
          )
        }}
      />
      <ul aria-label="Bookings">
        {bookings.map(({ booking: { index: id, data, pending }, customer, item, bill }) => {
          const label = labelOf(
            data,
            item && distinguish(items, item.index, item.data.name),
            customer && distinguish(customers, customer.index, customer.data.name),
          )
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
        {customers.map(({ id, name, title, cents }) => (
          <li key={id}>
            <span>
              {title}: {money(cents)} invoiced
            </span>
            <Edit
              fields={[NAME]}
              data={{ name }}
              send={(values, before) => {
                const label = `Rename ${title} to ${values.name}`
                return client.call(changeCustomer, { company }, { ...values, id, before, label })
              }}
            />
            <Form
              button="Remove"
              question={`Remove ${title}?`}
              send={() =>
                client.call(removeCustomer, { company }, { id, label: `Remove ${title}` })
              }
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
        {items.map(({ id, name, title, centsPerDay }) => (
          <li key={id}>
            <span>
              {title}: {money(centsPerDay)} a day
            </span>
            <Edit
              fields={[NAME, PRICE]}
              data={{ name, centsPerDay }}
              send={(values, before) => {
                const item = readItem(values)
                const label = `Change ${title} to ${item.name}, ${money(item.centsPerDay)} a day`
                return client.call(changeItem, { company }, { ...item, id, before, label })
              }}
            />
            <Form
              button="Remove"
              question={`Remove ${title}?`}
              send={() => client.call(removeItem, { company }, { id, label: `Remove ${title}` })}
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
