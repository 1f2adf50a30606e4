import { skerryError } from '../../../../core/errors.ts'
import { serial } from '../../../../core/serial.ts'

/** Makes a queue that runs one task at a time, and refuses more than `limit` by SKERRY_TOKEN_FILE_BUSY. */
export function boundedQueue(limit: number): <T>(task: () => Promise<T>) => Promise<T> {
  const inTurn = serial()
  let length = 0
  return async (task) => {
    if (length >= limit) throw skerryError('TOKEN_FILE_BUSY', `${limit} changes are waiting`)
    length++
    return inTurn(task).finally(() => length--)
  }
}
