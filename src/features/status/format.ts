export { counted, countOf, listed, spanOf } from '../../core/fleet/format.ts'

/** Says how many files wait on a node. */
export function fileWords(files: {
  unsent: number
  awaited: number
  refusal?: string | undefined
}): string {
  const { unsent, awaited, refusal } = files
  return `${unsent} to send, ${awaited} not here yet${refusal ? `; refused with ${refusal}` : ''}`
}
