import { expect, onTestFinished } from 'vitest'
import { createServer, type Server, type ServerOptions } from '../../src/index.ts'
import { restoreBackup } from '../../src/assembly/restore.ts'
import { Line } from '../features/files/line.ts'
import { scratchDir } from './command.ts'
import { run } from './in-process.ts'

export const ALL_IS_WELL = /^All is well\. All \d nodes are linked and in step/

export async function pricesAt({ state }: Server): Promise<Record<string, unknown>> {
  return Object.fromEntries((await state.list('prices/*')).map(({ path, data }) => [path, data]))
}

async function started(options: ServerOptions, create = createServer): Promise<Server> {
  const node = await create({ port: 0, data: scratchDir(), ...options })
  onTestFinished(() => node.close())
  await node.listen()
  return node
}

/** An office whose shops pull `prices/*` and push their sales. They find it again when it starts on other data. */
export class Office {
  server!: Server
  #line!: Line
  readonly #options: ServerOptions

  constructor(options: ServerOptions) {
    this.#options = options
  }

  static async open(options: ServerOptions = {}, create = createServer): Promise<Office> {
    const office = new Office(options)
    office.server = await started({ id: 'office', ...options }, create)
    office.#line = await Line.to(office.server, onTestFinished)
    return office
  }

  get state(): Server['state'] {
    return this.server.state
  }

  shop(id: string, options: ServerOptions = {}, create = createServer): Promise<Server> {
    const keys = [
      { path: 'prices/*', direction: 'pull' },
      { path: `sales/${id}/*`, direction: 'push' },
    ] as const
    return started({ id, leader: this.#line.url, keys: [...keys], ...options }, create)
  }

  async start(data: string, options: ServerOptions = {}, create = createServer): Promise<void> {
    await this.server.close()
    this.server = await started({ id: 'office', ...this.#options, data, ...options }, create)
    this.#line.target = this.server.url
  }

  async backup(): Promise<string> {
    const backup = scratchDir()
    await this.server.backupTo(backup)
    return backup
  }

  async restore(
    backup: string,
    options: ServerOptions = {},
    create = createServer,
  ): Promise<string> {
    const data = scratchDir()
    await restoreBackup(backup, data)
    await this.start(data, options, create)
    return data
  }

  ask(...args: string[]) {
    return run([...args, '--url', this.server.url])
  }

  async saysSoon(verdict: RegExp): Promise<void> {
    await expect.poll(async () => (await this.ask('status', '--check')).stdout).toMatch(verdict)
  }
}
