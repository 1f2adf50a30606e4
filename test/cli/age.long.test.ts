import { execFile, execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { gunzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { blocks, isNamed } from '../guides/blocks.ts'
import { markersIn } from '../support/markers.ts'
import { whyMissing } from '../support/packages.ts'
import { root } from '../repo/sources.ts'
import { scratchDir } from './command.ts'
import { run } from './in-process.ts'
import { FILE, MARKERS, keyPair, office } from './encrypted-office.ts'

const noAge = whyMissing('age')
const HARDWARE_KEY = 'age1tag1qd06wyswn52382css8x6rv9r72uq4l7a40stzh8gymafalqzu2tny9rxvga'

test("the manual's commands work, and the program age opens the file", async (context) => {
  if (noAge) context.skip(noAge)
  const [{ node }, cwd] = [await office(), scratchDir()]
  const { code } = blocks.find((block) =>
    isNamed(block, ['docs/operate/backup.md', '--encrypt-to', '']),
  )!
  const script = `skerry() { "${process.execPath}" "${root}/dist/src/cli/main.js" "$@"; }\n${code}`
  await promisify(execFile)('bash', ['-ec', script], {
    cwd,
    env: { ...process.env, SKERRY_URL: node.url },
  })
  expect(markersIn(`${cwd}/restored`, MARKERS)).toEqual(MARKERS)
  const records = gunzipSync(
    execFileSync('age', ['-d', '-i', 'backup.key', `encrypted/${FILE}`], { cwd }),
  )
  expect(MARKERS.filter((marker) => records.includes(marker))).toEqual(MARKERS)
})

test('a backup to a hardware key warns, and restores after the command that the warning gives', async (context) => {
  if (noAge) context.skip(noAge)
  const [{ node, backUp }, key, data] = [await office(), await keyPair(), scratchDir()]
  const earlier = await backUp([])
  await node.state.set('visits/2', {})
  const { dir, stderr } = await backUp([HARDWARE_KEY, key.recipient])
  const restore = () => run(['restore', dir, '--data', data])
  const [command] = /age -d [^']+/.exec(stderr)!
  expect((await restore()).stderr).toContain(command)

  execFileSync('sh', ['-c', command.replace('KEY_FILE', key.file)], { cwd: dir })
  const file = `${dir}/records.msgpack.gz`
  const whole = readFileSync(file)
  for (const wrong of ['', whole.subarray(0, -1), readFileSync(file.replace(dir, earlier.dir))]) {
    writeFileSync(file, wrong)
    expect((await restore()).stderr).toContain("this backup can't be used")
    expect(readdirSync(data)).toEqual([])
  }
  writeFileSync(file, whole)
  expect((await restore()).code).toBe(0)
  expect(markersIn(data, MARKERS)).toEqual(MARKERS)
})
