import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { WebSocket } from 'ws'
import { builtClient } from './side.ts'

export const BUILT = fileURLToPath(new URL('../../dist/src/cli/main.js', import.meta.url))

/** A running `skerry serve` of its own process, on a disk of its own. */
export interface ServedNode {
  readonly url: string
  /** Its data directory. */
  readonly dir: string
  readonly pid: number
  /** Stops it, and starts another one on its disk. */
  restart(signal?: NodeJS.Signals): Promise<ServedNode>
  /** Stops it and removes its disk. */
  stop(): Promise<void>
}

/** Starts a node, as it is built, on a free port; resolves once it serves. */
export async function startNode(...options: string[]): Promise<ServedNode> {
  return startOn(mkdtempSync(join(tmpdir(), 'skerry-bench-')), options)
}

/** Connects to a node with the built client. */
export async function clientOf({ url }: ServedNode) {
  const { connect } = await builtClient()
  return connect(url, { WebSocket })
}

async function startOn(dir: string, options: readonly string[]): Promise<ServedNode> {
  const args = [BUILT, 'serve', '--json', '--port', '0', '--data', dir]
  const child = spawn(process.execPath, [...args, '--log-level', 'error', ...options], {
    stdio: ['ignore', 'pipe', 'inherit'],
    // Options from the shell would change what is measured.
    env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^SKERRY_/.test(name))),
  })
  const kill = (): unknown => child.kill('SIGKILL')
  process.on('exit', kill)
  child.once('exit', () => process.off('exit', kill))
  const [line] = (await once(createInterface(child.stdout), 'line')) as [string]
  const { url } = JSON.parse(line) as { url: string }
  const end = async (signal: NodeJS.Signals = 'SIGTERM'): Promise<void> => {
    child.kill(signal)
    await once(child, 'exit')
  }
  const restart = async (signal?: NodeJS.Signals): Promise<ServedNode> => {
    await end(signal)
    return startOn(dir, options)
  }
  const stop = async (): Promise<void> => {
    await end()
    rmSync(dir, { recursive: true })
  }
  return { url, dir, pid: child.pid!, restart, stop }
}

/** Asks the node until `condition` holds of its status. */
export async function untilStatus(
  node: ServedNode,
  condition: (status: NodeStatus) => boolean,
  everyMs = 5,
): Promise<void> {
  const deadline = Date.now() + 120_000
  while (Date.now() < deadline) {
    const status = (await (await fetch(`${node.url}/_skerry/status`)).json()) as NodeStatus
    if (condition(status)) return
    await new Promise((resolve) => setTimeout(resolve, everyMs))
  }
  throw new Error(`${node.url} does not get there`)
}

/** What the benches read of `/_skerry/status`. */
export interface NodeStatus {
  readonly seq: number
  readonly sync: {
    readonly links: readonly {
      readonly open: boolean
      readonly unrepaired: readonly string[]
      readonly bytesReceived: number
    }[]
  }
}

/** True once the node has a link over which everything is repaired. */
export function inStep({ sync: { links } }: NodeStatus): boolean {
  return links.some(({ open, unrepaired }) => open && unrepaired.length === 0)
}
