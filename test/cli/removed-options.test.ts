import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createServer } from '../../src/index.ts'
import { scratchDir } from './command.ts'
import { run } from './in-process.ts'

const REDIS = 'redis://:hunter2@127.0.0.1:1'

const removal = (label: string, step: string) => ({
  code: 2,
  stderr: expect.stringMatching(
    `^SKERRY_OPTION_REMOVED: '${label}' was removed: (?!.*hunter2).*${step}`,
  ) as string,
})

test.each([
  ['redis', '--redis', 'SKERRY_REDIS', 'skerry restore redis://'],
  ['redisName', '--redis-name', 'SKERRY_REDIS_NAME', 'skerry restore redis://'],
  ['redisDurability', '--redis-durability', 'SKERRY_REDIS_DURABILITY', 'skerry restore redis://'],
  ['strict', '--strict', 'SKERRY_STRICT', 'leave it out'],
])(
  '%s fails with its step in every form, and no node starts',
  async (name, flag, variable, step) => {
    const data = join(scratchDir(), 'data')
    const config = join(scratchDir(), 'skerry.json')
    writeFileSync(config, JSON.stringify({ [name]: REDIS }))
    const serve = ['serve', '--data', data, '--port', '0']

    expect(await run([...serve, flag, REDIS])).toMatchObject(removal(flag, step))
    expect(await run([...serve, `${flag}=${REDIS}`])).toMatchObject(removal(flag, step))
    expect(await run(serve, { [variable]: REDIS })).toMatchObject(removal(variable, step))
    expect(await run([...serve, '--config', config])).toMatchObject(
      removal(`${name} of skerry.json`, step),
    )
    await expect(createServer({ data, [name]: REDIS })).rejects.toThrow(step)
    expect(existsSync(data)).toBe(false)
  },
)

test('the order of a limit is refused, since the default would delete other entries', async () => {
  const limit = { count: 1, order: 'asc' }
  await expect(createServer({ memory: true, filters: { 'a/*': { limit } } })).rejects.toMatchObject(
    {
      code: 'SKERRY_OPTION_UNKNOWN',
      message: expect.stringContaining('order') as string,
    },
  )
})
