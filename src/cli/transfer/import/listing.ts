import { SkerryError } from '../../../core/errors.ts'
import { jsonElements, jsonMembers } from '../../../core/json.ts'
import { type Remote, targetOf } from '../../remote.ts'

/** Each entry maps `path`, `data` and so on to their JSON. */
export type EntryPages = AsyncIterable<readonly ReadonlyMap<string, string>[]>

/** The page sizes for listing a glob. The first page is small, since a few entries usually show all field names. */
const FIRST_PAGE = 50
const PAGE = 1000

/** The most pages to list of a glob such as `articles/0*`. The node reads all of its entries for each page. */
const MAX_PREFIX_PAGES = 2

/** Yields a glob's entries, page by page; none if the caller may not list it. */
export async function* entryPages(glob: string, remote: Remote): EntryPages {
  let query: string | undefined = `limit=${FIRST_PAGE}`
  try {
    while (query !== undefined) {
      const answer = await remote.ask('GET', `${targetOf(glob)}?${query}`)
      yield jsonElements(await answer.text()).map((entry) => jsonMembers(entry))
      const after = /[?&](after=[^&>]+)/.exec(String(answer.headers['link']))?.[1]
      query = after && `limit=${PAGE}&${after}`
    }
  } catch (error) {
    if (!(error instanceof SkerryError && /FORBIDDEN|ROUTE_CLOSED/.test(error.code))) throw error
  }
}

/** Yields the entries of a glob whose id begins with `0` or `+`. If those are many, it yields all its entries. */
export async function* paddedEntryPages(glob: string, remote: Remote): EntryPages {
  const padded: ReadonlyMap<string, string>[] = []
  for (const prefix of ['0', '+']) {
    let pages = 0
    for await (const page of entryPages(`${glob.slice(0, -1)}${prefix}*`, remote)) {
      if (++pages > MAX_PREFIX_PAGES) {
        yield* entryPages(glob, remote)
        return
      }
      padded.push(...page)
    }
  }
  yield padded
}
