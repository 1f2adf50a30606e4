import { run } from '../../cli/in-process.ts'
import { containing } from '../../server/logbook.ts'
import { OPERATOR } from './scene.ts'

type Node = { url: string }

export const command = ({ url }: Node, ...args: string[]) =>
  ['account', ...args, '--url', url, '--token', OPERATOR] as const

/** Runs `skerry account` as the operator. */
export const account = (node: Node, ...args: string[]) => run(command(node, ...args))

export const failure = (text: string) => ({ code: 1, stdout: '', stderr: containing(text) })
