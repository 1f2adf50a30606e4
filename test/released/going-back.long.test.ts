import { expect, test } from 'vitest'
import { WebSocket } from 'ws'
import { connect } from '../../src/client.ts'
import { createServer } from '../../src/index.ts'
import { scratchDir } from '../cli/command.ts'
import { NOWHERE } from '../client/offline/tablet.ts'
import { releasedBuild, releasedClient } from './builds.ts'
import { dataAt, listening } from './stored.ts'

test('a node and a device with unsent writes go back to 0.9.0, and are upgraded again', async () => {
  const current = { createServer, connect }
  const old = { ...(await releasedBuild('c1dcbf44')), ...(await releasedClient('c1dcbf44')) }
  const data = scratchDir()
  const options = { offline: 'till', directory: scratchDir(), keep: ['stock/*'], WebSocket }

  for (const [round, release] of [current, old, current].entries()) {
    const node = await listening(release.createServer({ data, port: 0 }))
    const online = release.connect(node.url, options)
    if (round === 0) await online.set('stock/oil', { sold: 0, round })
    await online.sync.caughtUp()
    expect(await dataAt(node, 'stock/oil')).toEqual({ sold: round, round })
    expect(online.sync.state.setAside ?? 0).toBe(0)
    expect(await online.close()).toBe(0)
    await node.close()

    const offline = release.connect(NOWHERE, options)
    expect((await offline.get('stock/oil'))?.data).toEqual({ sold: round, round })
    await offline.add('stock/oil', { sold: 1 })
    await offline.patch('stock/oil', { round: round + 1 })
    expect(await offline.close()).toBe(2)
  }
})
