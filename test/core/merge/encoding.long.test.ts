import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { applyPaged, joinPaged, paged, plain } from '../../../src/core/merge/encoding/paged.ts'
import { commonLength, tallyBytes } from '../../../src/core/merge/encoding/pages.ts'
import { mergedEntry, versionIn } from '../../../src/core/merge/entries.ts'
import { ONE } from '../../../src/core/merge/rule/amount.ts'
import type { Changes } from '../../../src/core/merge/rule/changes.ts'
import { NO_LEDGER } from '../../../src/core/merge/rule/ledger.ts'
import { FieldTree } from '../../../src/core/merge/rule/tree.ts'
import { apply, fold, join, type PlainVersion } from '../../../src/core/merge/rule/version.ts'
import { runCount } from '../../support/tiers.ts'

// Each of three nodes has its version twice: on plain values, and as the bytes of an entry. Both take the same steps.

const RUNS = runCount(25, { soak: 250 })

const step = fc.record({
  kind: fc.constantFrom(...'add add add keyed late join join join set whole fold'.split(' ')),
  at: fc.nat(2),
  key: fc.constantFrom('left', 'left', 'box\nleft', 'price'),
  n: fc.integer({ min: 1, max: 24 }),
})
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never

function whole(stamp: bigint): PlainVersion {
  const write = { created: 1n, stamp, author: { origin: 'office' } }
  return { whole: write, fields: new Map(), ledger: NO_LEDGER, object: '{"left":100}' }
}

function changesOf({ object }: PlainVersion, { kind, key, n }: Step): Changes {
  const tree = new FieldTree(object)
  if (kind !== 'set') {
    tree.add(key, -ONE)
    return { set: [], added: [[key, -ONE]], object: tree.text }
  }
  const [outer] = key.split('\n') as [string]
  tree.set(outer, outer === key ? `${n}` : `{"left":${n}}`)
  return { set: [outer], added: [], object: tree.text }
}

function contents({ whole, fields, ledger, object }: PlainVersion) {
  return {
    data: JSON.parse(object) as unknown,
    whole: whole.stamp,
    members: Array.from(fields, ([key, m]) => [
      key,
      m.assignment?.stamp,
      m.added?.stamp,
      m.doubted,
    ]),
    rows: ledger.rows,
    tallies: ledger.tallies.map((t) => [
      t.field,
      t.author.origin,
      t.serial,
      t.steps,
      !!t.isInexact,
    ]),
    idRanges: ledger.idRanges ?? [],
  }
}

test('encoded versions, with their shortcuts, give the results of the rule on plain values', async () => {
  let skippedRows = 0
  const histories = fc.noBias(fc.array(step, { minLength: 40, maxLength: 40 }))
  const holds = fc.property(histories, (steps) => {
    const nodes = [0, 1, 2].map(() => ({ rule: whole(1n), bytes: paged(whole(1n)) }))
    let now = 1000n
    for (const one of steps) {
      const { kind, at, n } = one
      const node = nodes[at]!
      if (kind === 'join' || kind === 'whole') {
        const fresh = { rule: whole((now += 10n) - 25n), bytes: paged(whole(now - 25n)) }
        const other = kind === 'whole' && n < 8 ? fresh : nodes[(at + 1 + (n % 2)) % 3]!
        const { pages } = node.bytes
        if (commonLength(pages, other.bytes.pages) > tallyBytes(pages) + 8) skippedRows++
        const [rule, bytes] = [join(node.rule, other.rule), joinPaged(node.bytes, other.bytes)]
        expect(bytes === node.bytes).toBe(rule === node.rule)
        Object.assign(node, { rule, bytes })
      } else if (kind === 'fold') {
        const folded = (version: PlainVersion) => ({ ...version, ledger: fold(version.ledger, n) })
        Object.assign(node, { rule: folded(node.rule), bytes: paged(folded(plain(node.bytes))) })
      } else {
        const id = kind === 'keyed' && !node.rule.ledger.rows.some((row) => row.id === BigInt(n))
        for (let times = kind === 'add' ? n : 1; times > 0; times--) {
          const editor = {
            stamp: (now += 10n) - (kind === 'late' || kind === 'set' ? BigInt(20 * n + 1) : 0n),
            author: { origin: `n${at}` },
            source: `n${at} ${2 ** 32}`,
            // The clocks of the nodes differ.
            serial: now + BigInt(100 * at),
            id: id ? BigInt(n) : 0n,
          }
          const changes = changesOf(node.rule, one)
          node.rule = apply(node.rule, changes, editor)
          node.bytes = applyPaged(node.bytes, changes, editor)
        }
      }
      node.bytes = versionIn(mergedEntry('a', node.bytes, now))
      expect(contents(plain(node.bytes))).toEqual(contents(node.rule))
    }
  })
  await fc.assert(holds, { numRuns: RUNS })
  expect(skippedRows).toBeGreaterThan(0)
})
