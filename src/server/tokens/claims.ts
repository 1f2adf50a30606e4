import { isDeepStrictEqual } from 'node:util'
import { isField, namesOf } from '../../core/query/field-name.ts'
import { isObject } from '../../core/value.ts'
import { PLACEHOLDER } from './conditional.ts'
import type { Permission } from './permissions.ts'
import { type ClaimCondition, type ClaimRule, MAX_LISTED } from './schema.ts'
import { roleOf, type Roles, TEAM, teamFault, teamRoleNamed } from './teams.ts'

// Maps the claims of an identity provider's tokens to the roles of the token file.

export interface ClaimMapping {
  readonly rules: readonly ClaimRule[]
  readonly roles: Roles
}

/** Returns the mapping in effect, as the same object while it is unchanged. */
export type CurrentMapping = () => ClaimMapping | undefined

type Claims = Readonly<Record<string, unknown>>

interface Grant {
  /** Undefined at a node without rules. */
  readonly roles: readonly string[] | undefined
  readonly permissions: readonly Permission[]
}

/** @throws Error that describes the mistake */
export function assertClaimRule({ role, when }: ClaimRule, roles: Roles): void {
  const conditions = Object.values(when)
  // JSON rounds larger numbers, so that those of two tenants could be equal.
  if (conditions.some((each) => typeof each === 'number' && !Number.isSafeInteger(each)))
    throw new Error("a number in 'when' must be whole, and below 2^53")
  if (conditions.some((each) => typeof each === 'object' && !/^[^ ]+$/.test(patternOf(each))))
    throw new Error("'word' takes one word")
  const patterns = conditions.map(patternOf)
  const literals = patterns.flatMap((pattern) => pattern.split(TEAM))
  if ([...Object.keys(when), ...literals].some((text) => PLACEHOLDER.test(text)))
    throw new Error(`the only placeholder of 'when' is ${TEAM}, in a value`)
  const placeholders = literals.length - patterns.length
  if (teamRoleNamed(roles, role)) {
    if (placeholders === 1) return
    throw new Error(`put exactly one ${TEAM} into 'when', or name a team, as in '${role}:red'`)
  }
  roleOf(roles, role)
  if (placeholders > 0) throw new Error(`${TEAM} in 'when' would not limit the role '${role}'`)
}

/**
 * Returns what the rules grant to a verified token. `isWithdrawn` turns true once a reload changes that.
 * @throws Error if the token's roles can't all be granted
 */
export function claimedGrant(
  claims: Claims,
  current: CurrentMapping,
): Grant & { readonly isWithdrawn: () => boolean } {
  let mapping = current()
  const grant = grantOf(claims, mapping)
  if ('fault' in grant) throw new Error(grant.fault)
  let hasChanged = false
  const isWithdrawn = (): boolean => {
    if (hasChanged || mapping === current()) return hasChanged
    mapping = current()
    const next = grantOf(claims, mapping)
    return (hasChanged =
      'fault' in next ||
      !isDeepStrictEqual(
        [next.roles ?? [], next.permissions],
        [grant.roles ?? [], grant.permissions],
      ))
  }
  return { ...grant, isWithdrawn }
}

/** Grants all of a token's roles or none, since devices would silently purge the data of a missing team. */
function grantOf(claims: Claims, mapping: ClaimMapping | undefined): Grant | { fault: string } {
  if (mapping === undefined) return { roles: undefined, permissions: [] }
  const { rules, roles } = mapping
  const omitted = rules
    .flatMap(({ when }) => Object.keys(when))
    .find((name) => isOmitted(claims, name))
  if (omitted !== undefined)
    return { fault: `the provider left out its claim '${omitted}', as it does for too many values` }
  const names = [...new Set(rules.flatMap((rule) => rolesByRule(claims, rule, roles)))].sort()
  if (names.length > MAX_LISTED)
    return { fault: `its claims give ${names.length} roles, and the limit is ${MAX_LISTED}` }
  return { roles: names, permissions: names.flatMap((name) => roleOf(roles, name)) }
}

/** True if the token only says that a claim can be fetched elsewhere, as Entra's do above 200 groups. */
function isOmitted(claims: Claims, name: string): boolean {
  if (claimNamed(claims, name) !== undefined) return false
  if (name === 'groups' && claims['hasgroups']) return true
  return [name, pathOf(name)[0]!].some((key) => fieldOf(claims['_claim_names'], key) !== undefined)
}

function rolesByRule(claims: Claims, { role, when }: ClaimRule, roles: Roles): string[] {
  let granted = [role]
  for (const [name, condition] of Object.entries(when)) {
    const [pattern, values] = [patternOf(condition), valuesFor(condition, claimNamed(claims, name))]
    const [prefix = '', suffix] = pattern.split(TEAM)
    if (suffix !== undefined) {
      granted = values
        .filter((value) => value.startsWith(prefix) && value.endsWith(suffix))
        .map((value) => value.slice(prefix.length, value.length - suffix.length))
        .filter((team) => teamFault(roles[role]!, team) === undefined)
        .map((team) => `${role}:${team}`)
    } else if (!values.includes(pattern)) return []
  }
  return granted
}

/** Names the conditions in quotes that would match this token in another form. It quotes no value of the token. */
export function dormantConditions(claims: Claims, { rules }: ClaimMapping): string[] {
  return rules.flatMap(({ when }, at) =>
    Object.entries(when).flatMap(([name, text]) => {
      const claim = claimNamed(claims, name)
      if (typeof text !== 'string' || claim === undefined) return []
      const fits = (form: ClaimCondition) =>
        patternOf(form) === text &&
        valuesFor(form, claim).some((value) => text === TEAM || value === text)
      const form = [text, text === 'true', Number(text), { word: text }, { number: TEAM }].find(
        fits,
      )
      if (form === undefined || form === text) return []
      return `the rule /claims/${at} does not match the form of a token's claim '${name}'; if it should, write ${JSON.stringify(form)} in place of ${JSON.stringify(text)}`
    }),
  )
}

function patternOf(condition: ClaimCondition): string {
  if (typeof condition !== 'object') return String(condition)
  return 'word' in condition ? condition.word : condition.number
}

/** Lists the values of a claim that have the type of the condition, as texts. */
function valuesFor(condition: ClaimCondition, claim: unknown): string[] {
  if (typeof condition === 'string') return valuesOf(claim)
  if (typeof condition === 'object' && 'word' in condition)
    return typeof claim === 'string' ? claim.split(' ') : valuesOf(claim)
  const hasType = (value: unknown) =>
    typeof condition === 'boolean' ? typeof value === 'boolean' : Number.isSafeInteger(value)
  return [claim].flat().filter(hasType).map(String)
}

/** Tries the name literally first, since namespaced claims such as `https://app.example/roles` have dots. */
function claimNamed(claims: Claims, name: string): unknown {
  return Object.hasOwn(claims, name) ? claims[name] : pathOf(name).reduce(fieldOf, claims)
}

function pathOf(name: string): readonly string[] {
  return isField(name) ? namesOf(name) : [name]
}

function fieldOf(value: unknown, name: string): unknown {
  return isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined
}

function valuesOf(claim: unknown): string[] {
  if (Array.isArray(claim) || !isObject(claim))
    return [claim].flat().filter((value) => typeof value === 'string')
  // `{ "red": false }` denies the membership.
  return Object.keys(claim).filter((key) => claim[key] !== false && claim[key] !== null)
}
