import { isRecord } from '../../core/value.ts'
import { isLoopback } from '../access/host.ts'
import { withoutBrackets } from '../options/addresses.ts'
import { file, list, object, oneOf, text, value, whole } from '../options/kinds.ts'
import { group } from '../options/option.ts'
import type { Permission } from './permissions.ts'

const DAY_MS = 86_400_000

/** The permissions of each role, by its name. */
export type Roles = Readonly<Record<string, readonly Permission[]>>

export interface JwtOptions {
  /** The public keys that verify tokens: the `https://` address of a JWKS, or a file that holds one. */
  readonly jwks: string
  /** The required `iss` claim. */
  readonly issuer: string
  /** The required `aud` claim. */
  readonly audience: string
  /** Algorithms that are accepted, all of them asymmetric. Default `['RS256', 'ES256', 'EdDSA']`. */
  readonly algorithms?: readonly string[]
  /**
   * The name of the JWT claim that lists the holder's permissions, in the format of token files. Default `skerry`. A
   * second claim, named with the suffix `_nodes`, lists the node ids that may replicate with the token. Without that
   * claim, any node may. A third, with the suffix `_place`, names the place of that node.
   */
  readonly rightsClaim?: string
}

/** The accepted JWT algorithms. All are asymmetric, so that a public key can't be misused as a shared secret. */
const JWT_ALGORITHMS: readonly string[] = [
  ...['RS256', 'RS384', 'RS512', 'PS256', 'PS384', 'PS512'],
  ...['ES256', 'ES384', 'ES512', 'EdDSA', 'Ed25519'],
]

/** True if the option `jwks` names a file, and not a URL. */
export function isKeyFile(jwks: string): boolean {
  return !/^https?:\/\//.test(jwks)
}

/** Validates the file path or URL of the JWT signing keys. Remote URLs must use HTTPS, to prevent forged keys. */
const keySource = text(
  '<url>',
  'the path of a file, or https:// (http:// on loopback only)',
  (given) => {
    if (isKeyFile(given)) return true
    if (!URL.canParse(given)) return false
    const { protocol, hostname } = new URL(given)
    return protocol === 'https:' || isLoopback(withoutBrackets(hostname))
  },
)

const jwt = {
  jwks: keySource,
  issuer: text('<text>'),
  audience: text('<text>'),
  algorithms: list(oneOf('<name>', JWT_ALGORITHMS)),
  rightsClaim: text('<name>'),
}

export const tokenOptions = group('Access', {
  tokenFile: {
    kind: file,
    text: '[Tokens](access.md), [users](users.md), and what each may do. Read again when it changes.',
  },
  roles: {
    kind: {
      ...value<Roles>('an object with a list of permissions for each role', isRecord),
      schema: { type: 'object', additionalProperties: { type: 'array' } },
    },
    text: 'The [roles](access.md#roles-in-code) of accounts, so that an app with sign-up needs no token file.',
  },
  tokenGraceMs: {
    kind: whole('<ms>', 0, 7 * DAY_MS),
    text: 'How long an expired token stays valid for open sockets and links, at most a week.',
    default: 60_000,
    unset: 'a minute',
  },
  jwt: {
    kind: object<JwtOptions>(jwt, ['jwks', 'issuer', 'audience']),
    text: 'The options of JSON Web Tokens as one object.',
  },
  jwks: {
    kind: jwt.jwks,
    text: 'Keys of JSON Web Tokens: an `https://` address or a file.',
    into: 'jwt.jwks',
    needs: ['jwtIssuer', 'jwtAudience'],
    unset: 'no such tokens',
  },
  jwtIssuer: {
    kind: jwt.issuer,
    text: 'Required issuer of these tokens. Needed with `--jwks`.',
    into: 'jwt.issuer',
    needs: ['jwks'],
  },
  jwtAudience: {
    kind: jwt.audience,
    text: 'Required audience of these tokens. Needed with `--jwks`.',
    into: 'jwt.audience',
    needs: ['jwks'],
  },
  jwtAlgorithm: {
    kind: jwt.algorithms,
    text: 'Accepted algorithm.',
    into: 'jwt.algorithms',
    needs: ['jwks'],
    unset: 'RS256, ES256, EdDSA',
  },
  jwtRightsClaim: {
    kind: jwt.rightsClaim,
    text: 'Claim that holds the permissions.',
    into: 'jwt.rightsClaim',
    needs: ['jwks'],
    unset: '`skerry`',
  },
})
