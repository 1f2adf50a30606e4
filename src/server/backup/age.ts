import { readFile } from 'node:fs/promises'
import { ReadableStream } from 'node:stream/web'
import { Decrypter, Encrypter } from 'age-encryption'
import { messageOf, skerryError, skerryErrorFrom } from '../../core/errors.ts'
import {
  type BackupEncryption,
  type ByteTransform,
  ENCRYPTED_FILE,
  RECORDS_FILE,
} from './backup.ts'
import { decodeText } from '../../runtime/decoding.ts'

// Encrypts backups in the age format. The library's parsing errors may quote a secret key, so none is passed on.

const DECRYPT_FIRST = `Skerry can't decrypt with a hardware key. To restore with one, run 'age -d -i KEY_FILE -o ${RECORDS_FILE} ${ENCRYPTED_FILE}' in a copy of the backup's folder, and restore that without --identity`

export function isHardwareKey(recipient: string): boolean {
  return /^age1tag(pq)?1/.test(recipient)
}

function isPostQuantum(recipient: string): boolean {
  return /^age1(tag)?pq1/.test(recipient)
}

/** Explains how to restore with a hardware key, which takes a plugin of age; undefined if no recipient is one. */
function hardwareKeyAdvice(recipients: readonly string[]): string | undefined {
  return recipients.some(isHardwareKey) ? DECRYPT_FIRST : undefined
}

/** @throws SKERRY_OPTION_INVALID if one of them is no public key, or only some are post-quantum */
export function encryptionTo(given: readonly string[], option = 'encrypt-to'): BackupEncryption {
  const recipients = [...new Set(given)].sort()
  const encrypter = new Encrypter()
  for (const recipient of recipients) {
    try {
      encrypter.addRecipient(recipient)
    } catch {
      const shown = /^age1\w*$/.test(recipient) ? recipient : '…'
      const why = 'use a public key that begins with age1, exactly as age-keygen -y prints it'
      throw skerryError('OPTION_INVALID', option, shown, why)
    }
  }
  // The library refuses such a mix only when it encrypts, which would fail each backup of a running node.
  if (recipients.some(isPostQuantum) && !recipients.every(isPostQuantum)) {
    const why =
      'name only post-quantum keys (age1pq1…, age1tagpq1…) or only classic ones, and keep all key files for the earlier backups'
    throw skerryError('OPTION_INVALID', option, 'a mix of classic and post-quantum keys', why)
  }
  return {
    recipients,
    warning: hardwareKeyAdvice(recipients),
    async *encrypt(bytes) {
      yield* await encrypter.encrypt(ReadableStream.from(bytes))
    },
  }
}

/**
 * Reads a file of secret keys, as `age-keygen` writes it.
 * @throws SKERRY_BACKUP_LOCKED if it is no such file. The result throws the same if none of its keys fits.
 */
export async function decryptionBy(
  identityFile: string | undefined,
  recipients: readonly string[],
): Promise<ByteTransform> {
  const locked = (why: string) =>
    skerryError('BACKUP_LOCKED', why, recipients, hardwareKeyAdvice(recipients))
  if (identityFile === undefined) throw locked('no identity was given')
  if (/AGE-SECRET-KEY-(PQ-)?1/.test(identityFile))
    throw locked('--identity takes a file, not the key itself')
  const content = await readFile(identityFile)
    .then(decodeText)
    .catch((error: unknown) => {
      throw skerryErrorFrom(error, 'FILE_FAILED', identityFile, messageOf(error))
    })
  const decrypter = new Decrypter()
  for (const [at, line] of content.split('\n').entries()) {
    try {
      if (!/^\s*(#|$|AGE-PLUGIN-)/.test(line)) decrypter.addIdentity(line.trim())
    } catch {
      throw locked(`line ${at + 1} of '${identityFile}' is not a secret key from age-keygen`)
    }
  }
  // Identities are tried in order, so this one tells a wrong key from a damaged header.
  decrypter.addIdentity({
    unwrapFileKey() {
      throw locked(`no identity in '${identityFile}' opens it`)
    },
  })
  return async function* (bytes) {
    yield* await decrypter.decrypt(ReadableStream.from(bytes))
  }
}
