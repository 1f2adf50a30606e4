import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { WebSocket } from 'ws'

const BUILT = fileURLToPath(new URL('../../dist/src/cli/main.js', import.meta.url))

/** A running `skerry serve` of its own process, on a disk of its own. */
export interface ServedNode {
  readonly url: string
  /** Its data directory. */
  readonly dir: string
  /** The file of its command line. */
  readonly command: string
  readonly pid: number
  /** Stops it, and starts another one on its disk. */
  restart(signal?: NodeJS.Signals): Promise<ServedNode>
  /** Stops it and removes its disk. */
  stop(): Promise<void>
}

/** Starts a node, as it is built, on a free port; resolves once it serves. */
export async function startNode(...options: string[]): Promise<ServedNode> {
  return startBuild(BUILT, ...options)
}

/** Connects to a node with the client of its own build. */
export async function clientOf({ url, command }: ServedNode) {
  const file = new URL('../client.js', pathToFileURL(command))
  const { connect } = (await import(file.href)) as typeof import('../../src/client.ts')
  return connect(url, { WebSocket })
}

/** Starts a node by the command line of any build. */
export async function startBuild(command: string, ...options: string[]): Promise<ServedNode> {
  return startOn(command, mkdtempSync(join(tmpdir(), 'skerry-bench-')), options)
}

async function startOn(
  command: string,
  dir: string,
  options: readonly string[],
): Promise<ServedNode> {
  const args = [command, 'serve', '--json', '--port', '0', '--data', dir]
  const child = spawn(process.execPath, [...args, '--log-level', 'error', ...options], {
    stdio: ['ignore', 'pipe', 'inherit'],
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
    return startOn(command, dir, options)
  }
  const stop = async (): Promise<void> => {
    await end()
    rmSync(dir, { recursive: true })
  }
  return { url, dir, command, pid: child.pid!, restart, stop }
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
