import { Webhook } from 'standardwebhooks'
import { expect, test } from 'vitest'
import { nodeOptions } from '../../src/cli/serve/service.ts'
import { resolveOptions } from '../../src/assembly/options.ts'
import { createServer } from '../../src/index.ts'
import { runAnswering } from '../cli/answering.ts'
import { accept, receiver } from '../features/webhooks/receiver.ts'
import { runningNode } from '../server/running.ts'
import { skerry } from './consumer-pair.ts'

const PATIENT = { timeout: 20_000 }

test('a lone node posts signed events without a worker, and the commands manage its consumer', async () => {
  const books = await receiver()
  const { url, secretFile } = books.hook
  const logged: unknown[] = []
  const log = (...parts: unknown[]) => void logged.push(parts)
  const logger = { debug: log, info: log, warn: log, error: log }
  books.respond = (response) => response.writeHead(422).end(response.req.url)
  const node = await runningNode({ id: 'a', logger, consumers: { billing: { url, secretFile } } })
  const events = async (line: string) => skerry(node, `events ${line}`)
  const key = (await events('put {"serial":9007199254740993}')).stdout.trim()
  const listed = async () => (await events('dead-letters billing')).stdout
  await expect.poll(listed, PATIENT).toBe(`${key}  the receiver answers 422\n`)
  expect((await events('consumers')).stdout).toMatch(
    /billing +a +running +- .* 1 open dead letter +.* ago: the receiver answers 422\n/,
  )
  expect((await node.joined()).status().members.map((one) => one.hasWorker)).toEqual([undefined])
  expect(await node.metrics.metrics()).toMatch(/open_dead_letters\{.*consumer="billing".*\} 1/)
  expect(await events('replay billing')).toMatchObject({
    code: 1,
    stdout: `Replayed 0 dead letters.\n${key}  the receiver answers 422\n`,
  })

  books.respond = accept
  expect(await events('replay billing')).toMatchObject({ code: 0 })
  expect((await events(`discard billing ${key}`)).stderr).toContain('no open dead letter')
  expect((await events('reset billing --from start')).stdout).toContain('oldest event, as run 1')
  const accepted = () => books.requests.filter(({ isAccepted }) => isAccepted)
  await expect.poll(accepted, PATIENT).toHaveLength(2)
  for (const { body, headers } of accepted()) new Webhook(books.secret).verify(body, headers)
  const rest = `"events":[{"key":"${key}","event":{"serial":9007199254740993}}]}}`
  expect(accepted().map(({ body }) => body)).toEqual([
    `{"type":"events","data":{"consumer":"billing","run":0,"replay":true,${rest}`,
    `{"type":"events","data":{"consumer":"billing","run":1,${rest}`,
  ])
  expect((await events('reset other --from now')).stderr).toContain("runs no consumer 'other'")
  expect((await events('forget billing')).stderr).toContain("Take it out of the option 'consumers'")
  expect(() => node.events.consume('billing', () => {})).toThrow("the option 'consumers' has one")
  const shown = JSON.stringify([node.status(), logged, await skerry(node, 'status')])
  expect(shown).not.toMatch(/private-key|whsec_|\[skerry/)

  for (const body of [
    { name: 'billing', action: 'discard', from: 'now' },
    { name: 'billing', action: 'discard', key: null },
    { name: 'billing', action: 'pause' },
    { action: 'replay' },
  ]) {
    const headers = { 'content-type': 'application/json' }
    const request = { method: 'POST', headers, body: JSON.stringify(body) }
    expect((await fetch(`${node.url}/_skerry/consumers`, request)).status).toBe(400)
  }
})

test('on a terminal, the commands that skip events or give up dead letters ask first', async () => {
  const books = await receiver()
  const { url, secretFile } = books.hook
  const logger = { debug() {}, info() {}, warn() {}, error() {} }
  const node = await runningNode({ logger, consumers: { billing: { url, secretFile } } })
  const answering = (answer: string, line: string) =>
    runAnswering(answer, ['events', ...line.split(' '), '--url', node.url])
  for (const line of ['reset billing --from now', 'discard billing', 'forget other']) {
    const { stdout, stderr } = await answering('n', line)
    expect([stdout, stderr]).toEqual(['', expect.stringContaining('SKERRY_NOT_CONFIRMED')])
    expect(await answering('y', line)).toMatchObject({ code: 0 })
    expect(await answering('n', `${line} --yes`)).toMatchObject({ code: 0, stderr: '' })
  }
  expect((await answering('y', 'reset billing --from now')).stdout).toContain('as run 3')
})

test('the commands say so if a node keeps no events', async () => {
  const { stderr } = await skerry(await runningNode(), 'events consumers')
  expect(stderr).toContain('keeps no events')
})

test('a consumer is shared by default only with the option `cluster`, also under `skerry serve`', () => {
  const consumers = { billing: { url: 'http://127.0.0.1:1', secretFile: 'secret' } }
  for (const convert of [(given: object) => given, nodeOptions]) {
    const isShared = (more: object) =>
      resolveOptions(convert({ consumers, ...more })).consumers['billing']!.shared
    const given = [{}, { events: {} }, { events: {}, cluster: {} }]
    expect(given.map(isShared)).toEqual([false, false, true])
    expect(() => isShared({ cluster: {} })).toThrow('this member keeps no events')
  }
})

test.each([
  [{ url: 'https://ada:hunter2@books.example/in' }, 'put its credentials'],
  [{ from: 'yesterday' }, 'consumers.billing.from'],
  [{ deadLetterOn: [204] }, 'consumers.billing.deadLetterOn'],
  [{ secretFile: '/no/such/file' }, 'consumers.billing.secretFile'],
])('%o is refused at the start', async (more, says) => {
  const { url, secretFile } = (await receiver()).hook
  const consumers = { billing: { url, secretFile, ...more } }
  const error = await createServer({ memory: true, consumers }).catch(String)
  expect(error).toContain(says)
  expect(error).not.toContain('hunter2')
})
