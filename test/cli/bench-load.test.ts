import { expect, onTestFinished, test } from 'vitest'
import { Load } from '../../src/cli/bench/load.ts'
import { runningNode } from '../server/running.ts'

test('a measurement that is shorter than an answer lasts until there is one', async () => {
  const { url } = await runningNode()
  const load = new Load({ url, path: 'bench' }, 1e-6, new AbortController().signal)
  onTestFinished(() => load.close())
  expect((await load.writes()).perSecond).toBeGreaterThan(0)
})
