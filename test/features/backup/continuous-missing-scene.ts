import { renameSync, rmSync } from 'node:fs'
import { SendingNode } from './continuous.ts'

export const ALARM = 'has not found its earlier backup'

/** Starts a node whose backup has one write, on a disk that is not mounted. */
export async function startUnmounted() {
  const node = await new SendingNode().start()
  await node.save('price', 1)
  await node.server.close()
  const disk = `${node.to}-disk`
  renameSync(node.to, disk)
  await (await node.start()).save('price', 2)
  const mount = () => {
    rmSync(node.to, { recursive: true })
    renameSync(disk, node.to)
  }
  return { node, disk, mount }
}
