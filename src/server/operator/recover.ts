import type { FastifyInstance } from 'fastify'
import { skerryError } from '../../core/errors.ts'
import { EVERYTHING } from '../../core/path.ts'
import type { UnrecoveredEntry } from '../../sync/retention/status.ts'
import { assertMay } from '../access/access.ts'
import { OPERATORS } from '../access/policy.ts'
import type { NodeParts } from '../feature.ts'
import { unseenPeers } from '../history/unseen.ts'
import { bodyFields } from './body.ts'

const DEVICE_FIELDS = ['devices', 'overwrite', 'dismiss', 'foreign', 'trust', 'except']
const RESUME_FIELDS = ['resume', 'force']

/** Adds `POST /_skerry/recover`, which `skerry recover` calls. */
export function recoverRoute(app: FastifyInstance, { links, devices, features }: NodeParts): void {
  app.post<{ Body: Buffer | undefined }>(
    '/_skerry/recover',
    { config: { access: OPERATORS } },
    async ({ body, principal }) => {
      const fields = bodyFields(body, [
        'from',
        'dryRun',
        'drop',
        'done',
        ...DEVICE_FIELDS,
        ...RESUME_FIELDS,
      ])
      const { from, dryRun = false, drop = false, done } = fields
      if (typeof dryRun !== 'boolean' || typeof drop !== 'boolean')
        throw skerryError('REQUEST_INVALID', "'dryRun' and 'drop' must be true or false")
      const verbs = dryRun ? (['read'] as const) : (['read', 'write', 'delete'] as const)
      const authorize = (key: string) => verbs.forEach((verb) => assertMay(principal, verb, key))
      if (RESUME_FIELDS.some((name) => name in fields)) {
        const force = forceIn(fields)
        authorize(EVERYTHING)
        const findPeers = async () => (await unseenPeers(links, EVERYTHING)).unrecovered
        const dueTasks = await features.find((one) => 'countDueTasks' in one)?.countDueTasks?.()
        const wasPaused = await devices.resumeActions(force, findPeers)
        return { wasPaused, ...(wasPaused && dueTasks && { dueTasks }) }
      }
      if (DEVICE_FIELDS.some((name) => name in fields)) {
        authorize(EVERYTHING)
        return devices.recovery.recover({ ...deviceOptionsIn(fields), dryRun, drop, by: principal })
      }
      if (done !== undefined) {
        if (done !== true || from !== undefined || dryRun)
          throw skerryError('REQUEST_INVALID', "'done' must be true, and goes only with 'drop'")
        const missing = drop ? undefined : await links.recovery.findUnrecovered()
        if (missing) throw refusalOf(missing, principal.may('read', missing.path))
        const gaps = drop ? undefined : links.sync.status().lacksEvicted
        const sampled = gaps?.map(({ peer }) => peer)
        return { wasReported: await links.recovery.acceptLosses(), sampled }
      }
      if (typeof from !== 'string') throw skerryError('REQUEST_INVALID', "'from' must be an id")
      return links.recovery.recover({ from, dryRun, drop, authorize, by: principal })
    },
  )
}

function forceIn({ resume, force = false, ...others }: Record<string, unknown>): boolean {
  if (resume !== true || typeof force !== 'boolean' || Object.keys(others).length > 0)
    throw skerryError('REQUEST_INVALID', "'resume' must be true, and goes only with 'force'")
  return force
}

function deviceOptionsIn(fields: Record<string, unknown>) {
  const { devices, from, done, drop, overwrite = false, trust = [], except = [] } = fields
  if (devices !== true || from !== undefined || done !== undefined)
    throw skerryError(
      'REQUEST_INVALID',
      "'devices' must be true, and goes without 'from' and 'done'",
    )
  if (typeof overwrite !== 'boolean' || (overwrite && drop))
    throw skerryError(
      'REQUEST_INVALID',
      "'overwrite' must be true or false, and goes without 'drop'",
    )
  if (!areTexts(trust) || !areTexts(except))
    throw skerryError('REQUEST_INVALID', "'trust' and 'except' must be lists of texts")
  if (drop && trust.length > 0)
    throw skerryError(
      'REQUEST_INVALID',
      "'trust' goes without 'drop', which discards the copies of all users",
    )
  const { dismiss = false, foreign = false } = fields
  if (typeof foreign !== 'boolean' || (foreign && drop))
    throw skerryError('REQUEST_INVALID', "'foreign' must be true or false, and goes without 'drop'")
  if (
    typeof dismiss !== 'boolean' ||
    (dismiss && (drop || overwrite || foreign || trust.length > 0))
  )
    throw skerryError(
      'REQUEST_INVALID',
      "'dismiss' must be true or false, and goes without 'drop', 'overwrite', 'foreign' and 'trust'",
    )
  return { overwrite, dismiss, foreign, trust, except }
}

function areTexts(given: unknown): given is string[] {
  return Array.isArray(given) && given.every((each) => typeof each === 'string')
}

function refusalOf({ peer, path, lacks }: UnrecoveredEntry, showsPath: boolean): Error {
  const example = showsPath ? `, such as '${path}'` : ''
  const problem =
    lacks === 'entry'
      ? `that this node still lacks${example}; take them from a newer backup or the previous data directory`
      : `whose files this node still lacks${example}; an export has no files, so copy them with skerry file get and skerry file put --path`
  const why = `has evicted entries ${problem}. To accept the loss, run skerry recover --done --accept-loss`
  return skerryError('RECOVERY_UNAVAILABLE', peer, why)
}
