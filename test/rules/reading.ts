import { OPERATIONS } from '../../src/core/protocol/requests.ts'
import type { Server } from '../../src/index.ts'
import { Caller } from './caller.ts'

const TARGETS = ['wages', 'wages/ada', 'wages/*', '*/*']
export const QUERIES = [
  '',
  '?limit=5',
  '?where=level:1',
  '?where=level:1&limit=5&orderBy=level',
  '?count',
]
export const FOUND = 'wages/*\n{"where":{"level":1},"limit":5}'
export const COUNTED = 'wages/*\n{"count":true}'
const PAGE_QUERIES = ['', '&filter=wages', '&filter=wages/*', '&group=wages', '&path=wages/ada']

/**
 * Lists the ways to read on which a caller gets an answer that matches `leak`. They come from the routes, pages and
 * messages of the node, and ask for `wages/*`.
 * @param more further targets to get
 */
export async function waysThatTell(
  node: Server,
  name: string,
  leak: RegExp,
  more: readonly string[] = [],
): Promise<string[]> {
  const answers = await collectAnswers(node, name, more)
  return [...answers].filter(([, answer]) => leak.test(answer)).map(([way]) => way)
}

/** Asks on each of those ways, and returns the answers by way. */
export async function collectAnswers(
  node: Server,
  name: string,
  more: readonly string[] = [],
): Promise<Map<string, string>> {
  const caller = new Caller(node, name)
  const answers = new Map<string, string>()
  const pages =
    /is one of ([\w, -]+)/.exec(await caller.ask('GET', '/?api'))?.[1]!.split(', ') ?? []
  const targets = [
    ...more,
    ...[...node.routes.keys].filter((route) => route.startsWith('GET ')).flatMap(targetsOf),
    ...pages.flatMap((page) => PAGE_QUERIES.map((query) => `/?api=${page}${query}`)),
  ]
  for (const target of targets) answers.set(target, await caller.ask('GET', target))
  for (const target of targetsOf('GET /*'))
    answers.set(`socket ${target}`, (await caller.open(target)).first)
  for (const path of [...TARGETS, FOUND, COUNTED]) {
    // Nothing answers an unwatch.
    for (const op of OPERATIONS)
      if (op !== 'unwatch') answers.set(`${op} ${path}`, await caller.tell(op, path))
  }
  return answers
}

function targetsOf(route: string): string[] {
  const url = route.slice('GET '.length).replace(/:\w+/, 'a')
  if (!url.endsWith('*')) return [url, `${url}?key=wages/*`]
  const queries = url === '/*' ? QUERIES : ['']
  return TARGETS.flatMap((path) => queries.map((query) => url.slice(0, -1) + path + query))
}
