import { readFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { officeWith } from './fleet.ts'
import { AdminApi, managedOffice, TOKENS } from './managed.ts'

test.each([
  ['ln=15,r=8,p=3', 'by default', () => officeWith({ tokens: TOKENS }, { managePeople: true })],
  ['ln=2,r=8,p=1', 'if its Env says so', () => managedOffice([])],
])('a node hashes passwords with %s %s', async (cost, _, start) => {
  const { office, path } = await start()
  const api = new AdminApi(office)
  const code = await api.add('ada')
  expect(await readFile(path, 'utf8')).toContain(cost)
  expect(await api.redeem(code, 'ada')).toBe(200)
  expect(await readFile(path, 'utf8')).toContain(cost)
})
