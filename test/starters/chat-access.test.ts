import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import type { Filters } from '../../src/index.ts'
import { tokenOf } from '../features/files/scene.ts'
import { directory } from '../server/directory.ts'
import { runningNode } from '../server/running.ts'

// Not a static import: the starter's types need the installed package.
const ACCESS = new URL('../../starters/chat/access.ts', import.meta.url).href
const USERS = { ada: ['owner:crew', 'member:crew'], bob: ['member:crew'], cy: ['member:other'] }

test("the chat's members write and delete only as themselves, and only in their groups", async () => {
  const { filters, roles } = (await import(ACCESS)) as { filters: Filters; roles: object }
  const tokenFile = `${await directory()}/tokens.json`
  const tokens = Object.entries(USERS).map(([name, held]) => ({
    name,
    token: tokenOf(name),
    roles: ['user', ...held],
  }))
  await writeFile(tokenFile, JSON.stringify({ roles, tokens }))
  const { url } = await runningNode({ tokenFile, filters })
  const message = (by: string) => ({ by, text: 'Hello', arrived: 0 })

  for (const [user, method, path, data, status] of [
    ['ada', 'POST', 'groups/crew/messages/1', message('ada'), 200],
    ['bob', 'GET', 'groups/crew/messages/1', undefined, 200],
    ['bob', 'POST', 'groups/crew/messages/2', message('ada'), 403],
    ['bob', 'POST', 'groups/crew/messages/1', message('bob'), 403],
    ['bob', 'DELETE', 'groups/crew/messages/1', undefined, 403],
    ['cy', 'GET', 'groups/crew/messages/1', undefined, 403],
    ['cy', 'POST', 'groups/crew/messages/3', message('cy'), 403],
    ['bob', 'POST', 'groups/crew/names/bob', { name: 'Bob' }, 200],
    ['bob', 'POST', 'groups/crew/names/bob', { name: '  ' }, 400],
    ['bob', 'POST', 'groups/crew/names/ada', { name: 'Bob' }, 403],
    ['ada', 'POST', 'groups/crew/info', { name: 'Crew' }, 200],
    ['bob', 'POST', 'groups/crew/info', { name: 'Mine' }, 403],
    ['ada', 'POST', 'users/ada/read', { crew: 1 }, 200],
    ['bob', 'GET', 'users/ada/read', undefined, 403],
    ['ada', 'POST', 'users/ada/read', { ['x'.repeat(65)]: 1 }, 400],
    ['ada', 'POST', 'users/ada/read', { ...Array<number>(1001).fill(1) }, 400],
    ['bob', 'POST', 'groups/crew/typing/bob', { typing: true }, 400],
    ['bob', 'POST', 'groups/crew/messages/4', message('bob'), 200],
    ['bob', 'POST', 'groups/crew/messages/5', message('bob'), 200],
    ['cy', 'DELETE', 'groups/crew/messages/4', undefined, 403],
    ['bob', 'DELETE', 'groups/crew/messages/4', undefined, 204],
    ['ada', 'DELETE', 'groups/crew/messages/5', undefined, 204],
  ] as const) {
    const headers = { authorization: `Bearer ${tokenOf(user)}` }
    const response = await fetch(`${url}/${path}`, { method, headers, body: JSON.stringify(data) })
    expect(response.status, `${user}: ${method} ${path}: ${await response.text()}`).toBe(status)
  }
})
