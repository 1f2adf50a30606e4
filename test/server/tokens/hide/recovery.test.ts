import { expect, test } from 'vitest'
import type { ServerOptions } from '../../../../src/index.ts'
import { backedUp } from './recovery-scene.ts'

test.each<[string, ServerOptions['filters'], string[]]>([
  ['', {}, []],
  [' that is trusted', {}, ['--trust', 'ada']],
  [' under a write filter', { 'parts/*': { write: (_path, data: object) => data } }, []],
])(
  "a technician's copy%s returns, keeps the node's price, and is listed",
  async (_, filters, flags) => {
    const { node, restore, ada } = await backedUp({ filters })
    await node.state.patch('parts/pump', { stock: 2, cents: 800 })
    await node.state.set('parts/hose', { stock: 3, cents: 50 })
    await ada.visit(node)
    await restore()
    await ada.visit(node)
    const { stdout } = await node.recover(...flags)
    expect(await node.dataAt('parts/pump')).toEqual({ stock: 2, cents: 700 })
    expect(await node.dataAt('parts/hose')).toEqual({ stock: 3 })
    expect(stdout).toMatch(/incomplete\tparts\/pump/)
    expect(stdout).toMatch(/incomplete\tparts\/hose/)
  },
)

test.each(['together', 'later'])(
  "the office's older copy has the only price, and comes %s",
  async (when) => {
    const { node, restore, ada, olga } = await backedUp()
    await node.state.patch('parts/pump', { cents: 800 })
    await (await olga.visit(node)).close()
    await node.state.patch('parts/pump', { stock: 2 })
    await ada.visit(node)
    await restore()
    await ada.visit(node)
    if (when === 'later') await node.recover()
    await olga.visit(node)
    const { stdout } = await node.recover()
    if (when === 'later') expect(stdout).toMatch(/conflict\tparts\/pump[^]*"cents":800/)
    expect(await node.dataAt('parts/pump')).toEqual({
      stock: 2,
      cents: when === 'later' ? 700 : 800,
    })
  },
)
