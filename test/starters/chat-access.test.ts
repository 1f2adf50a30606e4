import { cpSync, mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { startTestNode } from '../../src/testing.ts'
import { scratchDir } from '../cli/command.ts'
import { root } from '../repo/sources.ts'

const USERS = {
  ada: ['user', 'owner:crew', 'member:crew'],
  bob: ['user', 'member:crew'],
  cy: ['user', 'member:other'],
}

/** Imports the chat's model, roles and filters from a copy, in which their packages can be found. */
async function importRules(): Promise<object> {
  const dir = scratchDir()
  cpSync(join(root, 'starters/chat'), dir, { recursive: true })
  mkdirSync(join(dir, 'node_modules'))
  symlinkSync(root, join(dir, 'node_modules/skerry'))
  symlinkSync(join(root, 'node_modules/zod'), join(dir, 'node_modules/zod'))
  const { model } = (await import(join(dir, 'page/messages.ts'))) as { model: unknown }
  return { model, ...((await import(join(dir, 'access.ts'))) as object) }
}

test("the chat's members write and delete only as themselves, and only in their groups", async () => {
  await using world = await startTestNode(await importRules(), { users: USERS })
  const { url } = world.node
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
    ['bob', 'POST', 'groups/crew/names/bob', { name: '😀'.repeat(60) }, 200],
    ['bob', 'POST', 'groups/crew/names/bob', { name: 'Bob', more: 1 }, 400],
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
    const headers = { authorization: `Bearer ${world.users[user].token}` }
    const response = await fetch(`${url}/${path}`, { method, headers, body: JSON.stringify(data) })
    expect(response.status, `${user}: ${method} ${path}: ${await response.text()}`).toBe(status)
  }
})
