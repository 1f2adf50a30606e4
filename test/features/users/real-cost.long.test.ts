import { readFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { SkerryCommand } from '../../cli/command.ts'
import { runningNode } from '../../server/running.ts'
import { bearer, account, tokenFileWith, tokenOf, trySignIn } from './fleet.ts'

test(
  'a password from stdin is hashed at the real cost, and sales overtake a flood of sign-ins',
  { timeout: 120_000 },
  async () => {
    const till = { name: 'till', token: tokenOf('till'), roles: ['cashier'] }
    const { path } = await tokenFileWith({ tokens: [till] })
    const skerry = (words: string, stdin: string) =>
      new SkerryCommand(
        [...words.split(' '), '--password-stdin', '--token-file', path],
        {},
        stdin,
      ).ending()
    expect(await skerry('person add ada --role cashier', 'first password\n')).toMatchObject({
      code: 0,
    })
    expect(await skerry('person password ada', 'second password\r\n')).toMatchObject({ code: 0 })
    const text = await readFile(path, 'utf8')
    expect(text).toContain('$scrypt$ln=15,r=8,p=3$')
    expect(text).not.toMatch(/first|second/)
    const node = await runningNode({ tokenFile: path })
    expect((await trySignIn(node, 'ada', 'second password')).status).toBe(200)

    const statuses: number[] = []
    const end = new AbortController()
    const flood = Array.from({ length: 70 }, async (_, n) => {
      const body = JSON.stringify({ name: `nobody ${n}`, password: 'a guess' })
      const options = { method: 'POST', body, signal: end.signal }
      statuses.push((await fetch(`${node.url}/_skerry/sign-in`, options)).status)
    })
    await expect.poll(() => statuses).toContain(429)
    const sale = { method: 'POST', body: '1', headers: bearer(till.token) }
    for (let n = 0; n < 5; n++) expect((await fetch(`${node.url}/sales/*`, sale)).status).toBe(200)
    // The line was full, and most of it still waits: unknown names are as dear as known ones.
    expect(statuses.filter((status) => status === 401).length).toBeLessThan(20)
    end.abort()
    await Promise.allSettled(flood)
  },
)

test('a script can add a removed name again, which gets a new id and a warning', async () => {
  const { path } = await tokenFileWith({ people: [await account('sam')] })
  const skerry = (words: string, stdin?: string) =>
    new SkerryCommand([...words.split(' '), '--token-file', path], {}, stdin).ending()
  await skerry('person remove sam')
  const { code, stderr } = await skerry(
    'person add sam --role cashier --password-stdin',
    'a new password',
  )
  expect([code, stderr]).toEqual([0, expect.stringContaining('The name was used before')])
  expect(await readFile(path, 'utf8')).toContain('"id": "sam-2"')
})
