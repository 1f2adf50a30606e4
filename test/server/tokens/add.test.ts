import { lstat, readFile, symlink, writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { run } from '../../cli/in-process.ts'
import { directory } from '../directory.ts'

const add = (file: string, words: string) =>
  run(['token', 'add', ...words.split(' ')], { SKERRY_TOKEN_FILE: file })

test('token add writes each permission and the expiry into the file of the variable, behind a symbolic link too', async () => {
  const dir = await directory()
  await writeFile(`${dir}/real`, '{"tokens":[],"anonymous":[]}')
  await symlink(`${dir}/real`, `${dir}/link`)
  const { stdout, stderr } = await add(
    `${dir}/link`,
    'ada --delete a/* --monitor --admin --expires 2030-01-31',
  )
  expect([stdout, stderr]).toEqual([
    expect.stringMatching(/^[0-9a-f]{64}\n$/),
    expect.stringContaining(`${dir}/link`),
  ])
  const permissions = [
    { verbs: ['delete'], paths: ['a/*'] },
    { verbs: ['monitor'], paths: ['**'] },
    { verbs: ['admin'], paths: ['**'] },
  ]
  expect(JSON.parse(await readFile(`${dir}/real`, 'utf8'))).toMatchObject({
    tokens: [{ name: 'ada', expires: '2030-01-31', rights: permissions }],
    anonymous: [],
  })
  expect((await lstat(`${dir}/link`)).isSymbolicLink()).toBe(true)
})

test('token add leaves the file to a command that is changing it', async () => {
  const file = `${await directory()}/tokens.json`
  await writeFile(`${file}.lock`, 'draft')
  expect(await add(file, 'ada --admin')).toMatchObject({
    stdout: '',
    stderr: expect.stringContaining('another command or server is editing it') as string,
  })
  expect(await readFile(`${file}.lock`, 'utf8')).toBe('draft')
})
