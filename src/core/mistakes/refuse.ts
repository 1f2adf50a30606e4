import { skerryError } from '../errors.ts'

/**
 * Refuses a call that would do something else than its caller means. The other files of this folder find such calls.
 * @param mistake names the mistake and its remedy, and quotes no data; undefined if the call has none
 * @throws SKERRY_CALL_MISTAKEN
 */
export function refuseMistake(mistake: string | undefined): void {
  if (mistake !== undefined) throw skerryError('CALL_MISTAKEN', mistake)
}
