import { listOf, type Schema } from '../operation.ts'

const text = { type: 'string' }
const whole = { type: 'integer', minimum: 0 }
const flag = { type: 'boolean' }
/** A time in RFC 3339; null for never. */
const time = { type: ['string', 'null'], pattern: '^\\d{4}-\\d\\d-\\d\\dT.*Z$' }
const lags = { type: 'array', items: { $ref: '#/components/schemas/Lag' } }

/**
 * Makes the JSON Schema of an object with these required properties. It allows others, which later versions may add.
 */
export function having(properties: Readonly<Record<string, Schema>>): Schema {
  return { type: 'object', required: Object.keys(properties), properties }
}

export const schemas = {
  Error: {
    ...having({
      code: { type: 'string', pattern: '^SKERRY_[A-Z_]+$' },
      message: text,
      reason: text,
      issues: {
        type: 'array',
        description: 'With SKERRY_SCHEMA_VIOLATED: the problems, each with the path of its field.',
        items: having({
          path: { type: 'array', items: { oneOf: [text, { type: 'integer' }] } },
          message: text,
        }),
      },
    }),
    required: ['code', 'message'],
    description: 'What went wrong; docs/reference/errors.md lists the codes.',
  },
  Entry: {
    ...having({ created: whole, updated: whole, index: text, path: text, data: {} }),
    description: 'Times are nanoseconds since the Unix epoch: whole 64-bit integers.',
    additionalProperties: false,
  },
  Patch: { type: 'object', description: 'Fields to merge into the data; `null` is a value.' },
  MergePatch: { type: 'object', description: 'A patch of RFC 7396; `null` removes a field.' },
  Addition: { type: 'object', description: 'Amounts to add to numbers, such as `{"left":-1}`.' },
  Count: {
    ...having({ count: whole, source: text }),
    description: 'Has `sum`, `sums` and `groups` too, if they were asked for; see docs/queries.md.',
  },
  Index: { ...having({ index: text }), additionalProperties: false },
  Called: { ...having({ index: text, result: {} }), required: ['index'] },
  Reverted: {
    ...having({ index: text, counts: listOf(text), numbers: listOf(text) }),
    required: ['index'],
  },
  RevertPage: having({
    paths: listOf(
      having({
        path: text,
        outcome: { enum: ['restored', 'undeleted', 'deleted', 'left', 'refused'] },
        ...{ fields: listOf(text), numbers: listOf(text), uncertain: listOf(text) },
        caveats: listOf(text),
      }),
    ),
    alreadyReverted: whole,
    onlyReverts: whole,
    evicted: listOf(text),
    unrecovered: listOf(text),
    unconfirmed: listOf(text),
    until: text,
  }),
  Short: {
    ...having({ index: text, committed: listOf(text), missing: listOf(text) }),
    description:
      'Written here, but not on enough nodes in time: who has it, and who is not known to.',
    additionalProperties: false,
  },
  ShortBatch: {
    ...having({
      results: listOf({ $ref: '#/components/schemas/BatchResult' }),
      committed: listOf(text),
      missing: listOf(text),
    }),
    additionalProperties: false,
  },
  Keys: having({ keys: listOf(text), total: whole, page: whole, limit: whole, filter: text }),
  AllKeys: having({ keys: listOf(text) }),
  Browse: having({
    groups: listOf(having({ name: text, count: whole })),
    groupCount: whole,
    held: whole,
    entries: listOf(having({ path: text })),
    total: whole,
    page: whole,
    limit: whole,
  }),
  Overview: having({ writes: listOf(having({ path: text, atMs: whole })) }),
  Roles: having({ roles: listOf(having({ name: text })), total: whole }),
  Found: having({ found: listOf(having({ path: text, text })) }),
  EntryMembers: having({
    counts: listOf(having({ names: listOf(text), isBelowZero: flag, isInDoubt: flag })),
  }),
  Deletes: listOf(having({ path: text, deletedMs: whole, by: text })),
  Deleted: having({
    entries: listOf(having({ path: text, deletedMs: whole })),
    total: whole,
    bursts: listOf({}),
  }),
  Conflicts: having({
    conflicts: listOf(having({ path: text, winner: {}, loser: {} })),
    total: whole,
  }),
  Differences: having({
    differences: listOf(having({ path: text, here: {} })),
    total: whole,
    more: flag,
  }),
  Copies: having({ copies: listOf(having({ node: text, state: text })) }),
  Journal: having({ incidents: listOf(having({ kind: text, node: text })), samples: listOf({}) }),
  Rights: having({ name: text, rights: having({ read: listOf(text), write: listOf(text) }) }),
  Info: having({ id: text, url: text, ready: flag, epoch: text, run: text, seq: whole }),
  Watched: listOf(having({ pattern: text, subscribers: whole })),
  Filters: listOf(having({ pattern: text, verbs: listOf(text), hooks: listOf(text) })),
  Sync: having({
    nodeId: text,
    epoch: text,
    run: text,
    seq: whole,
    keys: listOf(text),
    links: listOf({}),
  }),
  Status: having({
    ...{ id: text, version: text, url: text, ready: flag, durable: flag },
    ...{ epoch: text, run: text, seq: whole },
    ...{ uptimeMs: whole, sockets: whole, watched: whole },
    sync: having({
      links: listOf(having({ open: flag, leads: flag, keys: listOf(text), unacknowledged: whole })),
      peers: listOf(having({ peer: text, linked: flag, forgotten: flag, lag: lags })),
    }),
    pivot: having({
      nodes: listOf(having({ address: text, healthy: flag, lastCheck: time, lag: lags })),
      leaders: listOf(having({ leader: text, active: flag, healthy: flag, lastCheck: time })),
    }),
  }),
  Lag: {
    ...having({ key: text, entries: whole, seconds: { type: 'number', minimum: 0 }, more: flag }),
    description:
      'What a peer lacks of a shared pattern; with `more`, both figures are lower bounds.',
  },
  Health: having({ status: text }),
  BatchResult: {
    oneOf: [
      { ...having({ path: text, deleted: whole }), additionalProperties: false },
      { ...having({ index: text, path: text, version: text }), additionalProperties: false },
    ],
  },
  History: {
    ...having({
      path: text,
      versions: listOf(
        having({
          ...{ version: text, kind: { enum: ['current', 'superseded', 'overruled'] } },
          ...{ created: whole, updated: whole, origin: text, deleted: flag, data: {} },
        }),
      ),
    }),
    description: 'Has `pastHidden: true` if the caller may not see the earlier versions.',
  },
  Changes: having({ changes: listOf(having({ path: text, origin: text, deleted: flag })) }),
  Feed: having({
    changes: listOf({
      ...having({ path: text, cursor: text }),
      description: 'An entry with `created`, `updated`, `index` and `data`, or `deleted: true`.',
    }),
    cursor: text,
    more: flag,
  }),
  Cleared: having({ cleared: whole }),
  Removed: having({
    removedAt: text,
    withheld: flag,
    entry: { $ref: '#/components/schemas/Entry' },
  }),
  Withheld: having({ count: whole, withheld: listOf(having({ path: text, peer: text })) }),
  Decided: having({ released: whole, dropped: whole }),
  PivotVersion: having({ protocol: text, skerry: having({ node: text, link: flag }) }),
  PivotDeleted: having({ deleted: { type: 'integer' } }),
  PivotHidden: having({ hidden: { type: 'boolean' } }),
  PivotNews: having({ entries: listOf({}), deleted: listOf({}) }),
  PivotActivity: having({ lastEntry: { type: 'integer' } }),
  Any: { description: 'Any JSON value.' },
}
