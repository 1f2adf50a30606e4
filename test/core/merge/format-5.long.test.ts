import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test, vi } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { SALE } from './fleet.ts'
import { PATH } from './shop.ts'

/** A data directory of format 5, in which 600 of 1,000 lamps were sold one by one. */
const ARCHIVE = fileURLToPath(new URL('../../released/d35538e8/ledger.tar.gz', import.meta.url))

test('a long ledger of format 5 is converted once, and goes on in format 6', async () => {
  const parent = scratchDir()
  execFileSync('tar', ['xzf', ARCHIVE, '-C', parent])
  const logger = { debug: vi.fn(), info: vi.fn(), warn: vi.fn(), error: vi.fn() }
  for (const left of [400, 399, 398]) {
    const node = await runningNode({ data: join(parent, 'ledger'), memory: false, logger })
    expect((await node.state.get(PATH))?.data).toEqual({ left })
    await node.state.add(PATH, SALE)
    await node.close()
  }
  const conversions = logger.info.mock.calls.filter(([, text]) => /is converted/.test(String(text)))
  expect(conversions.map(([about]) => about as unknown)).toEqual([{ from: 5, to: 6 }])
})
