import type { Env } from '../../core/env.ts'
import { skerryError } from '../../core/errors.ts'
import { parsing } from '../../core/json.ts'
import { covers, intersect, isGlob } from '../../core/path.ts'
import { atOnce, STEP_CHARACTERS, type Steps } from '../../core/turns.ts'
import { type Change, principalName, type Writer } from '../../store/entry-store.ts'
import { restating } from './exact.ts'
import { type Filter, type Filters, parsingEntry } from './filters.ts'
import { type HookFailure, Hooks } from '../hooks.ts'
import { assertLedHere } from './read-only.ts'
import { ReadFilter } from './read-filter.ts'
import type { Limit } from '../retention/limit.ts'
import { type Kind, type Rule, RuleMatcher, rulesOf } from './rule.ts'
import type { RetentionRule } from '../retention/retention.ts'
import { Schema } from './schema.ts'

/** An action that a static node's filter can open on a path or glob. */
export type StateVerb = 'read' | 'write' | 'delete'

/** A summary of a filter, for display. */
export interface FilterDescription {
  readonly pattern: string
  /** The verbs that it opens on a static node. */
  readonly verbs: readonly StateVerb[]
  /** The names of its hooks. */
  readonly hooks: readonly string[]
  readonly schema?: Filter['schema']
  /** The limit, with `countOf` reduced to a flag. */
  readonly limit?: Omit<Limit, 'countOf'> & { readonly countOf?: true }
  readonly ttlMs?: number
}

/** On a deny-by-default (`static`) node, a filter permits an action if it defines one of these properties. */
const OPENING: Readonly<Record<StateVerb, readonly Kind[]>> = {
  read: ['read', 'readList'],
  write: ['write', 'schema'],
  delete: ['delete'],
}

const VERBS: readonly StateVerb[] = ['read', 'write', 'delete']

/** The result of the `write` filter and the schema for the data of a write. */
export interface Verdict {
  readonly data: string
  readonly schema: Schema | undefined
  /** The path that the filter got; undefined without a filter. */
  readonly filteredAt: string | undefined
  /** The data to store; undefined if the filter threw `error`. */
  readonly text?: string
  readonly error?: unknown
  readonly fault?: string | undefined
}

export interface RulesOptions {
  readonly env: Env
  /** True closes everything that no filter opens. */
  readonly isStatic: boolean
  /** Paths and globs that only the leader may change. */
  readonly readOnly: readonly string[]
  /** Called for each hook that throws. */
  readonly report: (failure: HookFailure) => void
}

/** All filters of a node. For each kind, the most specific match applies to a path. */
export class Rules {
  readonly #rules: readonly Rule[]
  readonly #static: boolean
  readonly #readOnly: readonly string[]
  readonly #hooks: Hooks
  readonly #matchers = new Map<Kind, RuleMatcher>()
  readonly #schemas = new Map<Rule, Schema>()

  /** @throws SKERRY_OPTION_INVALID, SKERRY_OPTION_UNKNOWN, SKERRY_PATH_INVALID, SKERRY_PATH_RESERVED */
  constructor(filters: Filters, { env, isStatic, readOnly, report }: RulesOptions) {
    this.#rules = rulesOf(filters)
    this.#readOnly = readOnly
    this.#static = isStatic
    this.#hooks = new Hooks(env, report)
    for (const rule of this.#rules) {
      const { pattern, filter } = rule
      if (filter.schema === undefined) continue
      this.#schemas.set(rule, new Schema(`filters['${pattern}'].schema`, filter.schema))
    }
  }

  /** True if a request may do this; always, unless the node is static. For a glob, one filter must cover it. */
  isOpen(pattern: string, verb: StateVerb): boolean {
    if (!this.#static) return true
    return this.#rules.some((rule) => opens(rule, verb) && covers(rule.pattern, pattern))
  }

  /** @throws SKERRY_ROUTE_CLOSED, SKERRY_READ_ONLY */
  assertOpen(pattern: string, verb: StateVerb): void {
    if (!this.isOpen(pattern, verb)) throw skerryError('ROUTE_CLOSED', pattern, verb)
    if (verb !== 'read') assertLedHere(this.#readOnly, pattern)
  }

  /** The filters, most specific first. */
  describe(): FilterDescription[] {
    return this.#rules.map((rule) => {
      const { pattern, filter } = rule
      const { schema, limit, ttlMs } = filter
      const hooks = Object.entries(filter).filter(([, part]) => typeof part === 'function')
      return {
        pattern,
        verbs: VERBS.filter((verb) => opens(rule, verb)),
        hooks: hooks.map(([name]) => name),
        ...(schema !== undefined && { schema }),
        ...(limit !== undefined && { limit: describeLimit(limit) }),
        ...(ttlMs !== undefined && { ttlMs }),
      }
    })
  }

