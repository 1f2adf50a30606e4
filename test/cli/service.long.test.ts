import { Command } from 'commander'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { addServe } from '../../src/cli/serve.ts'
import { inWords } from '../../src/cli/serve/log-format.ts'
import { resolveSettings } from '../../src/cli/settings.ts'
import { runningNode } from '../server/running.ts'
import { MAIN, scratchDir, SkerryCommand } from './command.ts'
import { TERMINAL } from './terminal.ts'

const SERVE = ['serve', '--memory', '--port=0']

test.each([
  ['SIGTERM', 5000],
  ['SIGINT', 0],
] as const)('in Kubernetes, a node serves on after %s for %d ms', async (signal, drainMs) => {
  const node = new SkerryCommand(SERVE, { ...TERMINAL, KUBERNETES_SERVICE_HOST: 'set' })
  expect(await node.firstLine()).toMatch(/, data in memory only\. Ctrl-C stops it\.$/)
  node.kill(signal)
  await node.logs(`info  stopping reason=${signal} drainMs=${drainMs}\n`)
})

test.each([
  [[], true],
  [['--insecure'], false],
])('with the flags %j, a node logs that authentication is off: %s', async (flags, isLogged) => {
  const node = new SkerryCommand([...SERVE, ...flags])
  await node.firstLine()
  node.kill('SIGINT')
  expect((await node.ending()).stderr.includes('authentication is off')).toBe(isLogged)
})

test('a node stops when the process that forked it is gone', async () => {
  const node = fork(MAIN, [...SERVE, '--json'], {
    ...{ silent: true, execArgv: [] },
    env: { PATH: process.env['PATH'], ...TERMINAL },
  })
  onTestFinished(() => void node.kill('SIGKILL'))
  const log = text(node.stderr!)
  await once(node.stdout!, 'data')
  node.disconnect()
  expect(await once(node, 'exit')).toEqual([0, null])
  // With --json, the log is JSON on a terminal too.
  expect(await log).toMatch(/"reason":"parent gone".*\n(.*\n)*.*"msg":"stopped"}\n$/)
  expect(await log).not.toContain('starts as a new node')
})

test('a watch prints the entries of its period, the oldest first, and those that leave', async () => {
  const { url, store, state } = await runningNode()
  const entry = (n: number) => {
    return { path: `a/${n}`, created: BigInt(n), updated: 0n, origin: 'o', data: `${n}` }
  }
  await store.merge([1, 2, 3, 4].map(entry), { peer: 'o' })
  const watch = new SkerryCommand(['watch', 'a/*', '--from=2', '--to=3', `--url=${url}`])
  await watch.prints('a/3\t3\n')
  await state.delete('a/2')
  expect(await watch.prints('(nothing)\n')).toBe('a/2\t2\na/3\t3\na/2\t(nothing)\n')
})

test('the log in words leaves out empty fields, and has others as JSON', () => {
  const fields = { level: 35, time: 0, hostname: 'h', msg: 'm', none: null, n: { message: 1 } }
  expect(inWords(JSON.stringify(fields)).slice(9)).toBe('35    m n={"message":1}\n')
})

test('a list in a variable may begin with a bracket, and a config file must be UTF-8', () => {
  expect(resolveSettings({}, { SKERRY_KEY: '[a]/*,b' })).toEqual({
    keys: [{ path: '[a]/*' }, { path: 'b' }],
  })
  const config = join(scratchDir(), 'skerry.json')
  writeFileSync(config, Buffer.from('\ufeff{"data":"dir"}', 'utf16le'))
  expect(() => resolveSettings({ config }, {})).toThrow('save it as UTF-8')
  writeFileSync(config, '\ufeff{"data":"dir"}')
  expect(resolveSettings({ config }, { SKERRY_MEMORY: 'false' })).toMatchObject({ data: 'dir' })
})

test('the help of an option is one plain sentence with its default', () => {
  const program = new Command()
  addServe(program)
  const { options } = program.commands[0]!
  const helpOf = (flag: string) => options.find(({ long }) => long === flag)!.description
  expect(helpOf('--drain-ms')).toBe(
    'How long the node serves on after SIGTERM, while /readyz answers 503 (default: 5000 in Kubernetes, else 0)',
  )
  expect(helpOf('--json')).toBe('Print one line of JSON once the node serves')
  expect(helpOf('--key')).toContain('; again for more')
  expect(options.map(({ description }) => description).join()).not.toMatch(/\]\(|default: none\)/)
})
