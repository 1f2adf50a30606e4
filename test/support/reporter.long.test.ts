import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { execFile } from 'node:child_process'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, expect, test } from 'vitest'

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url))

let folder: string

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'skerry-reporter-'))
})

afterEach(async () => {
  await rm(folder, { recursive: true })
})

/** Runs the given test files by themselves; resolves with their exit code and last lines. */
async function runTests(files: Record<string, string>): Promise<{ code: unknown; end: string[] }> {
  for (const [name, body] of Object.entries(files)) await writeFile(join(folder, name), body)
  const setup = `export default { test: { globalSetup: ${JSON.stringify(here('outside-calls.ts'))} } }`
  await writeFile(join(folder, 'vitest.config.mjs'), setup)
  const args = [here('../../node_modules/vitest/vitest.mjs'), 'run', '--globals', '--root', folder]
  return new Promise((resolve) => {
    execFile(process.execPath, [...args, '--reporter', here('reporter.ts')], (error, stdout) => {
      resolve({ code: error?.code ?? 0, end: stdout.trimEnd().split('\n') })
    })
  })
}

test('skipped tests are grouped by their reason, before the closing line', async () => {
  const { code, end } = await runTests({
    'one.test.js': `
      test('holds', () => expect(1).toBe(1))
      test('needs Redis', ({ skip }) => skip('Redis is not installed'))
      test('needs it too', ({ skip }) => skip('Redis is not installed'))
      test.skip('is silent', () => {})
    `,
    'two.test.js': `test('reads', ({ skip }) => skip('Redis is not installed'))`,
  })
  expect(code).toBe(0)
  expect(end.slice(-6)).toEqual([
    'SKIPPED 3: Redis is not installed',
    '  one.test.js > needs Redis (and 1 more)',
    '  two.test.js > reads',
    'SKIPPED 1: NO REASON GIVEN',
    '  one.test.js > is silent',
    '1 passed, 0 failed, 4 skipped',
  ])
})

test('a file over the budget of CPU time is listed, and does not fail', async () => {
  const using = (seconds: number) => `
    import ${JSON.stringify(here('cpu-time.ts'))}
    test('works', () => { process.cpuUsage = () => ({ user: ${seconds}e6, system: 1e6 }) })`
  const { code, end } = await runTests({ 'quick.test.js': using(1), 'slow.test.js': using(8) })
  expect(code).toBe(0)
  expect(end.slice(-3)).toEqual([
    expect.stringContaining('Over the budget'),
    '    9 s  slow.test.js',
    '2 passed, 0 failed, 0 skipped',
  ])
})

test('whatever breaks outside of a test counts as failed', async () => {
  const { code, end } = await runTests({
    'unloadable.test.js': `throw new Error('at import')`,
    'hook.test.js': `
      describe('suite', () => {
        beforeAll(() => { throw new Error('in a hook') })
        test('never runs', () => {})
      })
    `,
    'stray.test.js': `
      test('holds', () => { void Promise.reject(new Error('nobody caught this')) })
    `,
    'wrong.test.js': `test('fails', () => expect(1).toBe(2))`,
  })
  expect(code).toBe(1)
  expect(end.at(-1)).toBe('1 passed, 4 failed, 1 skipped')
})

test('a connection to another machine is refused, and fails the run, whichever process makes it', async () => {
  const call = `fetch('http://127.9.9.9:PORT').catch(() => undefined)`
  const { code, end } = await runTests({
    'calls.test.js': `
      import { execFileSync } from 'node:child_process'
      test('itself', () => ${call.replace('PORT', '8801')})
      test('a child', () => {
        execFileSync(process.execPath, ['-e', ${JSON.stringify(call.replace('PORT', '8802'))}])
      })
    `,
  })
  expect(code).toBe(1)
  expect(end.filter((line) => line.startsWith('CALLED')).sort()).toEqual([
    'CALLED 127.9.9.9:8801, which no test has set up',
    'CALLED 127.9.9.9:8802, which no test has set up',
  ])
  expect(end.at(-1)).toBe('2 passed, 2 failed, 0 skipped')
})
