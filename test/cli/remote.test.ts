import { writeFileSync } from 'node:fs'
import { createServer, request as passOn, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { gzipSync } from 'node:zlib'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Remote } from '../../src/cli/remote.ts'
import { NODE_HEADER } from '../../src/core/headers.ts'
import { runningNode } from '../server/running.ts'
import { run as runProcess, scratchDir } from './command.ts'
import { run } from './in-process.ts'

/** A server as commands may meet one, by its address. */
async function served(listener: RequestListener): Promise<string> {
  const named: RequestListener = (request, response) => {
    listener(request, response.setHeader(NODE_HEADER, 'a'))
  }
  const server = createServer(named).listen(0, '127.0.0.1')
  onTestFinished(() => {
    server.close()
    server.closeAllConnections()
  })
  await new Promise((resolve) => server.once('listening', resolve))
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Answers with what it was asked. */
const echo: RequestListener = (request, response) => {
  let body = ''
  request.on('data', (piece) => (body += String(piece)))
  request.on('end', () => {
    const { method, url, headers } = request
    response.end([method, url, headers.authorization ?? '-', body].join(' '))
  })
}

test('a redirect is followed, and the token stays with the node that was named', async () => {
  const other = await served(echo)
  const url = await served((request, response) => {
    if (request.url === '/here') return echo(request, response)
    const location = request.url === '/near' ? '/here' : `${other}/there`
    response.writeHead(307, { location }).end()
  })
  const remote = new Remote({ url, token: 't' })
  expect(await (await remote.ask('GET', '/near')).text()).toBe('GET /here Bearer t ')
  expect(await (await remote.ask('POST', '/far', { body: '1' })).text()).toBe('POST /there - 1')
})

test('a write that would arrive as a read is refused, and a redirect in a circle ends', async () => {
  const url = await served((request, response) => {
    response.writeHead(301, { location: request.url }).end('moved')
  })
  for (const method of ['POST', 'GET']) {
    await expect(new Remote({ url }).ask(method, '/a')).rejects.toThrow('it redirects to /a')
  }
})

test('a compressed response is read, and a truncated one is reported', async () => {
  const packed = gzipSync('x'.repeat(100_000))
  const url = await served((request, response) => {
    response.writeHead(200, { 'content-encoding': 'gzip', 'content-length': packed.length })
    if (request.url === '/whole') response.end(packed)
    else response.write(packed.subarray(0, 50), () => response.destroy())
  })
  const remote = new Remote({ url })
  expect(await (await remote.ask('GET', '/whole')).text()).toHaveLength(100_000)
  const half = await remote.ask('GET', '/half')
  await expect(half.text()).rejects.toMatchObject({ code: 'SKERRY_NODE_UNREACHABLE' })
})

test('a command that fails before it has read the answer ends', async () => {
  const url = await served((_request, response) => response.write('x'.repeat(100_000)))
  const directory = scratchDir()
  writeFileSync(`${directory}/letter`, 'dear')
  const { code, stderr } = await runProcess(['backup', directory, '--url', url])
  expect({ code, stderr }).toEqual({
    code: 1,
    stderr: expect.stringMatching(/^SKERRY_DIR_NOT_EMPTY: /) as string,
  })
})

test('a token is shown without the line end of its file, and never repeated', async () => {
  const url = await served(echo)
  for (const token of ['t\r', 't\r\n', ' t ']) {
    expect(await (await new Remote({ url, token }).ask('GET', '/a')).text()).toBe(
      'GET /a Bearer t ',
    )
  }
  for (const token of ['', '\r\n']) {
    expect(await (await new Remote({ url, token }).ask('GET', '/a')).text()).toBe('GET /a - ')
  }
  for (const token of ['my secret', 'se\0cret', 'secr\u00e9t']) {
    const ending = await run(['get', 'a', '--url', url, '--token', token.replace('\0', '\t')])
    expect(ending).toMatchObject({ code: 2, stdout: '' })
    expect(ending.stderr).toMatch(
      /^SKERRY_OPTION_INVALID: option '--token' can't be …: it contains a/,
    )
  }
})

test('a command that needs a token says by which flag it takes one', async () => {
  const tokenFile = join(scratchDir(), 'tokens.json')
  const operator = { name: 'operator', token: 'a-token-of-an-operator', rights: [] }
  writeFileSync(tokenFile, JSON.stringify({ tokens: [operator] }))
  const { url } = await runningNode({ tokenFile })
  for (const command of ['get', 'watch']) {
    expect(await run([command, 'a', '--url', url])).toMatchObject({
      ...{
        code: 1,
        stderr: expect.stringMatching(
          /; pass a valid token by SKERRY_TOKEN or --token\n$/,
        ) as string,
      },
    })
  }
})

test('a proxy that passes no WebSockets on is reported, by a watch and by a node', async () => {
  const office = await runningNode()
  const url = await served((request, response) => {
    const headers = { ...request.headers, connection: 'close' }
    delete headers.upgrade
    const passed = passOn(
      `${office.url}${request.url}`,
      { method: request.method, headers },
      (answer) => {
        answer.pipe(response.writeHead(answer.statusCode!, answer.headers))
      },
    )
    request.pipe(passed.on('error', () => response.destroy()))
  })
  const said = expect.stringContaining('a proxy on the way passes no WebSockets on') as string
  expect(await run(['watch', 'a', `--url=${url}`])).toMatchObject({ code: 1, stderr: said })
  const shop = await runningNode({ leader: url })
  await expect.poll(() => shop.status().sync.waiting).toMatchObject([{ lastError: said }])
})
