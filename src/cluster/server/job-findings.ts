import type { Finding } from '../../core/fleet/findings.ts'
import { counted } from '../../core/fleet/format.ts'
import { EVERYTHING } from '../../core/path.ts'
import type { Principal } from '../../server/access/access.ts'
import { LEASE_MARGIN } from '../health/leader-term.ts'
import type { JobProblem, JobsStatus } from '../work/job-health.ts'
import type { MembershipStatus } from './membership.ts'

/** The number of failing jobs that get a finding each, and of overdue ones. One more finding counts the rest. */
const NAMED_MAX = 3

const ADVICE = {
  failing: 'It is retried at least every 30 s. Fix the cause, or release its key.',
  overdue:
    'Its key may run on another worker by now. Make the job return when its signal is aborted, or raise handoverTimeoutMs. A restart of the process ends it.',
} as const

/** Reports the jobs of this node that fail or are overdue, and a registry that starts no jobs yet. */
export function jobFindings(node: string, status: MembershipStatus, leaseMs: number): Finding[] {
  const { jobs, recovering, registryError } = status
  if (jobs === undefined) return []
  const isWaiting = recovering === true && registryError === undefined
  return [
    ...problemFindings(node, jobs, 'overdue'),
    ...problemFindings(node, jobs, 'failing'),
    ...(isWaiting ? [waitingFinding(node, leaseMs)] : []),
  ]
}

/** Names no node, so that the verdict lists it once for all members. */
export function lostKeysFinding(cluster: string): Finding {
  return {
    ...{ kind: 'jobs', urgency: 'now' },
    says: `The registry of the cluster '${cluster}' has lost data, so job keys may be missing, and their jobs don't run.`,
    advice:
      'Distribute all job keys again, by cluster.distribute or POST /_skerry/cluster/distribute. The next such call ends this finding.',
  }
}

/** Hides the keys and errors of jobs from a caller with limited permissions, since they may contain any data. */
export function statusFor(status: MembershipStatus, caller?: Principal): MembershipStatus {
  if (status.jobs === undefined || caller === undefined || caller.may('read', EVERYTHING))
    return status
  return { ...status, jobs: { ...status.jobs, problems: [] } }
}

function problemFindings(node: string, jobs: JobsStatus, state: JobProblem['state']): Finding[] {
  const named = jobs.problems.filter((problem) => problem.state === state).slice(0, NAMED_MAX)
  const findings = named.map(({ key, attempts, error }): Finding => {
    const what =
      state === 'failing'
        ? `a failing job, '${key}', after ${counted(attempts, 'attempt')}`
        : `an overdue job, '${key}', in attempt ${attempts}`
    return {
      ...{ kind: 'jobs', urgency: 'now', node, advice: ADVICE[state], paths: [EVERYTHING] },
      // The texts are the application's, and are printed on terminals.
      says: `has ${what}: ${error.replace(/\.$/, '')}.`.replace(/\p{Cc}+/gu, ' '),
    }
  })
  const rest = jobs[state] - named.length
  if (rest === 0) return findings
  const more: Finding = {
    ...{ kind: 'jobs', urgency: 'now', node, command: 'skerry status --json' },
    says: `has ${counted(rest, `more ${state} job`)}.`,
    advice: 'The status lists up to 10 under cluster.jobs, and the log names others.',
  }
  return [...findings, more]
}

function waitingFinding(node: string, leaseMs: number): Finding {
  const seconds = Math.ceil((leaseMs * LEASE_MARGIN) / 1000)
  return {
    ...{ kind: 'jobs-waiting', urgency: 'later', node },
    says: `waits about ${seconds} s before it starts jobs, since the registry is new or has restarted.`,
    advice:
      'Any lease from before must run out first. Running jobs go on. If it lasts, check that a member with the option monitor runs.',
  }
}
