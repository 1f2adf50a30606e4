import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { createServer } from 'skerry'
import { connect } from 'skerry/client'
import { LinkProxy } from 'skerry/testing'
import { type Paths, retrySales, sell } from './page/sales.ts'

test('a sale made offline outlives a restart, and counts once', { timeout: 60_000 }, async (t) => {
  const shop = await createServer({ memory: true, port: 0 })
  await shop.listen()
  await shop.state.set('stock/tea', { left: 10 })
  const line = await LinkProxy.open(shop.url)
  const directory = mkdtempSync(join(tmpdir(), 'till-'))
  const open = () => connect<Paths>(line.url, { offline: true, directory })
  line.cut()
  let till = open()
  t.after(async () => {
    await till.close()
    await shop.close()
    line.close()
    rmSync(directory, { recursive: true })
  })

  await sell(till, 'Ada', [{ article: 'tea', name: 'Tea', cents: 280, count: 2 }])
  assert.equal(await till.close(), 1, 'one sale waits')
  till = open()
  line.heal()

  for await (const sales of shop.state.watch('sales/*')) if (sales.length > 0) break
  assert.equal((await shop.state.list('sales/*')).length, 1)
  assert.deepEqual((await shop.state.get('stock/tea'))?.data, { left: 8 })
})

test('a refused sale is booked at the next connection', { timeout: 60_000 }, async (t) => {
  let isClosed = true
  const write = () => {
    if (isClosed) throw new Error('the day is closed')
  }
  const shop = await createServer({ memory: true, port: 0, filters: { 'sales/*': { write } } })
  await shop.listen()
  await shop.state.set('stock/tea', { left: 10 })
  const line = await LinkProxy.open(shop.url)
  const directory = mkdtempSync(join(tmpdir(), 'till-'))
  const till = connect<Paths>(line.url, { offline: true, directory })
  retrySales(till)
  t.after(async () => {
    await till.close()
    await shop.close()
    line.close()
    rmSync(directory, { recursive: true })
  })

  await till.sync.caughtUp()
  await sell(till, 'Ada', [{ article: 'tea', name: 'Tea', cents: 280, count: 2 }])
  assert.equal(till.sync.state.refused[0].held, true)
  isClosed = false
  line.cut()
  line.heal()

  for await (const sales of shop.state.watch('sales/*')) if (sales.length > 0) break
  assert.deepEqual((await shop.state.get('stock/tea'))?.data, { left: 8 })
})

test("a refused sale is not booked with the next user's rights", { timeout: 60_000 }, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'till-'))
  const tokenFile = join(directory, 'tokens.json')
  const roles = { trainee: [{ verbs: ['read'] }], manager: [{ verbs: ['read', 'write'] }] }
  const tokens = Object.keys(roles).map((name) => ({ name, token: name.repeat(5), roles: [name] }))
  writeFileSync(tokenFile, JSON.stringify({ roles, tokens }), { mode: 0o600 })
  const shop = await createServer({ memory: true, port: 0, tokenFile })
  await shop.listen()
  const open = (token: string) =>
    connect<Paths>(shop.url, { offline: true, device: true, token, directory })
  let till = open(tokens[0].token)
  t.after(async () => {
    await till.close()
    await shop.close()
    rmSync(directory, { recursive: true })
  })

  await till.sync.caughtUp()
  await sell(till, 'Ada', [])
  await till.close()
  till = open(tokens[1].token)
  retrySales(till)
  // The second wait is for any retry that follows the first.
  await till.sync.caughtUp()
  await till.get('stock/tea')
  await till.sync.caughtUp()

  assert.deepEqual(await shop.state.list('sales/*'), [])
  assert.equal(till.sync.state.refused[0].held, true)
})
