import { BaseSequencer, type TestSpecification } from 'vitest/node'

/** The longest file of the soak. It is no `*.seeds.test.ts`, since it is too slow for the short tier. */
const LONGEST = '/device-starts.long.test.ts'

/**
 * Has the files of seeds begin first, so that none of them runs alone at the end. In a fresh clone vitest begins with the
 * largest files, and these are tiny.
 */
export default class SeedsFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files)
    const seeds = sorted.filter(({ moduleId }) => moduleId.endsWith('.seeds.test.ts'))
    const longest = sorted.filter(({ moduleId }) => moduleId.endsWith(LONGEST))
    return [...new Set([...longest, ...seeds, ...sorted])]
  }
}
