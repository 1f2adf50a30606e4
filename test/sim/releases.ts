import type { Build } from '../../src/sim/cluster.ts'
import { randomPlan } from '../../src/sim/plans.ts'
import type { Scene } from '../../src/sim/scene.ts'
import type { Code } from '../../src/sim/season-machine.ts'
import { meteredPlan, thin } from '../../src/sim/scenes/thin.ts'
import type { LocalStore } from '../../src/store/local.ts'
import { nodeZlib } from '../../src/sync/link/zlib.ts'
import type { SyncOptions } from '../../src/sync/options.ts'
import type { LinkStatus } from '../../src/sync/status.ts'

/** The options of the office, and of its shops. */
const OFFICE: Partial<SyncOptions> = { zlib: nodeZlib, first: ['settings'] }
const SHOPS: readonly Partial<SyncOptions>[] = [
  { zlib: nodeZlib, compress: 'always' },
  { zlib: nodeZlib, compress: 'never' },
  { zlib: nodeZlib, metered: true, first: ['users/*'] },
]

const KINDS = ['compressed', 'plain', 'metered']

/** An office with one shop of each kind and release, under random faults. */
export function everyKindOfLink(released: Build): Scene {
  const options = [OFFICE, ...SHOPS, ...SHOPS]
  return {
    name: 'every-kind-of-link',
    summary:
      'an office with a compressed, a plain and a metered shop, and three such shops of 0.9.0',
    plan: (random) => {
      const plan = randomPlan(random, 'star')
      return {
        ...plan,
        ...meteredPlan(plan),
        size: options.length,
        sync: (own) => ({ ...own, ...options[Number(own.store.nodeId.slice(1))] }),
        build: (node) => (node > SHOPS.length ? released : undefined),
      }
    },
    begin: ({ nodes, world }) => ({
      check: async () => {
        const { links } = nodes[0]!.status!
        const kinds = nodes.slice(1).map(({ id }) => kindOf(links.find(({ peer }) => peer === id)))
        const expected = [...KINDS, ...KINDS]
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

/** The scene `thin`, in which at least one node runs the code of 0.9.0, and at least one does not. */
export function anyFleet(released: Build): Scene {
  return {
    ...thin,
    name: 'any-fleet',
    plan: (random) => {
      const plan = thin.plan(random)
      const chosen = Array.from({ length: plan.size }, () =>
        random.chance(0.3) ? released : undefined,
      )
      const place = random.below(plan.size)
      chosen[place] = released
      chosen[(place + 1 + random.below(plan.size - 1)) % plan.size] = undefined
      return { ...plan, build: (node) => chosen[node] }
    },
  }
}

/** The classes of 0.9.0, from its bundle. */
export async function releasedCode(): Promise<Code & Build> {
  const file = new URL('../../node_modules/skerry-released/classes-c1dcbf44.mjs', import.meta.url)
  const classes = (await import(file.href)) as { LocalStore: typeof LocalStore } & Omit<
    Code,
    'open'
  >
  return {
    State: classes.State,
    Sync: classes.Sync,
    open: (...given) => classes.LocalStore.open(...given),
    links: (options) => new classes.Sync(options),
  }
}
