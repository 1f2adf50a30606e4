import { eq, sum, useLiveQuery } from '@tanstack/react-db'
import { useMemo, useSyncExternalStore } from 'react'
import { createRoot } from 'react-dom/client'
import { runAction } from 'skerry/client'
import { useSync } from 'skerry/react'
import { book, cancel, invoice, removeCustomer } from './actions.ts'
import { client, collectionsOf } from './client.ts'
import { Form } from './form.tsx'

const money = (cents: number) => (cents / 100).toFixed(2)

function App() {
  const { principal, roles, online, pending, refused, lastError } = useSync(client)
  const company = roles?.[0]?.split(':')[1]
  if (!localStorage.token || lastError?.status === 401)
    return (
      <Form
        button="Sign in"
        fields={[
          { name: 'name', label: 'Name' },
          { name: 'password', label: 'Password', type: 'password' },
        ]}
        send={(value) => client.signIn({ name: value('name'), password: value('password') })}
      />
    )
  return (
    <>
      <header>
        {principal} at {company}: {online ? 'online' : 'offline'}, {pending} unsent
        <Form button="Sign out" send={signOut} />
      </header>
      {refused.map(({ write, error }) => (
        <div role="alert" key={write.path}>
          Refused: {error.message}
          <Form button="OK" send={() => client.sync.dismiss(write.path)} />
        </div>
      ))}
      {company && <Company company={company} />}
    </>
  )
}

/** Fails while the device has writes that no node has. */
async function signOut() {
  await client.erase()
  delete localStorage.token
  location.reload()
}

function Company({ company }: { company: string }) {
  const at = `companies/${company}` as const
  const all = useMemo(() => collectionsOf(company), [company])
  const { complete, failure } = useSyncExternalStore(all.lists.subscribe, all.lists.snapshot)
  const { data: items } = useLiveQuery(all.items)
  const { data: bookings } = useLiveQuery({
    query: (query) =>
      query
        .from({ booking: all.bookings })
        .innerJoin({ customer: all.customers }, (row) =>
          eq(row.booking.data.customer, row.customer.index),
        )
        .innerJoin({ item: all.items }, (row) => eq(row.booking.data.item, row.item.index))
        .leftJoin({ bill: all.invoices }, (row) => eq(row.booking.index, row.bill.index))
        .orderBy((row) => row.booking.data.from, 'desc'),
  })
  const { data: customers } = useLiveQuery({
    query: (query) =>
      query
        .from({ customer: all.customers })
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
    <main>
      {!complete && <p role="status">{failure?.message ?? 'Some entries have not arrived yet.'}</p>}
      <h2>Bookings</h2>
      <Form
        button="Book"
        fields={[
          { name: 'customer', label: 'Customer', options: customers },
          {
            name: 'item',
            label: 'Item',
            options: items.map(({ index, data }) => ({ id: index, name: data.name })),
          },
          { name: 'from', label: 'First day', type: 'date' },
          { name: 'to', label: 'Last day', type: 'date' },
        ]}
        send={(value) =>
          runAction(client, `${at}/calls/book/*`, book, {
            id: crypto.randomUUID(),
            customer: value('customer'),
            item: value('item'),
            from: value('from'),
            to: value('to'),
          })
        }
      />
      <ul aria-label="Bookings">
        {bookings.map(({ booking: { index: id, data, pending }, customer, item, bill }) => (
          <li key={id} className={pending && 'pending'}>
            <span>
              {item.data.name} for {customer.data.name}, {data.from} to {data.to}:{' '}
              {money(data.cents)}
              {bill && `, invoice ${bill.pending ? 'to come' : bill.data.number}`}
            </span>
            {!data.isInvoiced && (
              <>
                <Form
                  button="Invoice"
                  send={() => runAction(client, `${at}/calls/invoice/*`, invoice, { id })}
                />
                <Form
                  button="Cancel"
                  send={() => runAction(client, `${at}/calls/cancel/*`, cancel, { id })}
                />
              </>
            )}
          </li>
        ))}
      </ul>
      <h2>Customers</h2>
      <ul aria-label="Customers">
        {customers.map(({ id, name, cents }) => (
          <li key={id}>
            <span>
              {name}: {money(cents)} invoiced
            </span>
            <Form
              button="Remove"
              send={() =>
                runAction(client, `${at}/calls/remove-customer/*`, removeCustomer, { id })
              }
            />
          </li>
        ))}
      </ul>
      <Form
        button="Add customer"
        fields={[{ name: 'name', label: 'Name' }]}
        send={(value) => client.push(`${at}/customers/*`, { name: value('name') })}
      />
      <h2>Items</h2>
      <Form
        button="Add item"
        fields={[
          { name: 'name', label: 'Name' },
          { name: 'centsPerDay', label: 'Cents a day', type: 'number' },
        ]}
        send={(value) =>
          client.push(`${at}/items/*`, {
            name: value('name'),
            centsPerDay: Number(value('centsPerDay')),
          })
        }
      />
    </main>
  )
}

createRoot(document.getElementById('root')!).render(<App />)
