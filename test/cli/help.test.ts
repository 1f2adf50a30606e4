import { Command } from 'commander'
import { expect, test } from 'vitest'
import { addCommands } from '../../src/cli/commands.ts'

test('the help lists each command under a task', async () => {
  const program = new Command('skerry')
  await addCommands(program, '', '--help')
  const sections = program.helpInformation().split('\n\n')
  const under = (heading: string) =>
    sections.find((section) => section.startsWith(heading))?.match(/(?<=^ {2})\w+/gm)
  expect(under('Get started:')).toEqual(['serve', 'demo', 'new', 'help'])
  expect(under('Move and protect data:')).toEqual([
    'export',
    'import',
    'backup',
    'restore',
    'revert',
    'recover',
    'check',
  ])
  expect(under('Commands:')).toBeUndefined()
})
