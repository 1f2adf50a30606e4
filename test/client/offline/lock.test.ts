import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, realpathSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { lock } from '../../../src/client/offline/storage/lock.ts'
import { system } from '../../../src/client/system.ts'
import { scratchDir } from '../../cli/command.ts'
import { ON_WINDOWS, pipesAsOnWindows } from '../../support/windows.ts'
import { NOWHERE } from './tablet.ts'

const LOG = 'skerry%20till.log'
const IN_USE = 'another process uses'

/** Too many bytes for the address of a socket, however few its characters. */
const DEEP = '店'.repeat(40)

function folder(name: string): string {
  const path = join(scratchDir(), name)
  mkdirSync(path)
  return path
}

function linkTo(directory: string): string {
  const link = join(scratchDir(), 'link')
  symlinkSync(directory, link)
  return link
}

/** Takes the lock of the storage `till`, without the pauses between attempts. */
async function locked(directory: string, file = LOG) {
  const after = vi.spyOn(system, 'after').mockImplementation((_, run) => {
    const immediate = setImmediate(run)
    return () => clearImmediate(immediate)
  })
  try {
    const unlock = await lock(join(directory, file))
    onTestFinished(unlock)
    return unlock
  } finally {
    after.mockRestore()
  }
}

/** Starts a client of 0.9.0 that writes to the storage `till`, and stays. Its timers run ten times as fast. */
async function releasedWriter(directory: string, cwd: string, prelude = '') {
  const bundle = new URL(
    '../../../node_modules/skerry-released/client-c1dcbf44.mjs',
    import.meta.url,
  )
  const program = `${prelude}
    const { setTimeout: real } = globalThis
    globalThis.setTimeout = (run, ms) => real(run, ms / 10)
    const { connect } = await import('${bundle.href}')
    const { WebSocket } = await import('${import.meta.resolve('ws')}')
    const client = connect('${NOWHERE}', { offline: 'till', directory: process.argv[1], WebSocket })
    console.log(await client.set('sales/1', 1).then(() => 'stored', (error) => error.message))
    process.stdin.resume()`
  const child = spawn(process.execPath, ['--input-type=module', '--eval', program, directory], {
    cwd,
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const exited = once(child, 'exit')
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL')
    await exited
  }
  onTestFinished(kill)
  const [output] = (await once(child.stdout, 'data')) as [Buffer]
  return { output: output.toString().trim(), kill }
}

test('a deep directory has one lock, also by a short path, and is free after the unlock', async () => {
  const directory = folder(DEEP)
  const unlock = await locked(directory)
  await expect(locked(directory)).rejects.toThrow(IN_USE)
  await expect(locked(linkTo(directory))).rejects.toThrow(IN_USE)
  await locked(directory, 'another.log')
  await unlock()
  await locked(directory)
  expect(readdirSync(directory)).toEqual(Array(2).fill(expect.stringMatching(/\.lock$/)))
})

test("an unlock removes the socket from a deep directory, and a second one leaves the next holder's", async () => {
  const directory = folder(DEEP)
  const unlock = await locked(directory)
  await unlock()
  expect(readdirSync(directory)).toEqual([])
  await locked(directory)
  await unlock()
  await expect(locked(directory)).rejects.toThrow(IN_USE)
})

test('the lock of a deep directory leaves nothing in the temporary directory, which may be deep too', async () => {
  const [directory, shallow, deep] = [folder(DEEP), scratchDir(), folder(DEEP)]
  onTestFinished(() => void vi.unstubAllEnvs())
  for (const [file, temporary] of Object.entries({ shallow, deep })) {
    vi.stubEnv('TMPDIR', temporary)
    await locked(directory, file)
    await expect(locked(directory, file)).rejects.toThrow(IN_USE)
    expect(readdirSync(temporary)).toEqual([])
  }
})

test('in a deep directory, a client of 0.9.0 and a new one exclude each other', async () => {
  const directory = realpathSync(folder(DEEP))
  const old = await releasedWriter(directory, directory)
  expect(old.output).toBe('stored')
  await expect(locked(directory)).rejects.toThrow(IN_USE)
  await old.kill()
  await locked(directory)
  expect((await releasedWriter(directory, directory)).output).toContain(IN_USE)
})

test('on Windows, all spellings of a path have one lock', async () => {
  const directory = scratchDir()
  const [first, second] = [linkTo(directory), linkTo(directory)]
  pipesAsOnWindows(scratchDir())
  const unlock = await locked(first)
  await expect(locked(second)).rejects.toThrow(IN_USE)
  await expect(locked(second, LOG.toUpperCase())).rejects.toThrow(IN_USE)
  await locked(scratchDir())
  await unlock()
  await locked(second)
})

test('on Windows, a client of 0.9.0 and a new one exclude each other', async () => {
  const [directory, pipes] = [folder('Till'), scratchDir()]
  const link = linkTo(directory)
  pipesAsOnWindows(pipes)
  const old = await releasedWriter(link, pipes, ON_WINDOWS)
  expect(old.output).toBe('stored')
  await expect(locked(link)).rejects.toThrow(IN_USE)
  await old.kill()
  await locked(link)
  for (const spelling of [link, realpathSync(directory)])
    expect((await releasedWriter(spelling, pipes, ON_WINDOWS)).output).toContain(IN_USE)
})
