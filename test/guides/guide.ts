import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { MAIN, scratchDir } from '../cli/command.ts'
import { freePort } from '../support/free-port.ts'
import { filesBelow, read, root } from '../repo/sources.ts'

/** The longest wait for the output of a command. */
const PATIENCE_MS = 60_000

/** What the shell prints after a command that exits with an error. */
const FAILED = 'the command failed'

/** The pages that a test follows from top to bottom. */
export const GUIDES = [
  ...filesBelow('docs/guides'),
  ...['docs/coming-from/json-server.md', 'docs/coming-from/pouchdb.md'],
]

/**
 * The guides that start several nodes, workers or browsers. They take longest, so they have a test file of their own.
 */
export const FLEET_GUIDES = ['event-log', 'meters', 'own-project', 'workers'].map(
  (name) => `docs/guides/${name}.md`,
)

/** A file that the reader saves: its name stands in the paragraph before it. */
export const FILE = /\bas `([\w.-]+)`(?:(?!\n\n).)*\n\n```\w+\n(.*?)^```$/gms

interface Step {
  readonly command: string
  /** The output that the guide shows for the command, if any. */
  readonly prints?: string
}

/** The shell in which a guide is followed. */
export interface Reader {
  /** The ports that stand for 8800, 8801 and 8802. */
  readonly ports: readonly number[]
  /** Runs a command in the folder; resolves to what it printed. */
  readonly run: (command: string) => Promise<string>
}

/**
 * Does what a guide says, in a folder of its own: saves its files, and runs its commands in one shell. Skerry is
 * installed there already.
 * @param meanwhile what the reader does besides, after the command of that number
 * @param database stands for the address of PostgreSQL in the guide
 */
export async function follow(
  path: string,
  meanwhile: (step: number, reader: Reader) => Promise<void> = async () => {},
  database = '',
): Promise<void> {
  const ports = await Promise.all([freePort(), freePort(), freePort()])
  const text = read(path)
    .replaceAll(/\b880[0-2]\b/g, (port) => String(ports[Number(port) - 8800]))
    .replaceAll(/postgres:\/\/\S+/g, `'${database}'`)
  const dir = project()
  for (const [, name = '', body = ''] of text.matchAll(FILE)) writeFileSync(join(dir, name), body)
  const shell = new Shell(dir, ports[0])
  for (const [step, { command, prints }] of stepsOf(text).entries()) {
    if (prints === undefined) expect(await shell.run(command), command).not.toContain(FAILED)
    else await expect.poll(() => shell.run(command), { timeout: PATIENCE_MS }).toBe(prints)
    await meanwhile(step, { ports, run: (asked) => shell.run(`${asked}\n`) })
  }
}

function stepsOf(text: string): Step[] {
  const blocks = text.matchAll(/^```bash\n((?!npm ).*?)^```$(?:\n\n```text\n(.*?)^```$)?/gms)
  return Array.from(blocks, ([, command = '', prints]) => ({
    // A node that stays in front has a terminal of its own.
    command: command.replace(/( serve [^&]*|^node server\.js)\n$/, '$1 &\n'),
    ...(prints !== undefined && { prints }),
  }))
}

/** A folder where Skerry is installed. */
export function project(): string {
  const dir = scratchDir()
  const bin = join(dir, 'node_modules', '.bin')
  mkdirSync(bin, { recursive: true })
  // `.ci/run` names an installation of the packed package.
  const packed = process.env['GUIDE_MODULES']
  symlinkSync(packed ? join(packed, 'skerry') : root, join(dir, 'node_modules', 'skerry'))
  symlinkSync(
    join(packed ?? join(root, 'node_modules'), 'better-auth'),
    join(dir, 'node_modules', 'better-auth'),
  )
  for (const name of ['standardwebhooks', 'nodemailer', 'yjs', 'zod', 'react', 'react-dom'])
    symlinkSync(join(root, 'node_modules', name), join(dir, 'node_modules', name))
  symlinkSync(join(root, 'dist'), join(dir, 'dist'))
  for (const name of ['esbuild', 'vite'])
    symlinkSync(join(root, 'node_modules/.bin', name), join(bin, name))
  const skerry = join(bin, 'skerry')
  writeFileSync(skerry, `#!/bin/sh\nexec '${process.execPath}' '${MAIN}' "$@"\n`)
  chmodSync(skerry, 0o755)
  return dir
}

/** The variables of a shell in a project, whose commands take `port` in the place of the usual one. */
export function environment(dir: string, port: number): NodeJS.ProcessEnv {
  // A node refuses variables that name no option, such as the seeds of a long run.
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('SKERRY_'))
  return {
    ...Object.fromEntries(inherited),
    PATH: `${join(dir, 'node_modules/.bin')}:${process.env['PATH']}`,
    SKERRY_PORT: String(port),
    SKERRY_URL: `http://127.0.0.1:${port}`,
  }
}

/** A shell as a user has it: what runs in the background goes on, and ends with the shell. */
export class Shell {
  readonly #dir: string
  readonly #bash
  #commands = 0

  constructor(dir: string, port: number) {
    this.#dir = dir
    this.#bash = spawn('bash', ['--norc'], {
      cwd: dir,
      stdio: ['pipe', 'ignore', 'ignore'],
      env: environment(dir, port),
    })
    const ended = once(this.#bash, 'close')
    this.#bash.stdin.write(`set -m\ntrap 'echo "${FAILED}"' ERR\n`)
    onTestFinished(async () => {
      // Kills each job's process group, since a node started by npx is a grandchild.
      this.#bash.stdin.end('for job in $(jobs -p); do kill -KILL -- -$job; done\n')
      await ended
    })
  }

  /** Runs a command to its end; one that stays in the background, until it has said that it is ready. */
  async run(command: string): Promise<string> {
    const number = ++this.#commands
    const [output, done] = [`out-${number}`, `done-${number}`].map((name) => join(this.#dir, name))
    // Node would make the shell's own input non-blocking, and the shell would take that for its end.
    this.#bash.stdin.write(`{\n${command}} < /dev/null > ${output} 2>&1\ntouch ${done}\n`)
    // A node may log before it listens.
    const ready = command.includes(' serve ') ? / serves |"listening"/ : /./
    const isReady = () =>
      existsSync(done!) && (!command.endsWith('&\n') || ready.test(readFileSync(output!, 'utf8')))
    await expect.poll(isReady, { timeout: PATIENCE_MS }).toBe(true)
    return readFileSync(output!, 'utf8')
  }
}
