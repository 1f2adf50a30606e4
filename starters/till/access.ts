// Who may do what. The file is written once; after that, change it by `npx skerry person` and `npx skerry token`.
import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { hashPassword } from 'skerry'

const roles = {
  cashier: [
    { verbs: ['read'], paths: ['articles/*'] },
    { verbs: ['read', 'write'], paths: ['sales/*', 'stock/*'] },
  ],
  manager: [{ verbs: ['read', 'write', 'delete', 'admin'] }],
  shop: [
    { verbs: ['read'], paths: ['articles/*'] },
    { verbs: ['read', 'write', 'delete'], paths: ['sales/*', 'stock/*'] },
    { verbs: ['admin'], paths: ['link'] },
  ],
}

/** Writes the office's token file, the token of the shop's link, and the first passwords. */
export async function writeAccessFiles(): Promise<void> {
  const secret = (bytes: number) => randomBytes(bytes).toString('base64url')
  const [token, ada, manager] = [secret(32), secret(9), secret(9)]
  const file = {
    roles,
    tokens: [{ name: 'shop', token, nodes: ['shop'], place: 'town/shop', roles: ['shop'] }],
    people: [
      { name: 'ada', roles: ['cashier'], at: ['town/*'], password: await hashPassword(ada) },
      // Without `at`, a person signs in only at the office.
      { name: 'manager', roles: ['manager'], password: await hashPassword(manager) },
    ],
  }
  const save = (name: string, text: string) => writeFileSync(`data/${name}`, text, { mode: 0o600 })
  mkdirSync('data', { recursive: true, mode: 0o700 })
  save('shop.token', token)
  save('passwords.txt', `ada ${ada}\nmanager ${manager}\n`)
  // The record of all ids ever used keeps a newcomer from inheriting a former user's data.
  save('tokens.json.state', JSON.stringify({ usedIds: file.people.map(({ name }) => name) }))
  save('tokens.json', JSON.stringify(file, null, 2))
}
