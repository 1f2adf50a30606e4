import { skerryError, skerryErrorFrom } from '../../../core/errors.ts'
import { FolderVolume } from '../../../store/folder-volume.ts'
import type { Volume } from '../../../store/volume.ts'
import { Database, DURABLY } from '../database.ts'
import { codeOf } from '../primary.ts'
import type { StoreSettings } from './options.ts'

const SCHEMA = `
CREATE TABLE skerry.files (
  store text COLLATE "C",
  name text COLLATE "C",
  start bigint,
  bytes bytea NOT NULL,
  PRIMARY KEY (store, name, start)
);
ALTER TABLE skerry.files ALTER bytes SET STORAGE EXTERNAL;
`

const NAMED = 'store = $1 AND name = $2'
const DISK_FULL = '53100'
const NO_SUCH_TABLE = '42P01'
const LISTED = 1000

/** Removing a large file takes longer than any statement of the store. */
const TIMEOUT_MS = 60_000

/** With two, files are still read while a large one is removed. */
const CONNECTIONS = 2

/** Opens a store's file volume, and moves any files from the data directory into it. */
export async function openVolume(settings: StoreSettings): Promise<Volume> {
  const volume = new PostgresVolume(settings)
  try {
    if (settings.data !== undefined) await moveAll(new FolderVolume(settings.data), volume)
    return volume
  } catch (error) {
    await volume.close()
    throw error
  }
}

async function moveAll(from: Volume, to: Volume): Promise<void> {
  for await (const file of from.list()) {
    const name = `${file}.moving`
    await to.remove(name)
    let at = 0
    for await (const bytes of from.read(file, 0, (await from.size(file))!)) {
      await to.append(name, at, bytes)
      at += bytes.length
    }
    if (at === 0) await to.append(name, 0, new Uint8Array())
    await to.finish(name, file)
    await from.remove(file)
  }
}

/** Files as rows of pieces. They have their own connections, so that no commit waits for one. */
class PostgresVolume implements Volume {
  readonly #database: Database
  readonly #store: string

  constructor({ url, name }: StoreSettings) {
    this.#database = new Database(url, 'postgres', TIMEOUT_MS, CONNECTIONS)
    this.#store = name
  }

  async size(name: string): Promise<number | undefined> {
    const [last] = await this.#query<{ size: string }>(
      `SELECT start + length(bytes) AS size FROM skerry.files WHERE ${NAMED} ORDER BY start DESC LIMIT 1`,
      name,
    )
    return last && Number(last.size)
  }

  async append(name: string, at: number, bytes: Uint8Array): Promise<void> {
    await this.#query('INSERT INTO skerry.files VALUES ($1, $2, $3, $4)', name, at, bytes)
  }

  async *read(name: string, start: number, end: number): AsyncGenerator<Uint8Array> {
    for (let at = start; at < end;) {
      const [piece] = await this.#query<{ bytes: Buffer }>(
        `SELECT substr(bytes, ($3 - start + 1)::int, least($4::bigint, length(bytes))::int) AS bytes
         FROM skerry.files WHERE ${NAMED} AND start <= $3 ORDER BY start DESC LIMIT 1`,
        name,
        at,
        end - at,
      )
      if (!piece?.bytes.length) throw skerryError('FILE_FAILED', name, 'it ends too early')
      at += piece.bytes.length
      yield piece.bytes
    }
  }

  async finish(name: string, file: string): Promise<void> {
    await this.#query(
      `WITH renamed AS (
         UPDATE skerry.files SET name = $3
         WHERE ${NAMED} AND NOT EXISTS (SELECT FROM skerry.files WHERE store = $1 AND name = $3)
       ) SELECT ${DURABLY}`,
      name,
      file,
    )
    await this.remove(name)
  }

  async remove(name: string): Promise<void> {
    await this.#query(`DELETE FROM skerry.files WHERE ${NAMED}`, name)
  }

  async *list(): AsyncGenerator<string> {
    for (let after: string | undefined = ''; after !== undefined;) {
      const rows: { name: string }[] = await this.#query(
        `SELECT name FROM skerry.files WHERE store = $1 AND name > $2 AND start = 0 AND length(name) = 64
         ORDER BY name LIMIT ${LISTED}`,
        after,
      )
      for (const { name } of rows) yield name
      after = rows.at(-1)?.name
    }
  }

  /** PostgreSQL does not report how much of its disk is free. */
  async room(): Promise<number> {
    return Infinity
  }

  close(): Promise<void> {
    return this.#database.close()
  }

  async #query<Row>(text: string, ...parameters: unknown[]): Promise<Row[]> {
    const run = () => this.#database.query<Row>(text, [this.#store, ...parameters])
    try {
      return await run().catch(async (error: unknown) => {
        // The table is missing before the first file, and again after the restore of a dump from that time.
        if (codeOf(error) !== NO_SUCH_TABLE) throw error
        await this.#database.install('files', SCHEMA, false)
        return run()
      })
    } catch (error) {
      if (codeOf(error) === DISK_FULL) throw skerryError('FILES_FULL')
      throw skerryErrorFrom(
        error,
        'POSTGRES_UNAVAILABLE',
        `skerry.files gave the error ${codeOf(error)}`,
      )
    }
  }
}
