import { shownAddresses } from '../../core/address.ts'
import { randomBytes } from 'node:crypto'
import { Remote } from '../remote.ts'
import { stopRequest } from '../stop.ts'
import { table } from '../table.ts'
import type { BenchFlags } from './flags.ts'
import { CONNECTIONS, type Figures, Load, SUBSCRIBERS, WRITERS } from './load.ts'
import { type Side, startBare, startNode } from './side.ts'
import { writeErr, writeOut } from '../output.ts'

/** A route that every authenticated caller may use, to test address and token before measuring. */
const PERMISSIONS = '/?api=rights'

const MEASUREMENTS = ['writes', 'reads', 'deliveries'] as const

interface Comparison {
  readonly name: (typeof MEASUREMENTS)[number]
  readonly ours: Figures
  readonly bare: Figures
  readonly ratio: number
}

export async function bench(main: string, flags: BenchFlags): Promise<void> {
  const { against, seconds } = flags
  const remote = against === undefined ? undefined : new Remote({ ...flags, url: against })
  await remote?.ask('GET', PERMISSIONS)
  const token = remote?.token
  const stop = new AbortController()
  void stopRequest().then(() => stop.abort())
  const path = `bench-${randomBytes(4).toString('hex')}`
  const sides: Side[] = []
  try {
    const url = remote?.url ?? (await ownNode(main, sides))
    const bare = await startBare(main)
    sides.push(bare)
    if (against !== undefined)
      note(`writes below '${path}/' at ${shownAddresses(url)}, and deletes that at the end`)
    const target = { url, path, ...(token !== undefined && { token }) }
    const ours = new Load(target, seconds, stop.signal)
    const beside = new Load({ url: bare.url, path }, seconds, stop.signal)
    print(flags, shownAddresses(url), await compare(ours, beside, path))
  } finally {
    for (const side of sides) await side.stop()
  }
}

async function ownNode(main: string, sides: Side[]): Promise<string> {
  const node = await startNode(main)
  sides.push(node)
  note(`measures a node of its own, which keeps its data in ${node.dir} until the end`)
  return node.url
}

async function compare(ours: Load, bare: Load, path: string): Promise<Comparison[]> {
  const comparisons: Comparison[] = []
  try {
    for (const name of MEASUREMENTS) {
      const figures = { ours: await ours[name](), bare: await bare[name]() }
      const ratio = figures.ours.perSecond / figures.bare.perSecond
      comparisons.push({ name, ...figures, ratio })
    }
  } finally {
    await bare.close()
    await ours.clean().catch((error: unknown) => {
      note(
        `what it wrote may still be below '${path}/'; delete '${path}/writes/*', '${path}/live/*'`,
      )
      throw error
    })
  }
  return comparisons
}

function print({ json, seconds }: BenchFlags, url: string, comparisons: Comparison[]): void {
  if (json === true) {
    const load = { connections: CONNECTIONS, subscribers: SUBSCRIBERS, writers: WRITERS }
    writeOut(`${JSON.stringify({ url, seconds, ...load, comparisons })}\n`, true)
    return
  }
  const rows = comparisons.map(({ name, ours, bare, ratio }) => [
    name,
    rate(ours),
    rate(bare),
    ratio.toFixed(2),
    `${ours.p99Ms.toFixed(1)} ms`,
    `${bare.p99Ms.toFixed(1)} ms`,
  ])
  const head = ['', 'node', 'bare loop', 'ratio', 'node p99', 'bare p99']
  const lines = [
    ...table([head, ...rows]),
    `writes and reads over ${CONNECTIONS} connections; deliveries to ${SUBSCRIBERS} subscribers of ${WRITERS} writers;`,
    'the bare loop is node:http and ws on this machine: it keeps nothing and syncs no disk.',
  ]
  writeOut(`${lines.join('\n')}\n`)
}

function rate({ perSecond }: Figures): string {
  return `${Math.round(perSecond).toLocaleString('en')}/s`
}

function note(line: string): void {
  writeErr(`bench: ${line}\n`)
}
