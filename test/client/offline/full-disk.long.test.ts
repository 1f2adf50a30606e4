import { rmSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { smallDisk } from '../../faults/small-disk.ts'
import { PATIENT } from '../../features/files/scene.ts'
import { tablet } from './tablet.ts'
import { KEEP, files, sellUntilFull, shop } from './room-scene.ts'

test(
  'on a disk that another program has filled, files and entries are evicted',
  PATIENT,
  async (context) => {
    const directory = smallDisk(6) ?? context.skip('no file system can be mounted')
    const node = await shop({}, 250_000)
    const device = tablet({ keep: KEEP, directory })
    await files(await device.visit(node)).toMatchObject({ missing: 0 })
    const client = await device.start()
    await client.get('articles/1')
    expect(() => writeFileSync(`${directory}/foreign`, Buffer.alloc(6 << 20))).toThrow('ENOSPC')
    const { sales, gaveWay } = await sellUntilFull(client, 100_000)
    expect(gaveWay).toEqual(['files', 'entries', 'keep'])
    expect(sales.length).toBeGreaterThan(25)
    const back = await device.start(node)
    await expect.poll(() => back.sync.state, PATIENT).toMatchObject({ online: true, pending: 0 })
    expect(await node.state.keys('sales/*')).toEqual(sales)
    rmSync(`${directory}/foreign`)
    await back.sync.caughtUp()
    expect(back.sync.state.complete).toBe(true)
  },
)