  /**
   * Applies the `write` filter and the schema, and returns the JSON text to store.
   * @throws SKERRY_FILTER_REFUSED, SKERRY_SCHEMA_VIOLATED
   */
  write(path: string, data: string, by: Writer | undefined, known?: Verdict): string {
    if (this.#rules.length === 0) return data
    const { text, error, fault } = atOnce(this.#verdict(path, data, by, known))
    if (text === undefined) throw error
    if (fault !== undefined) throw skerryError('SCHEMA_VIOLATED', path, fault)
    return text
  }

  /**
   * Precomputes the write filter and schema check for {@link Rules.write}, yielding in between. Returns undefined if
   * the path has a write filter and either the data is short or the path is still a glob, as in a push.
   */
  *judging(
    path: string,
    data: string,
    by: Writer | undefined,
    known?: Verdict,
  ): Steps<Verdict | undefined> {
    const isFiltered = this.#of('write').of(path)?.filter.write !== undefined
    if (isFiltered && (data.length < STEP_CHARACTERS || isGlob(path))) return undefined
    return yield* this.#verdict(path, data, by, known)
  }

  *#verdict(path: string, data: string, by: Writer | undefined, known?: Verdict): Steps<Verdict> {
    const write = this.#of('write').of(path)?.filter.write
    const [schema, filteredAt] = [this.#schemaOf(path), write && path]
    if (known?.data === data && known.schema === schema && known.filteredAt === filteredAt) {
      return known
    }
    let text = data
    if (write !== undefined) {
      const value = yield* parsing(data)
      const context = { principal: principalName(by) }
      try {
        const answer = this.#hooks.call('write', path, () => write(path, value, context))
        if (answer !== undefined)
          text = yield* this.#hooks.guard('write', path, restating(data, answer))
      } catch (error) {
        return { data, schema, filteredAt, error }
      }
    }
    return { data, schema, filteredAt, text, fault: schema && (yield* schema.checking(text)) }
  }

  #schemaOf(path: string): Schema | undefined {
    const rule = this.#of('schema').of(path)
    return rule && this.#schemas.get(rule)
  }

  /** @throws SKERRY_FILTER_REFUSED */
  delete(path: string, by: Writer | undefined): void {
    const rule = this.#of('delete').of(path)
    this.#hooks.call('delete', path, () =>
      rule?.filter.delete?.(path, { principal: principalName(by) }),
    )
  }

  /** The read filter for a pattern; undefined if none applies. */
  reader(pattern: string): ReadFilter | undefined {
    const [read, readList] = [this.#of('read'), this.#of('readList')]
    if (read.all.length + readList.all.length === 0) return undefined
    const touches = (rules: RuleMatcher, kind: 'read' | 'readList'): boolean =>
      rules.all.some(
        (rule) => rule.filter[kind] !== undefined && intersect(rule.pattern, pattern) !== undefined,
      )
    if (!touches(read, 'read') && !touches(readList, 'readList')) return undefined
    return new ReadFilter(pattern, { read, readList }, this.#hooks)
  }

  /**
   * Runs the `beforeRead` hooks.
   * @throws SKERRY_FILTER_REFUSED
   */
  async beforeRead(pattern: string): Promise<void> {
    for (const { pattern: other, filter } of this.#of('beforeRead').all) {
      if (intersect(other, pattern) === undefined) continue
      await this.#hooks.callAsync('beforeRead', pattern, () => filter.beforeRead!(pattern))
      // One hook applies to a path, but a glob may overlap several.
      if (covers(other, pattern)) return
    }
  }

  /** True if any filter has `beforeRead`. */
  get delaysReads(): boolean {
    return this.#of('beforeRead').all.length > 0
  }

  afterWrite(path: string): void {
    const afterWrite = this.#of('afterWrite').of(path)?.filter.afterWrite
    if (afterWrite !== undefined) this.#hooks.notify('afterWrite', path, () => afterWrite(path))
  }

  /** The retention rules of all filters. */
  terms(): RetentionRule[] {
    return (['limit', 'ttlMs'] as const).flatMap((part) => {
      const matcher = this.#of(part)
      return matcher.all.map((rule) => ({
        part,
        pattern: rule.pattern,
        retention: { [part]: rule.filter[part] },
        holds: (path) => matcher.of(path) === rule,
      }))
    })
  }

  /** Calls the hook of the most specific filter that covers the pattern. */
  presence(hook: 'onSubscribe' | 'onUnsubscribe', pattern: string): void {
    const rule = this.#of(hook).all.find((one) => covers(one.pattern, pattern))
    if (rule !== undefined) this.#hooks.notify(hook, pattern, () => rule.filter[hook]!(pattern))
  }

  /** True if any filter has `onChange`. */
  get followsChanges(): boolean {
    return this.#of('onChange').all.length > 0
  }

  /** Calls the `onChange` hook of a change, after parsing its entries in steps. */
  *announcing(change: Change): Steps<void> {
    const { path } = change.entry
    const onChange = this.#of('onChange').of(path)?.filter.onChange
    if (onChange === undefined) return
    try {
      const before = change.before && (yield* parsingEntry(change.before))
      const after = change.after && (yield* parsingEntry(change.after))
      this.#hooks.notify('onChange', path, () => onChange({ path, before, after }))
    } catch (error) {
      this.#hooks.report({ hook: 'onChange', path, error })
    }
  }

  #of(kind: Kind): RuleMatcher {
    let matcher = this.#matchers.get(kind)
    if (matcher === undefined) {
      this.#matchers.set(kind, (matcher = new RuleMatcher(kind, this.#rules)))
    }
    return matcher
  }
}

function describeLimit({ countOf, ...limit }: Limit): FilterDescription['limit'] {
  return countOf === undefined ? limit : { ...limit, countOf: true }
}

function opens({ filter }: Rule, verb: StateVerb): boolean {
  if (filter.open === true) return true
  return OPENING[verb].some((kind) => filter[kind] !== undefined)
}
