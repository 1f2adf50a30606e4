/** The name of a till's own token. */
export const DEVICE = 'device'

/** The user who may change prices. */
export const SUPERVISOR = 'sue'

export const CASHIERS = ['ada', SUPERVISOR]
export const USERS = [DEVICE, ...CASHIERS]

/** Makes a token. As at a real node, a user who signs in gets a JWT. */
export function tokenOf(user: string): string {
  return user === DEVICE ? DEVICE : `head.${btoa(JSON.stringify({ sub: user }))}.signature`
}

/** Makes a token whose user only a node can tell. */
export function opaqueToken(user: string, serial: number): string {
  return `token-${serial}-of-${user}`
}

export function userOf(token: string | undefined): string | undefined {
  return USERS.find((user) => tokenOf(user) === token || token?.endsWith(`-of-${user}`))
}

/** The glob that only this user may read. */
export function notesOf(user: string): string {
  return `notes/${user}/*`
}

export function readableBy(user: string): string[] {
  return ['articles/*', 'stock/*', notesOf(user)]
}
