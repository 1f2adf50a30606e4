import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished } from 'vitest'
import { WebSocket } from 'ws'
import { scratchDir } from '../cli/command.ts'
import { pathOf } from '../support/packages.ts'
import { command, FLAGS } from './chromium.ts'

// Playwright keeps its pages visible, and a visible page can't be frozen. So this speaks the DevTools protocol itself.

interface Answer {
  readonly targetId?: string
  readonly sessionId?: string
  readonly result?: { readonly value?: unknown; readonly description?: string }
  readonly exceptionDetails?: unknown
}

type Send = (method: string, params: object, sessionId?: string) => Promise<Answer | undefined>

export interface FreezableTab {
  /** Evaluates an expression, and awaits it. */
  run(expression: string): Promise<unknown>
  /** Sends the event `freeze`, and then stops all tasks of the page, as Android does with a hidden one. */
  freeze(): Promise<void>
  resume(): Promise<void>
}

/** Starts Chromium for one test. Returns a function that opens a tab, and waits for a global of its page. */
export async function launchFreezable(): Promise<
  (url: string, global: string) => Promise<FreezableTab>
> {
  const flags = [...FLAGS, '--remote-debugging-port=0', `--user-data-dir=${scratchDir()}`]
  const child = spawn(pathOf(command()), flags, {
    stdio: ['ignore', 'ignore', 'pipe'],
    detached: true,
  })
  const exited = once(child, 'exit')
  onTestFinished(async () => {
    process.kill(-child.pid!, 'SIGKILL')
    await exited
  })
  let printed = ''
  child.stderr.on('data', (text: Buffer) => (printed += text.toString()))
  await expect.poll(() => printed, { timeout: 60_000 }).toMatch(/ws:\S+\n/)
  const send = await connectTo(/ws:\S+/.exec(printed)![0])
  return (url, global) => openTab(send, url, global)
}

async function connectTo(url: string): Promise<Send> {
  const socket = new WebSocket(url)
  await once(socket, 'open')
  onTestFinished(() => socket.terminate())
  const waiting: ((answer: Answer | undefined) => void)[] = []
  socket.on('message', (text: Buffer) => {
    const { id, result } = JSON.parse(text.toString()) as { id?: number; result?: Answer }
    if (id !== undefined) waiting[id]!(result)
  })
  return (method, params, sessionId) =>
    new Promise((resolve) => {
      socket.send(JSON.stringify({ id: waiting.push(resolve) - 1, method, params, sessionId }))
    })
}

async function openTab(send: Send, url: string, global: string): Promise<FreezableTab> {
  const { targetId } = (await send('Target.createTarget', { url }))!
  const { sessionId } = (await send('Target.attachToTarget', { targetId, flatten: true }))!
  const run = async (expression: string) => {
    const params = { expression, awaitPromise: true, returnByValue: true }
    const answer = await send('Runtime.evaluate', params, sessionId)
    if (answer?.exceptionDetails) throw new Error(answer.result?.description)
    return answer?.result?.value
  }
  const enter = async (state: string) =>
    void (await send('Page.setWebLifecycleState', { state }, sessionId))
  await expect.poll(() => run(`'${global}' in globalThis`)).toBe(true)
  return {
    run,
    async freeze() {
      await run(`isFrozen = false; addEventListener('freeze', () => (isFrozen = true), true)`)
      await enter('frozen')
      await expect.poll(() => run('isFrozen')).toBe(true)
    },
    resume: () => enter('active'),
  }
}
