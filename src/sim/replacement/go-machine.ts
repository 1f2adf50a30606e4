import { nodeAddress } from '../../features/pivot/protocol/address.ts'
import type { HttpAnswer } from '../../features/pivot/protocol/http.ts'
import { matches } from '../../core/path.ts'
import { wallNs } from '../env.ts'
import { Process } from '../process.ts'
import { GoServer, type PeerRequest } from './go-server.ts'
import type { Http } from './http.ts'
import type { Ledger } from './ledger.ts'
import { LEADER, type Machine, NODES, PORT, USERS } from './machine.ts'

/**
 * Simulates a server built on pivot, a Go replication library. The pivot protocol may lose some writes; this class
 * reports those writes to the simulation's checker.
 */
export class GoMachine extends GoServer implements Machine {
  readonly host: string
  readonly #http: Http
  readonly #ledger: Ledger
  readonly #process: Process

  constructor(host: string, http: Http, ledger: Ledger) {
    super({
      keys: [USERS, NODES],
      ...(host === LEADER ? { nodes: () => this.#registered() } : { leader: `${LEADER}:${PORT}` }),
    })
    this.host = host
    this.#http = http
    this.#ledger = ledger
    this.#process = new Process(http.network.world, host)
    http.listen({ process: this.#process, answer: (request) => this.answer(request) })
  }

  get address(): string {
    return `${this.host}:${PORT}`
  }

  async write(path: string, data: string | null): Promise<void> {
    if (data === null && !this.entries.has(path)) return
    this.#ledger.replaced(this.data(path))
    this.#ledger.record({ host: this.host, path, data, mustSurvive: data !== null })
    await (data === null ? this.delete(path) : this.set(path, data))
  }

  kill(): void {
    this.#http.kill(this.#process)
  }

  protected clock(): bigint {
    return wallNs(this.#http.network.world.nowMs)
  }

  protected async send(request: PeerRequest): Promise<HttpAnswer> {
    const sinceMs = this.#http.network.world.nowMs
    const headers = { ...request.headers, 'user-agent': 'Go-http-client/1.1' }
    const answer = await this.#http.request(this.#process, { ...request, headers })
    const isList = answer.status === 200 && request.url.endsWith(`/pivot/${USERS}`)
    if (isList) this.#ledger.fetched(this.host, sinceMs)
    return answer
  }

  #registered(): string[] {
    return [...this.entries].flatMap(([path, { data }]) =>
      matches(NODES, path) ? (nodeAddress(data) ?? []) : [],
    )
  }
}
