import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { Build } from '../../src/sim/cluster.ts'
import { override } from '../../src/sim/override.ts'
import { randomPlan } from '../../src/sim/plans.ts'
import type { Scene } from '../../src/sim/scene.ts'
import type { Code } from '../../src/sim/season-machine.ts'
import { meteredPlan, thin } from '../../src/sim/scenes/thin.ts'
import { pathOfVersionKey, unpackStored } from '../../src/store/layout.ts'
import type { LocalStore } from '../../src/store/local.ts'
import type { Store } from '../../src/store/store.ts'
import { isVersionStep, type StoreEngine, type StoreStep } from '../../src/store/store-engine.ts'
import { nodeZlib } from '../../src/sync/link/zlib.ts'
import type { SyncOptions } from '../../src/sync/options.ts'
import type { LinkStatus } from '../../src/sync/status.ts'
import type { FIRST_RELEASES, RELEASES } from '../released/builds.ts'

type Release = (typeof FIRST_RELEASES)[number]

/** The classes that the bundles don't export, by their names there, which are fixed like the bundles. */
const EXPORTS: Readonly<Record<(typeof RELEASES)[number], string>> = {
  '2a2224f': 'export { yt as LocalStore, wa as Sync }',
  '7deacef': 'export { Qt as LocalStore, Lf as Sync }',
  af1b43ed: 'export { State }',
  d35538e8: '',
  '26987e77': '',
  f2f22282: '',
  '5e9ff9c4': '',
  '4de540a1': '',
  c3c8d1a7: '',
  abd2df5e: '',
}

/** The options of the office, and of its shops that run this version. */
const OFFICE: Partial<SyncOptions> = { zlib: nodeZlib, first: ['settings'] }
const SHOPS: readonly Partial<SyncOptions>[] = [
  { zlib: nodeZlib, compress: 'always' },
  { zlib: nodeZlib, compress: 'never' },
  { zlib: nodeZlib, metered: true, first: ['users/*'] },
]

/** An office with one shop of each kind, under random faults. */
export function everyKindOfLink(releases: readonly Build[]): Scene {
  const options = [OFFICE, ...SHOPS]
  return {
    name: 'every-kind-of-link',
    summary: 'an office with a compressed, a plain and a metered shop, and one of each release',
    plan: (random) => {
      const plan = randomPlan(random, 'star')
      return {
        ...plan,
        ...meteredPlan(plan),
        size: options.length + releases.length,
        sync: (own) => ({ ...own, ...options[Number(own.store.nodeId.slice(1))] }),
        build: (node) => releases[node - options.length],
      }
    },
    begin: ({ nodes, world }) => ({
      check: async () => {
        const { links } = nodes[0]!.status!
        const kinds = nodes.slice(1).map(({ id }) => kindOf(links.find(({ peer }) => peer === id)))
        const expected = ['compressed', 'plain', 'metered', ...releases.map(() => 'plain')]
        if (kinds.join() !== expected.join()) world.fail('terms', `the links are ${kinds.join()}`)
        await world.run(0)
      },
    }),
  }
}

function kindOf(link: LinkStatus | undefined): string {
  if (link === undefined) return 'down'
  return link.metered ? 'metered' : link.compressed ? 'compressed' : 'plain'
}

/** The scene `thin`, in which at least one node runs the code of a release, and at least one does not. */
export function anyFleet(releases: readonly Build[]): Scene {
  return {
    ...thin,
    name: 'any-fleet',
    plan: (random) => {
      const plan = thin.plan(random)
      const chosen = Array.from({ length: plan.size }, () =>
        random.chance(0.3) ? random.pick(releases) : undefined,
      )
      const released = random.below(plan.size)
      chosen[released] = random.pick(releases)
      chosen[(released + 1 + random.below(plan.size - 1)) % plan.size] = undefined
      return { ...plan, build: (node) => chosen[node] }
    },
  }
}

async function classesOf(release: keyof typeof EXPORTS) {
  const bundle = fileURLToPath(
    new URL(`../../node_modules/skerry-released/skerry-${release}.mjs`, import.meta.url),
  )
  const file = bundle.replace(/\.mjs$/, '-classes.mjs')
  // Another process may be importing the file.
  writeFileSync(`${file}.${process.pid}`, `${readFileSync(bundle, 'utf8')}\n${EXPORTS[release]}`)
  renameSync(`${file}.${process.pid}`, file)
  return (await import(file)) as { LocalStore: typeof LocalStore } & Omit<Code, 'open'>
}

/** The code of a release with counts; by default, of the first one. */
export async function countingCode(release: 'af1b43ed' | 'd35538e8' = 'af1b43ed'): Promise<Code> {
  const { LocalStore, State, Sync } = await classesOf(release)
  return { State, Sync, open: (...given) => LocalStore.open(...given) }
}

/** The store and the links of a release, from its bundle. */
export async function releasedCode(release: Release): Promise<Build> {
  const classes = await classesOf(release)
  return {
    open: async (engine, env, options) =>
      withGlobDeletes(await classes.LocalStore.open(mirrored(engine), env, options)),
    links: (options) => new classes.Sync(options),
  }
}

/** Releases keep entries as plain records. Each gets a copy in today's form, which only the checkers read. */
function mirrored(engine: StoreEngine): StoreEngine {
  const write = engine.write.bind(engine)
  const copyOf = (step: StoreStep): StoreStep[] => {
    if (isVersionStep(step)) return []
    const path = pathOfVersionKey(step.key)
    if (path === undefined) return []
    return [{ path, old: engine.held(path), ...(step.value && { held: unpackStored(step.value) }) }]
  }
  return Object.assign(engine, {
    write: (steps: readonly StoreStep[], shown?: () => void) =>
      write([...steps, ...steps.flatMap(copyOf)], shown),
  })
}

/** The first release deletes by glob above its store: it lists the entries, and deletes each. */
function withGlobDeletes(opened: Store): Store {
  if (opened.deleteAll !== undefined) return opened
  return override(opened, {
    deleteAll: async (store, glob: string, allow: (path: string) => void) => {
      const { entries } = await store.list(glob)
      await store.write(entries.map(({ path }) => ({ path, decide: () => (allow(path), null) })))
    },
  })
}
