import { expect, test } from 'vitest'
import { loggedAt, REPORT, withPendingConflict } from '../../client/offline/conflict-scene.ts'
import { serverOn } from './nodes.ts'
import { newName, withPostgres } from './scene.ts'

const postgres = withPostgres()

test("a device's conflict at any server reaches the dashboard of each, and outlasts that server", async () => {
  const name = newName()
  const servers = [await serverOn(postgres.url, { name }), await serverOn(postgres.url, { name })]
  await expect.poll(() => servers.some((server) => server.status().leads)).toBe(true)
  for (const server of servers) {
    const device = await withPendingConflict(server)
    expect((await device.visit(server)).sync.state.conflicts).toEqual([REPORT])
  }
  const both = ['{"note":"By Ada"}', '{"note":"By Ada"}']
  for (const server of servers) await expect.poll(() => loggedAt(server)).toEqual(both)
  for (const server of servers) await server.close()
  expect(await loggedAt(await serverOn(postgres.url, { name }))).toEqual(both)
})
