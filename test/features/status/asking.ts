import { expect } from 'vitest'
import { type Server } from '../../../src/index.ts'
import { run } from '../../cli/in-process.ts'
import { PATIENT, tokenOf } from '../files/scene.ts'

export const WELL = 'All is well. All 2 nodes are linked and in step.\n'

export const ask = ({ url }: Server, ...args: string[]) =>
  run([...args, '--url', url, '--token', tokenOf('operator')])
export const check = async (node: Server) => (await ask(node, 'status', '--check')).stdout
export const says = (node: Server, text: string) =>
  expect.poll(() => check(node), PATIENT).toContain(text)
