import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('../..', import.meta.url))

/** The last commit with the store on LevelDB. */
export const EARLIER = '7deacef'

/**
 * Builds that commit in a temporary directory, with the packages that are installed here.
 * @returns its command line; undefined if git does not have the commit
 */
export function buildEarlier(): string | undefined {
  const archive = spawnSync('git', ['archive', EARLIER], { cwd: root, maxBuffer: 2 ** 30 })
  if (archive.status !== 0) return undefined
  const cwd = mkdtempSync(join(tmpdir(), 'skerry-bench-'))
  process.on('exit', () => rmSync(cwd, { recursive: true }))
  execFileSync('tar', ['x'], { cwd, input: archive.stdout })
  symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'))
  execFileSync(process.execPath, ['build.js'], { cwd })
  return join(cwd, 'dist/src/cli/main.js')
}
