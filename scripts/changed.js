import { execFileSync } from 'node:child_process'

/** Lists the files that are new or changed since this branch left `ref`. */
export function changedFiles(ref) {
  const git = (...args) => execFileSync('git', args, { encoding: 'utf8' }).split('\0')
  return [
    ...git('diff', '-z', '--name-only', '--diff-filter=d', '--merge-base', ref),
    ...git('ls-files', '-z', '--others', '--exclude-standard'),
  ].filter(Boolean)
}
