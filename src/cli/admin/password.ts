import { createInterface } from 'node:readline'
import { Writable } from 'node:stream'
import { skerryError } from '../../core/errors.ts'
import { stdinText } from '../text.ts'
import { writeErr } from '../output.ts'

/** Reads a password from stdin, or asks for it twice on a terminal. Arguments would show in `ps` and the history. */
export async function readPassword(fromStdin: boolean): Promise<string> {
  if (process.stdin.isTTY) return typedPassword()
  if (fromStdin) return (await stdinText()).replace(/\r?\n$/, '')
  const why =
    'there is no terminal for a password prompt; pipe the password in, with --password-stdin'
  throw skerryError('OPTION_INVALID', 'passwordStdin', false, why)
}

async function typedPassword(): Promise<string> {
  // The terminal shows only what readline writes back, so it writes to nowhere.
  const output = new Writable({ write: (_piece, _encoding, done) => done() })
  const terminal = createInterface({ input: process.stdin, output, terminal: true, historySize: 0 })
  const lines = terminal[Symbol.asyncIterator]()
  const ask = async (prompt: string): Promise<string> => {
    writeErr(prompt)
    const line = await lines.next()
    writeErr('\n')
    if (line.done) throw skerryError('OPTION_INVALID', 'password', '', 'none was typed')
    return line.value
  }
  try {
    const password = await ask('Password: ')
    if (password === (await ask('Once more: '))) return password
    throw skerryError('OPTION_INVALID', 'password', '…', 'the two passwords differ; try again')
  } finally {
    terminal.close()
  }
}
