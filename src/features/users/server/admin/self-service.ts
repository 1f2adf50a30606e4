import { skerryError } from '../../../../core/errors.ts'
import type { Logger } from '../../../../server/log.ts'
import { hashPassword } from '../../../../server/tokens/password.ts'
import { idOf, type PersonRecord, type TokenFile } from '../../../../server/tokens/schema.ts'
import { whyNoPin } from '../../../../server/tokens/token-file.ts'
import type { Person } from '../../../../server/tokens/tokens.ts'
import type { OwnAccount } from '../../admin-api.ts'
import type { Accounts } from '../accounts/accounts.ts'
import { digestOfCode, type InvitationRecord, isOpen } from '../accounts/invitations.ts'
import type { ManagedFile } from './managed-file.ts'
import { boundedQueue } from './queue.ts'

const MAX_WAITING = 16

/** Lets users set their own password. Nothing is hashed or locked for a caller who has proved nothing. */
export class SelfService {
  readonly #file: ManagedFile
  readonly #logger: Logger
  /** A queue of its own, so that users can't fill that of the administrators. */
  readonly #inTurn = boundedQueue(MAX_WAITING)

  constructor(file: ManagedFile, logger: Logger) {
    this.#file = file
    this.#logger = logger
  }

  /** @throws SKERRY_INVITATION_INVALID */
  async lookUp(code: string): Promise<OwnAccount> {
    const record = recordOf(code, await this.#file.invitations())
    const content = await this.#file.read()
    return ownAccount(this.#invitee(record, content), content)
  }

  async redeem(code: string, password: string): Promise<OwnAccount> {
    await this.lookUp(code)
    return this.#set(password, ({ state, file }) =>
      this.#invitee(recordOf(code, state.invitations), file),
    )
  }

  /** @param proved a user of this node whose old password has just been checked */
  replace(proved: Person, password: string): Promise<OwnAccount> {
    return this.#set(password, (accounts) => {
      const person = accounts.withId(proved.id)
      if (person?.password !== proved.password) throw skerryError('SIGN_IN_REFUSED', false)
      return person
    })
  }

  /** @param find repeats the proof under the lock, since it may have ended while the password was hashed */
  #set(typed: string, find: (accounts: Accounts) => PersonRecord): Promise<OwnAccount> {
    return this.#inTurn(async () => {
      const password = await hashPassword(typed, this.#file.passwordCost)
      const { person, content } = await this.#file.edit((accounts) => ({
        person: accounts.change(find(accounts), { password }),
        content: accounts.file,
      }))
      this.#logger.info({ person: idOf(person) }, 'a user set their password')
      return ownAccount(person, content)
    })
  }

  #invitee(record: InvitationRecord, { people }: TokenFile): PersonRecord {
    const person = people?.find((each) => idOf(each) === record.id)
    if (person !== undefined && isOpen(record, person, this.#file.nowMs)) return person
    throw skerryError('INVITATION_INVALID')
  }
}

/** Only digests are compared, so timing reveals nothing about the codes. */
function recordOf(code: string, records: readonly InvitationRecord[] = []): InvitationRecord {
  const digest = digestOfCode(code)
  const record = records.find(({ sha256 }) => sha256 === digest)
  if (record === undefined) throw skerryError('INVITATION_INVALID')
  return record
}

function ownAccount(person: PersonRecord, content: TokenFile): OwnAccount {
  const { name, at = [] } = person
  return { name, at, allowsPin: whyNoPin(person, content) === undefined }
}
