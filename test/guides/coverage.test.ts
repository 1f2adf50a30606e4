import { Command } from 'commander'
import { expect, test } from 'vitest'
import { addCommands } from '../../src/cli/commands.ts'
import { toOptionName } from '../../src/cli/option-name.ts'
import { isRemoved } from '../../src/core/removed.ts'
import { read } from '../repo/sources.ts'
import { blocks, blocksOf, isNamed, NOT_RUN, PAGES, RUN_ELSEWHERE } from './blocks.ts'

test('each block of the manual has a test, or a reason in blocks.ts', () => {
  expect(PAGES.flatMap((page) => read(page).match(/```|~~~/g) ?? [])).toHaveLength(
    2 * blocks.length,
  )
  expect(blocksOf(undefined)).toEqual([])
})

test('each exception names a block, and its test reads that page', () => {
  const rows = [...RUN_ELSEWHERE, ...NOT_RUN]
  expect(rows.filter((row) => !blocks.some((block) => isNamed(block, row)))).toEqual([])
  expect(RUN_ELSEWHERE.filter(([page, , file]) => !read(file).includes(page))).toEqual([])
})

test('each block of JSON is valid', () => {
  for (const { code, place } of blocksOf('json'))
    expect(() => void JSON.parse(code), place).not.toThrow()
})

const allBelow = (command: Command): Command[] => [command, ...command.commands.flatMap(allBelow)]

/** Builds the real parser of the command line, without its actions. */
async function parser(name?: string): Promise<Command> {
  const silent = { writeOut() {}, writeErr() {} }
  const program = new Command('skerry').version('0').exitOverride().configureOutput(silent)
  await addCommands(program, '', name)
  for (const command of allBelow(program))
    if (command.commands.length === 0) command.action(() => {})
  return program
}

const WORD = /(?:'[^']*'|"(?:\\.|[^"\\])*"|[^\s'"|&;<>#)])+/g

/** A call begins a line, or follows `do`, `until`, `env`, a variable, or the name of Docker's service. */
const CALL = new RegExp(
  String.raw`(?:^|\b(?:do|until|env|skerry) |^\w+=\S+ )skerry((?: +${WORD.source})+)`,
  'gm',
)

/** Lists the parser's complaints about the calls in the texts, except those with a tolerated code. */
async function complaints(texts: string[], ...tolerated: string[]): Promise<string[]> {
  const found: string[] = []
  for (const [, call = ''] of texts.flatMap((text) => [...text.matchAll(CALL)])) {
    const args = call.match(WORD)!.map((word) => word.replace(/^(['"])(.*)\1$/s, '$2'))
    try {
      await (await parser(args[0])).parseAsync(args, { from: 'user' })
    } catch (error) {
      const { code, message } = error as Error & { code?: string }
      if (!['version', ...tolerated].some((name) => code === `commander.${name}`))
        found.push(`skerry${call}: ${message}`)
    }
  }
  return found
}

test('the parser takes each printed command, and that of the systemd unit', async () => {
  const wrong = ['skerry lst a', 'docker exec skerry skerry status --chek', 'A=1 skerry get']
  expect(await complaints(wrong)).toHaveLength(3)
  const shell = blocks.filter(({ language }) => language === 'bash').map(({ code }) => code)
  expect(await complaints([...shell, read('deploy/skerry.service')])).toEqual([])
})

// The changelog also names what no longer works.
const quoted = PAGES.filter((page) => page !== 'CHANGELOG.md').flatMap((page) => {
  const prose = read(page).replaceAll(/```.*?```/gs, '')
  return Array.from(prose.matchAll(/`([^`\n]+)`/g), ([, text = '']) => text)
})

test('the parser knows each command that a sentence names', async () => {
  expect(
    await complaints(
      quoted,
      'missingMandatoryOptionValue',
      'missingArgument',
      'optionMissingArgument',
      'help',
    ),
  ).toEqual([])
})

test('each flag that a sentence names exists, or fails with its upgrade step', async () => {
  const ofSimulator = ['--seed', '--runs', '--scenario', '--trace', '--list']
  const ofOthers = [
    '--max-old-space-size',
    '--format',
    '--single-transaction',
    '--clean',
    '--ignore-scripts',
    '--allow-git',
    '--pretty',
  ]
  const own = allBelow(await parser()).flatMap(({ options }) => options.map(({ long }) => long))
  const known = new Set([...own, ...ofSimulator, ...ofOthers])
  // The page on performance names the flags of benchmarks.
  const performance = read('docs/performance.md')
  const named = quoted.filter((text) => !performance.includes(`\`${text}\``))
  const flags = named.flatMap((text) => /^--[a-z-]+/.exec(text) ?? [])
  expect(flags.filter((flag) => !known.has(flag) && !isRemoved(toOptionName(flag)))).toEqual([])
})
