import { RECORD } from '../../src/store/records.ts'
import type { Store } from '../../src/store/store.ts'
import { read, sources } from './sources.ts'

const GROUPS = {
  BACKED_UP: 'kept',
  ADDED_BY_RESTORE: 'kept, and added by a restore',
  SECRET: 'left out',
}

const isPrefix = (name: string) => /[/ ]$/.test(name)

/** Lists the declarations that cover a stored name. */
export function declarationsOf(name: string): string[] {
  return Object.values(RECORD).filter((each) =>
    isPrefix(each) ? name.startsWith(each) : name === each,
  )
}

export async function undeclaredIn(store: Store): Promise<string[]> {
  const names = (await store.notes('')).map(({ name }) => name)
  return names.filter((name) => declarationsOf(name).length === 0)
}

/** Reads the sources that run in a node. */
export function nodeSources(): { path: string; text: string }[] {
  return sources()
    .filter((path) => /^src\/(?!testing|sim|dashboard|client)/.test(path))
    .map((path) => ({ path, text: read(path) }))
}

/** Lists each documented record with its name, its contents, its treatment by backups, and the files that use it. */
export function recordRows(): string[][] {
  const files = nodeSources().filter(({ text }) => text.includes('RECORD.'))
  return Object.entries(GROUPS).flatMap(([group, backup]) => {
    const body = read('src/store/records.ts').split(`const ${group} = {`)[1]!.split('\n}')[0]!
    return Array.from(
      body.matchAll(/\/\*\* (.*) \*\/\n +(\w+): '(.*)'/g),
      ([, contents, id, name]) => {
        const users = files.filter(({ text }) => new RegExp(`\\bRECORD\\.${id}\\b`).test(text))
        const paths = users.map(({ path }) => `\`${path}\``).sort()
        return [`\`${name}${isPrefix(name!) ? '…' : ''}\``, contents!, backup, paths.join(', ')]
      },
    )
  })
}
