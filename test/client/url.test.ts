import { expect, test } from 'vitest'
import { liveUrl } from '../../src/client/url.ts'

const location = { href: 'https://shop.example/till/index.html?a=1' }

test.each([
  ['/api/skerry', 'wss://shop.example/api/skerry'],
  ['/', 'wss://shop.example'],
  ['.', 'wss://shop.example/till'],
  ['../node/', 'wss://shop.example/node'],
  ['\\api', 'wss://shop.example/api'],
  ['/api?next=http://other.example', 'wss://shop.example/api'],
  ['//node.example', 'wss://node.example'],
  ['node:8800', 'ws://node:8800'],
  ['node:443/state', 'ws://node:443/state'],
  ['[::1]:8800', 'ws://[::1]:8800'],
  ['WSS://Node.example:443/', 'wss://node.example'],
  ['http://node:80', 'ws://node'],
])('in a page, %s names %s', (address, node) => {
  expect(liveUrl(address, { location })).toBe(`${node}/_skerry/live`)
})

test("a relative address follows the page's base", () => {
  const document = { baseURI: 'http://shop.example/app/' } as never
  expect(liveUrl('./node', { location, document })).toBe('ws://shop.example/app/node/_skerry/live')
})

test.each([
  ['/api/skerry', {}],
  ['./api', {}],
  ['/api', { location: { href: 'capacitor://localhost/' } }],
  ['/api', { location: { href: 'about:blank' } }],
  ['', { location }],
  ['ftp://node', { location }],
])("'%s' is refused in %j", (address, globals) => {
  expect(() => liveUrl(address, globals)).toThrow("option 'url'")
})
