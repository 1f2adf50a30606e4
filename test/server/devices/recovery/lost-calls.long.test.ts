import { expect, test } from 'vitest'
import { runAction } from '../../../../src/client.ts'
import { sell, visit } from './billing.ts'
import { opened } from './lost-calls.ts'
import { resume } from './seats.ts'

test('a call that has only met the pause is not in doubt after a second restore', async () => {
  const { node, ada } = await opened()
  const restore = await node.backup()
  await restore()
  await runAction(await ada.start(), 'sell/*', sell, { seat: 'a', ticket: 'waiting' })
  await (await visit(ada, node)).close()
  await restore()
  await resume(node)
  await ada.visit(node)
  expect(await node.dataAt('seats/a')).toMatchObject({ ticket: 'waiting' })
})
