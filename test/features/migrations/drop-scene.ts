import { onTestFinished } from 'vitest'
import { z } from 'zod'
import { createServer, type ServerOptions } from '../../../src/index.ts'
import { scratchDir } from '../../cli/command.ts'

export const migrations = { 'orders/*': [{ drop: 'mileage' }, { drop: 'car.colour' }] }
const schema = z.object({
  note: z.string(),
  hours: z.number().optional(),
  car: z.object({ plate: z.string() }).optional(),
})
export const NEW_VERSION = { migrations, filters: { 'orders/*': { schema } } }

/** Stores orders that have the field, and returns the options that open them. */
export async function storeOldOrders(count: number): Promise<ServerOptions> {
  const data = scratchDir()
  const node = await createServer({ data })
  onTestFinished(() => node.close())
  for (let id = 1; id <= count; id++) {
    await node.state.set(`orders/${id}`, { note: '', hours: 0 })
    await node.state.add(`orders/${id}`, { mileage: 5 })
  }
  await node.close()
  return { data, memory: false }
}
