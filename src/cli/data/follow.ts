import type { Command } from 'commander'
import { fsyncSync } from 'node:fs'
import { readFile, rename, writeFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { SkerryError } from '../../core/errors.ts'
import {
  type FeedAnswer,
  type FeedRequest,
  feedTarget,
  followPages,
  isPassingStatus,
  retryDelayMs,
} from '../../core/follow.ts'
import { jsonElements, jsonMembers, oneLine } from '../../core/json.ts'
import { fileFailure, pathToCreate } from '../file.ts'
import { printData, writeErr } from '../output.ts'
import { addRemoteFlags, plainPath, Remote, type RemoteFlags } from '../remote.ts'
import { stopRequest } from '../stop.ts'
import { isRegularFile } from '../../runtime/file-mode.ts'
import { isPermissionsChange } from '../../core/error-reasons.ts'

interface FollowFlags extends RemoteFlags {
  readonly cursorFile?: string
  readonly after?: string
  readonly once?: true
}

const STDOUT = 1

export function addFollow(program: Command): void {
  addRemoteFlags(program.command('follow'))
    .description('print the change feed of a path or glob as JSON Lines, from a cursor')
    .argument('<glob>', "such as 'sales/*', or '**' for everything", plainPath)
    .option(
      '--cursor-file <file>',
      'resume from the cursor in this file, and keep it up to date',
      pathToCreate('--cursor-file'),
    )
    .option('--after <cursor>', "where to begin without a saved cursor; 'now' skips what is there")
    .option('--once', 'end when all changes are printed, instead of waiting for more')
    .action(follow)
}

async function follow(glob: string, flags: FollowFlags): Promise<void> {
  const { cursorFile: file, once = false } = flags
  const remote = new Remote(flags)
  const stopped = new AbortController()
  const { signal } = stopped
  void stopRequest().then(() => stopped.abort())
  const saved = file && (await savedCursor(file))

  async function ask(request: FeedRequest): Promise<FeedAnswer<string> | undefined> {
    for (let failures = 0; !signal.aborted; failures++) {
      try {
        const asked = { signal, waitMs: request.waitMs }
        const page = jsonMembers(await remote.text('GET', feedTarget(glob, request), asked))
        const cursor = JSON.parse(page.get('cursor')!) as string
        const changes = jsonElements(page.get('changes')!)
        return { changes, cursor, more: page.get('more') === 'true' }
      } catch (error) {
        if (signal.aborted) break
        if (!(error instanceof SkerryError)) throw error
        if (once || !isPassing(error)) throw explained(error, file)
        if (failures === 0) writeErr(`${error.message}; waiting for it\n`)
        // The sleep rejects only on abort, which ends the loop.
        await sleep(retryDelayMs(failures), undefined, { signal }).catch(() => undefined)
      }
    }
    return undefined
  }

  const saveCursor = async (cursor: string): Promise<void> => {
    await flushOutput()
    if (file !== undefined) await save(file, cursor)
  }
  const options = { after: saved || flags.after, once, signal, saveCursor }
  for await (const change of followPages(ask, options)) await printData(oneLine(change))
}

function isPassing(error: SkerryError): boolean {
  const { code, status } = error
  if (isPermissionsChange(status, error)) return true
  return code !== 'SKERRY_NODE_FOREIGN' && isPassingStatus(status)
}

/** Puts the node's advice into the terms of the command line. */
function explained(error: SkerryError, file: string | undefined): SkerryError {
  const { code, status, message } = error
  if (code !== 'SKERRY_CURSOR_GONE' || file === undefined) return error
  return new SkerryError(code, status, `${message}; to do so, remove ${file}`)
}

/** Reads the cursor in a file; empty if there is none yet. */
async function savedCursor(file: string): Promise<string> {
  try {
    return (await readFile(file, 'utf8')).trim()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return ''
    throw fileFailure(file, error)
  }
}

/** Waits until the printed lines have left the process, so that no crash saves a cursor without its changes. */
async function flushOutput(): Promise<void> {
  const { stdout } = process
  await new Promise<void>((resolve, reject) => {
    stdout.write('', (error) => (error ? reject(error) : resolve()))
  })
  if (isRegularFile(STDOUT)) fsyncSync(STDOUT)
}

async function save(file: string, cursor: string): Promise<void> {
  try {
    await writeFile(`${file}.new`, `${cursor}\n`, { flush: true })
    await rename(`${file}.new`, file)
  } catch (error) {
    throw fileFailure(file, error)
  }
}
