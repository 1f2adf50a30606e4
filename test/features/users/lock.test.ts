import { rmSync, writeFileSync } from 'node:fs'
import { readdir, readFile, utimes, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { expect, test } from 'vitest'
import { editAccounts } from '../../../src/features/users/server/accounts/files.ts'
import { account, tokenFileWith } from './fleet.ts'

const ada = await account('ada')

test('concurrent edits all take effect', async () => {
  const { path } = await tokenFileWith({})
  const names = [...'abcdef']
  await Promise.all(
    names.map((name) => editAccounts(path, (accounts) => accounts.add({ ...ada, name }))),
  )
  expect(await editAccounts(path, ({ people }) => people.map(({ name }) => name).sort())).toEqual(
    names,
  )
})

test('the lock of a killed process expires', async () => {
  const { path } = await tokenFileWith({})
  await writeFile(`${path}.lock`, '')
  await utimes(`${path}.lock`, 1, 1)
  await editAccounts(path, (accounts) => accounts.add(ada))
  expect(await readdir(dirname(path))).toEqual(['tokens.json', 'tokens.json.state'])
})

test("an edit that has lost its lock writes nothing, and leaves the new owner's lock", async () => {
  const { path } = await tokenFileWith({})
  const edit = editAccounts(path, (accounts) => {
    rmSync(`${path}.lock`)
    writeFileSync(`${path}.lock`, '')
    accounts.add(ada)
  })
  await expect(edit).rejects.toMatchObject({ code: 'SKERRY_TOKEN_FILE_BUSY' })
  expect(await readFile(path, 'utf8')).not.toContain('ada')
  expect(await readdir(dirname(path))).toEqual(['tokens.json', 'tokens.json.lock'])
})
