import { accessSync, constants, existsSync, realpathSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { wallMs } from '../../../../core/env.ts'
import { messageOf, skerryError, skerryErrorFrom } from '../../../../core/errors.ts'
import type { NodeContext } from '../../../../server/feature.ts'
import { warnOperator } from '../../../../server/log.ts'
import type { Authentication } from '../../../../server/tokens/authentication.ts'
import type { PasswordCost } from '../../../../server/tokens/password.ts'
import type { TokenFile } from '../../../../server/tokens/schema.ts'
import type { Accounts } from '../accounts/accounts.ts'
import { editAccounts } from '../accounts/files.ts'
import type { InvitationRecord } from '../accounts/invitations.ts'
import { stateFileOf } from '../../../../server/tokens/state-file.ts'
import { type AccountState, cachedState } from '../accounts/state.ts'
import { boundedQueue } from './queue.ts'

const MAX_WAITING_EDITS = 32

/**
 * A node raises the revision to the next multiple of this, and a command by one. Commands can't detect that a file is
 * outdated, so their edits must not make it catch up.
 */
const REVISION_STEP = 1_000_000

interface FileHost {
  readonly authentication: Authentication
  readonly revision: { readonly highest: number; sync(): Promise<void> }
  readonly failed: (error: unknown) => void
}

/** The token file of a node with `managePeople`. */
export class ManagedFile {
  readonly #path: string
  readonly #context: NodeContext
  readonly #host: FileHost
  readonly #inTurn = boundedQueue(MAX_WAITING_EDITS)
  readonly #state: () => Promise<AccountState>
  #confirming: Promise<void> | undefined
  #isRunning = false

  /** @throws SKERRY_OPTION_INVALID if this process can't replace the file */
  constructor(context: NodeContext, host: FileHost) {
    this.#path = context.options.tokenFile!
    this.#context = context
    this.#host = host
    this.#state = cachedState(this.#path)
    assertReplaceable(this.#path)
  }

  get nowMs(): number {
    return wallMs(this.#context.env)
  }

  get passwordCost(): PasswordCost | undefined {
    return this.#context.env.passwordCost
  }

  /** The content in effect, including what a command or another server has just written. */
  async read(): Promise<TokenFile> {
    const { authentication } = this.#host
    await authentication.refresh()
    return this.#unlessOutdated(authentication.validFile!)
  }

  async invitations(): Promise<readonly InvitationRecord[]> {
    return (await this.#state()).invitations ?? []
  }

  /** Resolves once the change is on disk, and in effect at this server. */
  edit<T>(change: (accounts: Accounts) => T): Promise<T> {
    const { authentication, revision, failed } = this.#host
    return this.#inTurn(async () => {
      await this.#context.store.catchUp?.()
      // A full data disk must not prevent a removal. The revision is then published later.
      await revision.sync().catch(failed)
      const result = await editAccounts(
        this.#path,
        (accounts) => {
          const { revision: current = 0 } = this.#unlessOutdated(accounts.file)
          accounts.file = {
            ...accounts.file,
            revision: current - (current % REVISION_STEP) + REVISION_STEP,
          }
          return change(accounts)
        },
        (message) => warnOperator(this.#context.options.logger, {}, message),
        { cost: this.passwordCost, cache: authentication.fileCache },
      )
      await authentication.refresh()
      await revision.sync().catch(failed)
      return result
    })
  }

  async start(): Promise<void> {
    this.#isRunning = true
    this.confirmCommands()
    await this.#confirming
  }

  async stop(): Promise<void> {
    this.#isRunning = false
    await this.#confirming
  }

  /** Rounds up a revision that a command has written. Otherwise any command on the previous file would reach it too. */
  confirmCommands(): void {
    const { authentication, revision, failed } = this.#host
    const current = authentication.validFile!.revision ?? 0
    if (this.#isRunning && current % REVISION_STEP !== 0 && current >= revision.highest)
      this.#confirming = this.edit(() => undefined).catch(failed)
  }

  #unlessOutdated(file: TokenFile): TokenFile {
    if ((file.revision ?? 0) < this.#host.revision.highest) throw skerryError('TOKEN_FILE_OUTDATED')
    return file
  }
}

function assertReplaceable(path: string): void {
  try {
    accessSync(dirname(realpathSync(path)), constants.W_OK)
    if (existsSync(stateFileOf(path))) accessSync(stateFileOf(path), constants.R_OK)
    const { uid, gid } = statSync(path)
    const own = process.getuid?.() ?? 0
    if (own !== 0 && (uid !== own || !process.getgroups!().includes(gid)))
      throw new Error('it belongs to another user or group')
  } catch (error) {
    const why = `the node must own its token file and the .state file beside it, in a directory that it can write: ${messageOf(error)}`
    throw skerryErrorFrom(error, 'OPTION_INVALID', 'managePeople', true, why)
  }
}
