import { type ChildProcess, execFile, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { freePort } from '../../support/free-port.ts'
import { pathOf, whyMissing } from '../../support/packages.ts'
import { until } from '../../support/redis-server.ts'

const DEBIAN = '/usr/lib/postgresql'

/** The folder of PostgreSQL's programs: by PATH, or else Debian's, which is not on it. Empty if there is none. */
export function programs(): string {
  const debian = existsSync(DEBIAN) ? readdirSync(DEBIAN) : []
  const found = [pathOf('initdb'), ...debian.map((version) => join(DEBIAN, version, 'bin/initdb'))]
  return found.map(dirname).find((folder) => existsSync(join(folder, 'pg_basebackup'))) ?? ''
}

/** Why the tests that need PostgreSQL must be skipped; undefined if they need not. */
export function whyNoPostgres(): string | undefined {
  const pgrep = () => (spawnSync('pgrep').error ? '' : 'pgrep')
  return whyMissing('postgresql', programs) ?? whyMissing('procps', pgrep)
}

/** Debian's is not on the PATH of ordinary users. */
const findPgBouncer = (): string => pathOf('pgbouncer') || pathOf('/usr/sbin/pgbouncer')

/** Why the tests that need PgBouncer must be skipped; undefined if they need not. */
export function whyNoPgBouncer(): string | undefined {
  return whyMissing('pgbouncer', findPgBouncer)
}

/** PostgreSQL and PgBouncer refuse to run as root. */
export function account(): { uid?: number; gid?: number } {
  if (process.getuid?.() !== 0) return {}
  const id = (flag: string) => Number(execFileSync('id', [flag, 'nobody']))
  return { uid: id('-u'), gid: id('-g') }
}

/** Runs statements on a connection of their own, and resolves to the rows of the last. */
export async function sql<Row = Record<string, unknown>>(
  url: string,
  text: string,
): Promise<Row[]> {
  const client = new pg.Client(url).on('error', () => undefined)
  await client.connect()
  try {
    return [await client.query(text)].flat().at(-1)!.rows as Row[]
  } finally {
    await client.end()
  }
}

const answers = (url: string) => sql(url, 'SELECT').then(Boolean, () => false)

/** A real PostgreSQL of our own, on a free port, with its data in a directory that goes with it. */
export class PostgresServer {
  port: number
  readonly #directory = mkdtempSync(join(tmpdir(), 'skerry-postgres-'))
  readonly #as = { ...account(), cwd: this.#directory }
  readonly #programs = programs()
  #process: ChildProcess | undefined
  readonly #poolers: ChildProcess[] = []

  constructor(port: number) {
    this.port = port
    this.#own(this.#directory)
  }

  /** @param segmentMb the size of a file of the log; small ones make a replica quick to copy */
  static async start(segmentMb = 1): Promise<PostgresServer> {
    const server = new PostgresServer(await freePort())
    const flags = [
      '--no-sync',
      '--no-locale',
      '--encoding=UTF8',
      `--wal-segsize=${segmentMb}`,
      '--auth=trust',
    ]
    await server.run('initdb', '--pgdata=data', '--username=postgres', ...flags)
    await server.start()
    return server
  }

  get url(): string {
    return `postgres://postgres@127.0.0.1:${this.port}/postgres`
  }

  async start(): Promise<void> {
    const flags = ['-D', 'data', '-h', '127.0.0.1', '-p', `${this.port}`, '-k', '']
    // Keep shared memory in the directory, since a killed server would leave it behind.
    flags.push('--dynamic-shared-memory-type=mmap', '--wal-keep-size=32MB')
    flags.push('--wal-retrieve-retry-interval=100ms')
    await until(() => {
      // The server exits while the backends of a killed one are still there.
      if (!isRunning(this.#process))
        this.#process = spawn(join(this.#programs, 'postgres'), flags, {
          ...this.#as,
          stdio: 'ignore',
        })
      return answers(this.url)
    }, 'the start of PostgreSQL')
  }

  /** Runs a program of PostgreSQL in the server's directory. */
  async run(program: string, ...flags: string[]): Promise<void> {
    await promisify(execFile)(join(this.#programs, program), flags, this.#as)
  }

  /** Writes a file that only the server may read, and returns its path. */
  file(name: string, text: string): string {
    const path = join(this.#directory, name)
    writeFileSync(path, text, { mode: 0o600 })
    this.#own(path)
    return path
  }

  async set(name: string, value: string): Promise<void> {
    await sql(this.url, `ALTER SYSTEM SET ${name} = '${value}'`)
    await sql(this.url, 'SELECT pg_reload_conf()')
    await until(async () => (await sql(this.url, `SHOW ${name}`))[0]![name] === value)
  }

  /** Starts a streaming replica. */
  async replica(): Promise<PostgresServer> {
    const replica = new PostgresServer(await freePort())
    const flags = ['--write-recovery-conf', '--no-sync', '--checkpoint=fast', '--no-manifest']
    await replica.run('pg_basebackup', '--pgdata=data', `--dbname=${this.url}`, ...flags)
    await replica.start()
    const streaming = "SELECT FROM pg_stat_replication WHERE state = 'streaming'"
    await until(async () => (await sql(this.url, streaming)).length > 0)
    return replica
  }

  /** A planned switchover: this server stops, its replica is promoted, and this one returns as a standby of that. */
  async handOverTo(replica: PostgresServer): Promise<void> {
    this.#process!.kill('SIGINT')
    await once(this.#process!, 'exit')
    await sql(replica.url, 'SELECT pg_promote()')
    this.file('data/postgresql.auto.conf', `primary_conninfo = '${replica.url}'`)
    this.file('data/standby.signal', '')
    await this.start()
  }

  /** Starts PgBouncer in transaction mode with that many connections, and resolves to its address. */
  async pooled(size = 20): Promise<string> {
    const port = await freePort()
    const lines = [
      '[databases]',
      `* = host=127.0.0.1 port=${this.port} user=postgres pool_size=${size}`,
      '[pgbouncer]',
    ]
    lines.push('listen_addr = 127.0.0.1', `listen_port = ${port}`, 'unix_socket_dir =')
    lines.push('auth_type = any', 'pool_mode = transaction', 'server_round_robin = 1')
    const file = this.file(`pooler-${port}.ini`, lines.join('\n'))
    this.#poolers.push(spawn(findPgBouncer(), [file], { ...this.#as, stdio: 'ignore' }))
    const url = this.url.replace(`${this.port}`, `${port}`)
    await until(() => answers(url), 'the start of PgBouncer')
    return url
  }

  /** Signals the server and all its backends. */
  signal(name: NodeJS.Signals): void {
    const server = this.#process!
    server.kill('SIGSTOP')
    const { stdout } = spawnSync('pgrep', ['-P', `${server.pid}`], { encoding: 'utf8' })
    for (const pid of stdout.match(/\d+/g) ?? []) process.kill(Number(pid), name)
    server.kill(name)
  }

  /** As `kill -9` of all its processes. */
  async kill(): Promise<void> {
    this.signal('SIGKILL')
    await once(this.#process!, 'exit')
  }

  async stop(): Promise<void> {
    for (const pooler of this.#poolers) pooler.kill('SIGKILL')
    if (isRunning(this.#process)) {
      this.#process!.kill('SIGCONT')
      this.#process!.kill('SIGQUIT')
      await once(this.#process!, 'exit')
    }
    rmSync(this.#directory, { recursive: true, force: true })
  }

  #own(path: string): void {
    if (this.#as.uid !== undefined) chownSync(path, this.#as.uid, this.#as.gid!)
  }
}

function isRunning(child: ChildProcess | undefined): boolean {
  return child?.exitCode === null && child.signalCode === null
}
