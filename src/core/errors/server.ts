import { excerpt } from './excerpt.ts'

/** A route that names no access, or a conditional permission. Its `field` is empty if the `where` has failed. */
type Denial = 'route' | { readonly field: string }

function adviseOn(cause: Denial | undefined): string {
  if (cause === undefined) return 'use a token that has it'
  if (cause === 'route')
    return "a route without config.access needs it, so name there who may call this one, such as 'identity' for every caller with a token"
  return cause.field
    ? `the 'fields' of the permission don't include '${excerpt(cause.field)}'; leave it out of the patch`
    : "the entry must meet the 'where' of a permission before and after the write, and a permission with 'fields' allows only patches of those"
}

export const serverErrors = {
  METHOD_NOT_ALLOWED: {
    status: 405,
    message: (method: string, allowed: string) =>
      `${excerpt(method)} is not allowed on this path; use one of ${allowed}`,
  },
  REQUEST_INVALID: {
    status: 400,
    message: (why: string) => `invalid request: ${why}`,
  },
  BODY_CONSUMED: {
    status: 500,
    message: () =>
      'a middleware such as express.json() has read the body before the node got the request; use node.mount(server, prefix)',
  },
  RUNTIME_UNSUPPORTED: {
    status: 500,
    message: (name: string) =>
      `a node and its data files need Node.js 26 or newer, not ${name}; install it, and start this with 'node'`,
  },
  REQUEST_TIMEOUT: {
    status: 408,
    message: () => 'the request took too long to arrive; send it again',
  },
  CONTENT_TYPE_INVALID: {
    status: 415,
    message: () =>
      "the content type is malformed, or this route has no parser for it; send application/json, or give an app's route one by addContentTypeParser",
  },
  UPGRADE_INVALID: {
    status: 400,
    message: (why: string) => `the WebSocket upgrade failed: ${why}`,
  },
  UNAUTHENTICATED: {
    status: 401,
    message: (why: string, isSigned?: boolean) =>
      isSigned
        ? `the signed request is refused: ${excerpt(why)}`
        : `authentication failed: ${excerpt(why)}; send a valid token as 'Authorization: Bearer …'`,
  },
  FORBIDDEN: {
    status: 403,
    message: (name: string, verb: string, pattern: string, cause?: Denial) =>
      `'${excerpt(name)}' lacks the permission '${verb}' on '${excerpt(pattern)}'; ${adviseOn(cause)}`,
  },
  SIGN_IN_REFUSED: {
    status: 401,
    message: (lacksList: boolean) =>
      lacksList
        ? "this node has yet to get its users from its leader; 'skerry status' says why"
        : 'the name or the password is wrong, or that user does not sign in at this node',
  },
  SIGN_IN_DELAYED: {
    status: 429,
    message: (why: string, seconds: number) => `${why}; try again in ${seconds} s`,
  },
  SIGN_IN_LOCKED: {
    status: 423,
    message: (failures: number) =>
      `${failures} wrong passwords in a row have locked this name here; ask an administrator to unlock it`,
  },
  SIGN_IN_UNAVAILABLE: {
    status: 404,
    message: () => "sign-in is not enabled on this node; set 'tokenFile' or 'peopleFromLeader'",
  },
  PASSWORD_INVALID: {
    status: 400,
    message: (least: number, most: number) =>
      `invalid password; use one line of ${least} to ${most} characters`,
  },
  TOKEN_FILE_UNCHANGED: {
    status: 400,
    message: (file: string, why: string) => `'${excerpt(file)}' was not changed: ${why}`,
  },
  TOKEN_FILE_BUSY: {
    status: 503,
    message: (why: string) => `the token file was not changed: ${why}; try again`,
  },
  TOKEN_FILE_OUTDATED: {
    status: 503,
    message: () =>
      "this server's token file is older than the last change of its users; 'skerry status' says what to do",
  },
  USERS_UNMANAGED: {
    status: 404,
    message: () =>
      "this node does not manage users; use the leader that has the user list, which needs 'managePeople'",
  },
  USER_NOT_FOUND: {
    status: 404,
    message: (id: string) => `no user has the id '${excerpt(id)}'; they may have been removed`,
  },
  USER_INVALID: {
    status: 400,
    message: (why: string) => `nothing was changed: ${why}`,
  },
  INVITATION_INVALID: {
    status: 410,
    message: () =>
      'this invitation is incomplete, expired, replaced or already used; ask for a new one',
  },
  KEYS_UNAVAILABLE: {
    status: 503,
    message: (why: string) =>
      `the signing keys for JWTs can't be fetched: ${excerpt(why)}; check 'jwks', or try again later`,
  },
  HOST_REFUSED: {
    status: 403,
    message: (host: string) =>
      `the host name '${excerpt(host)}' is not allowed; if it is this node's, add it to 'allowedHosts'`,
  },
  ORIGIN_REFUSED: {
    status: 403,
    message: (origin: string) =>
      `the origin '${excerpt(origin)}' is not allowed; if it is your app's, add it to 'allowedOrigins'`,
  },
  PEER_UNREACHABLE: {
    status: 502,
    message: (url: string, why: string, toCheck: string = 'the address and that the node runs') =>
      `no link to '${excerpt(url)}': ${why}; check ${toCheck}`,
  },
  HOST_INSECURE: {
    status: 400,
    message: (opening: string, value: string) =>
      `${opening} '${excerpt(value)}' without authentication would let in anyone who reaches the node; ` +
      "leave that out, set 'tokenFile' (--token-file) or 'jwt' (--jwks), or 'insecure' if the network is trusted",
  },
  PROXY_REFUSED: {
    status: 403,
    message: (sign: string) =>
      `this request ${sign}, so it comes through a proxy, but the node has no authentication; ` +
      "set 'tokenFile' (--token-file) or 'jwt' (--jwks), or 'insecure' if the proxy authenticates its callers",
  },
  PEER_TOKEN_PLAIN: {
    status: 400,
    message: (host: string) =>
      `this node's token would go to '${excerpt(host)}' unencrypted, so anybody on the way could use it; ` +
      "use https://, or set 'allowPlainPeerToken' (--allow-plain-peer-token) in a network that you trust",
  },
  LISTEN_FAILED: {
    status: 500,
    message: (address: string, why: string) =>
      `the node can't listen on ${excerpt(address)}: ${why}; choose another host or port`,
  },
  NOT_SYNCED: {
    status: 503,
    message: (path?: string) =>
      path === undefined
        ? "the node has not caught up with its leader yet; 'skerry status' shows the progress"
        : `the node can't tell whether anything is at '${excerpt(path)}', since it has never synced with its leader; try again once it has. Code that seeds initial data must skip a node with a leader`,
  },
  NOT_READY: {
    status: 503,
    message: () => "the node is starting or stopping, or can't reach its store; try again later",
  },
  INTERNAL: {
    status: 500,
    message: () => "an unexpected error occurred; see the node's log",
  },
  OPTION_UNKNOWN: {
    status: 400,
    message: (name: string) =>
      `'${excerpt(name)}' is not an option; see --help or the documentation`,
  },
  OPTION_REMOVED: {
    status: 400,
    message: (name: string, step: string) => `'${excerpt(name)}' was removed: ${step}`,
  },
  OPTION_INVALID: {
    status: 400,
    message: (name: string, value: unknown, why: string) =>
      `option '${name}' can't be ${excerpt(String(value)) || 'empty'}: ${why}`,
  },
} as const
