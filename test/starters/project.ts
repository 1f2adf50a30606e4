import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import type { Page } from 'playwright-core'
import { expect, onTestFinished } from 'vitest'
import { run, scratchDir } from '../cli/command.ts'
import { passwordOf } from '../features/users/fleet.ts'
import { root } from '../repo/sources.ts'

/** A new project with the packages of this repository. `.ci/smoke` installs one by npm, and runs its own test. */
export async function newProject(starter: string): Promise<string> {
  const dir = scratchDir()
  expect((await run(['new', starter, dir])).stdout).toContain('npm start')
  mkdirSync(join(dir, 'node_modules'))
  for (const name of readdirSync(join(root, 'node_modules'))) {
    symlinkSync(join(root, 'node_modules', name), join(dir, 'node_modules', name))
  }
  symlinkSync(join(dir, 'vendor/skerry'), join(dir, 'node_modules/skerry'))
  return dir
}

export async function start(cwd: string, ports: Record<string, string>) {
  const child = spawn(process.execPath, ['--import', 'tsx', 'start.ts'], {
    cwd,
    // In a group of its own, so that the bundler's process dies with it.
    detached: true,
    env: { ...process.env, ...ports },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const ended = once(child, 'exit')
  const kill = async (): Promise<void> => {
    if ((child.exitCode ?? child.signalCode) === null) process.kill(-child.pid!, 'SIGKILL')
    await ended
  }
  onTestFinished(kill)
  for await (const line of createInterface(child.stdout))
    return { link: line.split(/ +/)[1]!, kill }
  throw new Error('the nodes did not start')
}

export async function signIn(page: Page, name: string, password = passwordOf(name)): Promise<void> {
  await page.getByLabel('Your name').fill(name)
  await page.getByLabel('Password').fill(password)
  await page.getByRole('button', { name: 'Sign in' }).click()
}

export async function checkTypes(cwd: string): Promise<void> {
  await promisify(execFile)(process.execPath, ['node_modules/typescript-7/bin/tsc'], { cwd })
}
