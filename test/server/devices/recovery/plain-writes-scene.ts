import type { ServerOptions } from '../../../../src/index.ts'
import { BackedUpShop, deviceOf, writeOn } from './fire.ts'

export async function opened(options?: ServerOptions) {
  const shop = await BackedUpShop.create(options)
  const [ada, bob, cy] = [deviceOf('ada'), deviceOf('bob'), deviceOf('cy')]
  for (const device of [ada, bob, cy]) await writeOn(device, shop)
  return { shop, ada, bob, cy }
}
