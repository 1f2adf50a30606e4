import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { WebSocket } from 'ws'
import { type Client, connect } from '../../../src/client.ts'
import { createServer, type Server } from '../../../src/index.ts'
import { restoreBackup } from '../../../src/assembly/restore.ts'
import { Random } from '../../../src/sim/random.ts'
import { scratchDir } from '../../cli/command.ts'
import { NOWHERE } from '../../client/offline/tablet.ts'
import { releasedBuild, releasedClient } from '../../released/builds.ts'
import { Model, PATHS, seeds, stepsOf, type Stop } from './model.ts'

// The model on real nodes, links and offline clients. The old app runs release 0.9.0, and so does one shop at first.

test.each(seeds(2))(
  'a fleet keeps all edits through a migration, a restore and retirement, seed %i',
  async (seed) => {
    const [oldBuild, oldClient] = [
      await releasedBuild('c1dcbf44'),
      await releasedClient('c1dcbf44'),
    ]
    const random = new Random(seed)
    const model = new Model(random, 1)
    const sites = ['office', 'north', 'south'].map((id) => {
      return { id, data: scratchDir(), version: 0, node: undefined as Server | undefined }
    })
    const [office, north] = [sites[0]!, sites[1]!]
    const devices = [0, 1, 2, 3].map(() => ({ directory: scratchDir(), version: 0 }))
    let isRetired = false
    const stopAll = async () => {
      for (const { node } of sites.toReversed()) await node?.close()
    }
    onTestFinished(stopAll)

    /** Restarts all nodes. Each shop is linked with this probability. */
    async function deploy(linked: number) {
      await stopAll()
      for (const site of sites) {
        const { id, data, version } = site
        site.node = await (version > 0 ? createServer : oldBuild.createServer)({
          ...{ id, data, port: 0 },
          ...(site !== office && { leader: random.chance(linked) ? office.node!.url : NOWHERE }),
          ...(version > 0 && { migrations: { 'stops/*': stepsOf(version, isRetired) } }),
        })
        await site.node.listen()
      }
    }

    async function withApp(
      { directory, version }: (typeof devices)[number],
      url: string,
      use: (app: Client) => Promise<unknown>,
    ) {
      const options = { offline: 'stops', keep: ['stops/*'], directory, WebSocket }
      const app =
        version > 0
          ? connect(url, { ...options, migrations: { 'stops/*': stepsOf(version) } })
          : oldClient.connect(url, options)
      try {
        await use(app)
      } finally {
        await app.close()
      }
    }

    const visit = (device: (typeof devices)[number]) => {
      const { node } = random.pick(sites.filter(({ version }) => version >= device.version))
      return withApp(device, node!.url, async (app) => {
        await app.sync.caughtUp()
        // A node refuses a change to an entry that it knows as deleted.
        for (const { error, write } of app.sync.state.refused) {
          expect(error.code).toBe('SKERRY_NOT_FOUND')
          const earlier = model.accepted.filter(({ path }) => path === write.path)
          expect(earlier.map(({ kind }) => kind)).toContain('delete')
          const refused = earlier.find(({ stamp }) => stamp === write.stamp)
          if (refused) model.accepted.splice(model.accepted.indexOf(refused), 1)
        }
      })
    }

    async function edit(app: Client, version: number, path: string) {
      const write = model.write(version, (await app.get(path))?.data as Stop | undefined)
      if (write.kind === 'delete' || (write.kind === 'patch' && random.chance(0.15))) {
        // An app can't read the timestamp of its delete, so a set just before it gives its place in the order.
        await app.set(path, {})
        const { created, updated } = (await app.get(path))!
        await app.delete(path)
        model.accepted.push({ path, stamp: updated || created, kind: 'delete' })
        return
      }
      await app[write.kind](path, write.body as never)
      const { created, updated } = (await app.get(path))!
      model.accepted.push({ path, stamp: updated || created, ...write })
    }

    async function work() {
      for (const device of devices) {
        if (random.chance(0.6)) await visit(device)
        await withApp(device, NOWHERE, async (app) => {
          for (let n = 0; n < 2; n++) await edit(app, device.version, random.pick(PATHS))
        })
      }
    }

    const settled = () =>
      expect
        .poll(async () => {
          for (const { node } of sites)
            for (const path of PATHS)
              model.check(path, (await node!.state.get(path))?.data as Stop, isRetired)
          return true
        })
        .toBe(true)

    await deploy(1)
    for (const path of PATHS) {
      const write = model.write(0)
      await office.node!.state.set(path, write.body)
      model.accepted.push({ path, stamp: 0n, ...write })
    }
    for (const { node } of sites)
      await expect.poll(() => node!.state.list('stops/*')).toHaveLength(3)
    for (const device of devices) await visit(device)
    await work()
    const backup = join(scratchDir(), 'backup')
    await office.node!.backupTo(backup)

    office.version = devices[0]!.version = 1
    await deploy(0.3)
    await work()
    await work()
    await deploy(1)
    for (const device of devices) await visit(device)
    await settled()

    // The office goes back to before the migration, and accepts writes before its shops return.
    office.data = scratchDir()
    await restoreBackup(backup, office.data)
    north.version = devices[1]!.version = 1
    await deploy(0.3)
    await work()

    await deploy(1)
    for (const device of devices) await visit(device)
    await settled()

    sites[2]!.version = 1
    await deploy(1)
    await work()
    isRetired = true
    await deploy(1)
    for (const device of devices) await visit(device)
    await settled()
  },
)
