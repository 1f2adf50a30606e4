import { execFile, spawn, type SpawnOptions } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Page } from 'playwright-core'
import { afterAll, expect, onTestFinished } from 'vitest'
import { run, scratchDir } from '../cli/command.ts'
import { passwordOf } from '../features/users/fleet.ts'
import { root } from '../repo/sources.ts'

/** A new project with the packages of this repository. `.ci/smoke` installs one by npm, and runs its own test. */
export async function newProject(starter: string, dir = scratchDir()): Promise<string> {
  expect((await run(['new', starter, dir])).stdout).toContain('npm start')
  mkdirSync(join(dir, 'node_modules'))
  for (const name of readdirSync(join(root, 'node_modules'))) {
    symlinkSync(join(root, 'node_modules', name), join(dir, 'node_modules', name))
  }
  symlinkSync(join(dir, 'vendor/skerry'), join(dir, 'node_modules/skerry'))
  return dir
}

/**
 * Has the tests of a file share one copy of Skerry, which has thousands of files; call it at its top. Returns a
 * function that makes a project.
 */
export function shareStarter(starter: string): () => Promise<string> {
  let original: string | undefined
  afterAll(() => original && rmSync(original, { recursive: true }))
  return async () => {
    original ??= await newProject(starter, mkdtempSync(join(tmpdir(), 'skerry-test-')))
    const dir = scratchDir()
    for (const name of readdirSync(original)) {
      if (['node_modules', 'vendor'].includes(name))
        symlinkSync(join(original, name), join(dir, name))
      else cpSync(join(original, name), join(dir, name), { recursive: true })
    }
    return dir
  }
}

/** Runs a program until it is killed or the test ends. Resolves once its output matches `ready`. */
export async function background([command, ...args]: string[], ready: RegExp, given: SpawnOptions) {
  const child = spawn(command!, args, {
    ...given,
    // In a group of its own, so that the processes that it starts die with it.
    detached: true,
    env: { ...process.env, ...given.env },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const ended = once(child, 'exit')
  const kill = async (signal = 'SIGKILL'): Promise<void> => {
    if ((child.exitCode ?? child.signalCode) === null) process.kill(-child.pid!, signal)
    await ended
  }
  onTestFinished(() => kill())
  let output = ''
  await new Promise<void>((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (part: Buffer) => ready.test((output += part.toString())) && resolve())
    child.on('close', () => reject(new Error(`${args.join(' ')} did not start: ${output}`)))
  })
  return { kill, output: () => output }
}

export async function start(cwd: string, env: Record<string, string>) {
  const link = /^\w+: +(http\S+)\s/m
  const running = await background([process.execPath, 'start.ts'], link, { cwd, env })
  return { ...running, link: link.exec(running.output())![1]! }
}

export async function signIn(page: Page, name: string, password = passwordOf(name)): Promise<void> {
  await page.getByLabel('Your name').fill(name)
  await page.getByLabel('Password').fill(password)
  await page.getByRole('button', { name: 'Sign in' }).click()
}

export async function checkTypes(cwd: string): Promise<void> {
  await promisify(execFile)(process.execPath, ['node_modules/typescript-7/bin/tsc'], { cwd })
}

/** Makes the pages that are loaded from now on take their browser for Safari. Returns the locator of its warning. */
export async function imitateSafari(page: Page) {
  await page.addInitScript(
    "Object.defineProperty(navigator, 'vendor', { value: 'Apple Computer, Inc.' })",
  )
  return page.getByText('This browser may delete unsent')
}
