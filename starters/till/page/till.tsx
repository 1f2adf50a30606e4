import { useState } from 'react'
import type { FileReference } from 'skerry/client'
import { useFile, useSync, useWatch } from 'skerry/react'
import { Notices } from './notices.tsx'
import { type Line, sell, type Shop, totalOf } from './sales.ts'

const euros = new Intl.NumberFormat('en', { style: 'currency', currency: 'EUR' })
const money = (cents: number) => euros.format(cents / 100)

export type Cart = Record<string, Line>

export interface TillProps {
  shop: Shop
  cashier: string
  cart: Cart
  setCart(cart: Cart): void
  signOut(): void
}

export function Till({ shop, cashier, cart, setCart, signOut }: TillProps) {
  const { online, pending } = useSync(shop)
  const lines = Object.values(cart)
  const pick = (line: Omit<Line, 'count'>) => {
    setCart({ ...cart, [line.article]: { ...line, count: (cart[line.article]?.count ?? 0) + 1 } })
  }
  const pay = () => {
    setCart({})
    sell(shop, cashier, lines).catch((error: Error) => {
      setCart(cart)
      alert(`The sale was not booked: ${error.message}`)
    })
  }
  return (
    <>
      <header>
        <h1>Till</h1>
        <p role="status">
          {online ? 'Online' : 'Offline'}
          {pending > 0 && `, ${pending} to send`}
        </p>
        <button onClick={signOut}>Sign out {cashier}</button>
      </header>
      <Notices shop={shop} isIdle={lines.length === 0} />
      <main>
        <Articles shop={shop} pick={pick} />
        <section>
          <h2>Cart</h2>
          <ul>
            {lines.map(({ article, name, count, cents }) => (
              <li key={article}>
                {count} × {name} <span>{money(count * cents)}</span>
              </li>
            ))}
          </ul>
          <button className="primary" disabled={lines.length === 0} onClick={pay}>
            Pay {money(totalOf(lines))}
          </button>{' '}
          <button onClick={() => setCart({})}>Clear</button>
          <h2>Last sales</h2>
          <Sales shop={shop} />
        </section>
      </main>
    </>
  )
}

type Shelf = { shop: Shop; pick(line: Omit<Line, 'count'>): void }

/** Searches the articles that the device keeps, so it needs no connection. */
function Articles({ shop, pick }: Shelf) {
  const [text, setText] = useState('')
  const search = { text, fields: ['name'], typos: true } as const
  const query = /^\d{8,}$/.test(text) ? { where: { barcode: text } } : { search }
  const { value: articles = [] } = useWatch(shop, 'articles/*', {
    ...(text ? query : { orderBy: 'name' }),
    limit: 24,
  })
  return (
    <section className="articles">
      <label>
        Name or barcode{' '}
        <input
          type="search"
          maxLength={32}
          onChange={({ target }) => setText(target.value.trim())}
        />
      </label>
      {articles.map(({ index, data: { name, cents, picture } }) => (
        <Article key={index} article={index} {...{ shop, pick, name, cents, picture }} />
      ))}
    </section>
  )
}

function Article({
  shop,
  pick,
  picture,
  ...line
}: Shelf & Omit<Line, 'count'> & { picture?: FileReference }) {
  const { url } = useFile(shop, `articles/${line.article}`, picture)
  const { value: stock } = useWatch(shop, `stock/${line.article}`)
  return (
    <button disabled={!stock} onClick={() => pick(line)}>
      {picture && <img src={url} alt="" />}
      <strong>{line.name}</strong> {money(line.cents)}{' '}
      <small>{stock ? `${stock.data.left} left` : 'no stock entry'}</small>
    </button>
  )
}

function Sales({ shop }: { shop: Shop }) {
  // With a limit the page starts as fast after 40,000 sales as after ten.
  const { value: sales = [] } = useWatch(shop, 'sales/*', { limit: 10 })
  return (
    <ul aria-label="Last sales">
      {sales.map(({ path, data, pending }) => (
        <li key={path}>
          {data.cashier} {pending && '(not sent yet)'} <span>{money(data.cents)}</span>
        </li>
      ))}
    </ul>
  )
}
