import { randomUUID } from 'node:crypto'
import { realpathSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { PostgresServer, sql } from '../../test/features/postgres/server.ts'
import { freePort, pathOf, Program } from '../lib/program.ts'
import { type Board, type Member, type Task, waitFor } from './board.ts'

export const ZERO_CACHE = 'zero-cache'

/** PostgreSQL's default. */
const SEGMENT_MB = 16

interface ZeroApp {
  connect(url: string, owner: string): Member & { countAll(): number }
}

/** Starts all that Zero needs: PostgreSQL, the app's own server, and `zero-cache`. */
export async function startZeroBoard(tasks: readonly Task[]): Promise<Board> {
  const program = realpathSync(pathOf(ZERO_CACHE)!)
  const database = await startDatabase(tasks)
  const pidFile = "SELECT pg_read_file('postmaster.pid') AS text"
  const databasePid = parseInt((await sql<{ text: string }>(database.url, pidFile))[0]!.text)
  const apiPort = await freePort()
  const apiFlags = () => [locate('zero-api.js'), program, database.url, `${apiPort}`]
  const api = await Program.start(process.execPath, apiPort, apiFlags)
  const port = await freePort()
  const streamerPort = await freePort()
  const backupPort = await freePort()
  const environment = (dir: string) => ({
    NODE_ENV: 'production',
    NODE_OPTIONS: `--import ${new URL('programs/zero-loopback.js', import.meta.url).href}`,
    DO_NOT_TRACK: '1',
    OTEL_SDK_DISABLED: 'true',
    ECS_CONTAINER_METADATA_URI_V4: '',
    ZERO_ENABLE_TELEMETRY: 'false',
    ZERO_LOG_LEVEL: 'error',
    ZERO_ADMIN_PASSWORD: randomUUID(),
    ZERO_UPSTREAM_DB: database.url,
    ZERO_REPLICA_FILE: join(dir, 'replica.db'),
    ZERO_NUM_SYNC_WORKERS: '1',
    ZERO_PORT: `${port}`,
    ZERO_LITESTREAM_PORT: `${backupPort}`,
    ZERO_CHANGE_STREAMER_PORT: `${streamerPort}`,
    ZERO_CHANGE_STREAMER_ADDRESS: `127.0.0.1:${streamerPort}`,
    ZERO_QUERY_URL: `http://127.0.0.1:${apiPort}/query`,
    ZERO_MUTATE_URL: `http://127.0.0.1:${apiPort}/mutate`,
  })
  const cache = await Program.start(process.execPath, port, () => [program], environment)
  const { loadApp } = (await import(locate('zero-app.js'))) as {
    loadApp: (program: string) => Promise<ZeroApp>
  }
  const app = await loadApp(program)
  return {
    pids: [cache.pid, api.pid, databasePid],
    async join(owner) {
      const member = app.connect(`http://127.0.0.1:${port}`, owner)
      await waitFor('the first sync', () => member.countAll() === tasks.length)
      return member
    },
    async stop() {
      for (const server of [cache, api, database]) await server.stop()
    },
  }
}

async function startDatabase(tasks: readonly Task[]): Promise<PostgresServer> {
  const database = await PostgresServer.start(SEGMENT_MB)
  await sql(database.url, 'ALTER SYSTEM SET wal_level = logical')
  await database.kill()
  await database.start()
  await sql(
    database.url,
    `CREATE TABLE task (
       id text PRIMARY KEY, title text NOT NULL, status text NOT NULL, votes int NOT NULL, owner text NOT NULL
     );
     INSERT INTO task SELECT * FROM json_populate_recordset(NULL::task, '${JSON.stringify(tasks)}');
     ANALYZE`,
  )
  return database
}

function locate(name: string): string {
  return fileURLToPath(new URL(`programs/${name}`, import.meta.url))
}
