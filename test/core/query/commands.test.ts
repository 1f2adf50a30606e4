import { expect, test } from 'vitest'
import { SkerryCommand } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { shop } from './shop.ts'

test('count and watch take conditions', async () => {
  const given = ['articles/*', '--url', (await shop()).url, '--where', 'stock<20']
  const { stdout } = await run(['count', ...given, '--group-by', 'group', '--sum', 'stock'])
  expect(stdout).toBe('"coffee"\t1\t1\n"tea"\t2\t15\n')
  const watch = new SkerryCommand(['watch', ...given, '--order-by', 'stock', '--limit', '1'])
  expect(await watch.firstLine()).toMatch(/^articles\/mocha\t/)
})

test('list and count say on stderr when no index served a condition', async () => {
  const { url } = await shop({ index: { 'articles/*': ['group'] } })
  for (const command of ['list', 'count']) {
    const noted = async (where: string) =>
      (await run([command, 'articles/*', '--url', url, '--where', where])).stderr
    expect(await noted('group:tea')).toBe('')
    expect(await noted('colour:red')).toContain("read every entry of 'articles/*'")
  }
})
