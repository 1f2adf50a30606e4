import { rmSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface, type Interface } from 'node:readline'
import { skerryError } from '../../core/errors.ts'
import { stopRequest } from '../stop.ts'
import type { Trio } from './divergence.ts'
import { NodeProcess } from './node.ts'
import { LinkProxy } from '../../testing/proxy.ts'
import { Screen } from './screen.ts'
import { Story } from './story.ts'
import { isInBackground } from './terminal.ts'

export interface DemoFlags {
  readonly once?: true
  readonly port: number
}

export class Demo {
  readonly #main: string
  readonly #flags: DemoFlags
  readonly #screen = new Screen(process.stdout, process.env)
  readonly #processes: NodeProcess[] = []
  readonly #nodeFailure = Promise.withResolvers<never>()
  #proxy: LinkProxy | undefined
  #dir: string | undefined
  #input: Interface | undefined
  #stopping = false

  constructor(main: string, flags: DemoFlags) {
    this.#main = main
    this.#flags = flags
    // A node that ends after the demo must not cause an unhandled rejection.
    this.#nodeFailure.promise.catch(() => undefined)
  }

  async run(): Promise<void> {
    const stop = stopRequest()
    // Clean up after a second signal or an uncaught error too.
    process.once('exit', () => this.#cleanUpNow())
    const interrupted = stop.then(() => {
      throw skerryError('DEMO_FAILED', 'it was stopped before its end')
    })
    try {
      await Promise.race([this.#play(), interrupted, this.#nodeFailure.promise])
      if (this.#flags.once !== true) await Promise.race([stop, this.#nodeFailure.promise])
    } finally {
      await this.#cleanUp()
    }
  }

  async #play(): Promise<void> {
    const screen = this.#screen
    screen.title('Skerry: three nodes, real data, and a link that breaks')
    const nodes = await this.#start()
    await new Story(screen, nodes, this.#proxy!).run()
    screen.good('Converged: the three nodes are equal, and nothing that was acknowledged is lost.')
    if (this.#flags.once !== true) this.#invite(nodes)
    else screen.line(`Without --once the nodes stay up, with a dashboard at ${nodes.leader.url}`)
  }

  async #start(): Promise<Trio<NodeProcess>> {
    this.#screen.step('Start a leader and two nodes: three processes, each with a disk of its own')
    this.#dir = await mkdtemp(join(tmpdir(), 'skerry-demo-'))
    const leader = await this.#node('leader', 0)
    this.#proxy = await LinkProxy.open(leader.url)
    const [north, south] = await Promise.all([
      this.#node('north', 1, this.#proxy.url),
      this.#node('south', 2, this.#proxy.url),
    ])
    const through = 'follows the leader, through a proxy that can cut the link'
    this.#screen.table([
      ['leader', leader.url, `pid ${leader.pid}`, ''],
      ['north', north.url, `pid ${north.pid}`, through],
      ['south', south.url, `pid ${south.pid}`, through],
    ])
    return { leader, north, south }
  }

  #node(name: string, offset: number, leader?: string): Promise<NodeProcess> {
    if (this.#stopping) throw skerryError('DEMO_FAILED', 'it was stopped before its end')
    const port = this.#flags.port === 0 ? 0 : this.#flags.port + offset
    const dir = join(this.#dir!, name)
    const start = { name, main: this.#main, port, dir, ...(leader && { leader }) }
    const node = new NodeProcess(start)
    this.#processes.push(node)
    node.failed().catch(this.#nodeFailure.reject)
    return node.listening()
  }

  #invite({ leader, north, south }: Trio<NodeProcess>): void {
    const screen = this.#screen
    screen.step('Your turn: the nodes stay up until you press Ctrl-C')
    screen.table([
      ['read on the leader', `curl ${leader.url}/countries/FR`],
      ['write on north', `curl -d '{"name":"Atlantis"}' ${north.url}/countries/XA`],
      ['read it on south', `curl ${south.url}/countries/XA`],
      ['delete it there', `curl -X DELETE ${south.url}/countries/XA`],
      ['list everything', `curl '${north.url}/countries/*'`],
      ['see the links', `curl ${south.url}/_skerry/status`],
    ])
    screen.good(`Open ${leader.url} in a browser to see the dashboard.`)
    this.#offerToCut(this.#proxy!)
  }

  /** Cuts and heals the link in turn, at each line of input. The demo goes on if the input ends. */
  #offerToCut(proxy: LinkProxy): void {
    let isCut = false
    if (isInBackground()) {
      this.#screen.line('Start the demo in the foreground to cut the link yourself.')
      return
    }
    const input = createInterface({ input: process.stdin })
    this.#input = input
    // After Ctrl-Z, the demo may go on in the background.
    const continued = (): void => void (isInBackground() ? input.pause() : input.resume())
    process.on('SIGCONT', continued)
    input.on('close', () => process.off('SIGCONT', continued))
    this.#screen.line('Press Enter here to cut the leader off again, and watch it there.')
    input.on('line', () => {
      isCut = !isCut
      if (isCut) {
        proxy.cut()
        this.#screen.line('The link is cut. Write on any node, then press Enter to heal it.')
      } else {
        proxy.heal()
        this.#screen.line('The link is healed, and the nodes catch up. Press Enter to cut it.')
      }
    })
  }

  async #cleanUp(): Promise<void> {
    this.#stopping = true
    this.#input?.close()
    this.#proxy?.close()
    await Promise.all(this.#processes.map((node) => node.stop()))
    this.#cleanUpNow()
  }

  #cleanUpNow(): void {
    this.#stopping = true
    for (const node of this.#processes) node.kill()
    if (this.#dir !== undefined) rmSync(this.#dir, { recursive: true, force: true })
  }
}
