import { PASSWORD_HASH } from './password.ts'
import { nodesSchema, type Permission, permissionsSchema } from './permissions.ts'

const MAX_TOKENS = 10_000
const MAX_USERS = 50_000
export const MAX_ROLES = 1000
const MAX_CLAIM_RULES = 256

/** The most roles, and the most places, of one user or token. */
export const MAX_LISTED = 256

/** Minimum length of an access token, since shorter ones could be guessed. */
export const MIN_TOKEN_LENGTH = 16

/** Room for the longest name and a suffix such as `-2`. */
const MAX_ID_LENGTH = 140

const name = { type: 'string', minLength: 1, maxLength: 128 }
const texts = { type: 'array', minItems: 1, maxItems: MAX_LISTED, items: { type: 'string' } }
const counter = { type: 'integer', minimum: 0, maximum: Number.MAX_SAFE_INTEGER }
const roles = {
  description: 'names of the roles whose permissions it has, such as auditor or editor:red',
  ...texts,
}
const at = {
  description:
    'the places where it counts, such as north/*; by default only at the node that reads this file',
  ...texts,
}

/** JSON Schema of a token file; `docs/token-file.schema.json` is its published copy. */
export const tokenFileSchema = {
  $schema: 'http://json-schema.org/draft-07/schema#',
  title: 'Tokens and users of a Skerry node',
  type: 'object',
  additionalProperties: false,
  properties: {
    $schema: { type: 'string' },
    revision: {
      description: 'rises with each edit, once a node with managePeople has made one',
      ...counter,
    },
    roles: {
      description:
        'lists of permissions by name; one with {team} is held for a team, as in editor:red',
      type: 'object',
      maxProperties: MAX_ROLES,
      additionalProperties: permissionsSchema,
    },
    claims: {
      description: 'rules that give roles to the tokens of an identity provider',
      type: 'array',
      maxItems: MAX_CLAIM_RULES,
      items: {
        type: 'object',
        additionalProperties: false,
        required: ['role', 'when'],
        properties: {
          role: { type: 'string' },
          when: {
            description: 'a value that each claim must have, such as { "groups": "/teams/{team}" }',
            type: 'object',
            additionalProperties: {
              type: ['string', 'boolean', 'number', 'object'],
              additionalProperties: false,
              minProperties: 1,
              maxProperties: 1,
              properties: {
                word: {
                  description: 'one of the words of a text, such as a scope',
                  type: 'string',
                },
                number: { description: 'a whole number that names the team', enum: ['{team}'] },
              },
            },
          },
        },
      },
    },
    tokens: {
      type: 'array',
      maxItems: MAX_TOKENS,
      items: {
        type: 'object',
        additionalProperties: false,
        required: ['name'],
        properties: {
          name,
          token: {
            description: 'the token itself',
            type: 'string',
            minLength: MIN_TOKEN_LENGTH,
            pattern: '^[A-Za-z0-9._~+/-]+=*$',
          },
          sha256: {
            description: 'or its SHA-256 in hex, so that the file gives no token away',
            type: 'string',
            pattern: '^[0-9a-fA-F]{64}$',
          },
          expires: {
            description:
              'when the token ends, such as 2027-01-31T18:00:00Z, or as 2027-01-31 begins where the node is; by default never',
            type: 'string',
            pattern:
              '^\\d{4}-\\d\\d-\\d\\d(T\\d\\d:\\d\\d(:\\d\\d(\\.\\d+)?)?(Z|[+-]\\d\\d:\\d\\d))?$',
          },
          nodes: {
            description: 'ids of the nodes that may link with it; by default any',
            ...nodesSchema,
          },
          place: {
            description: 'the place of the node that links with it, such as north/depot',
            type: 'string',
          },
          at,
          roles,
          rights: permissionsSchema,
        },
      },
    },
    people: {
      type: 'array',
      maxItems: MAX_USERS,
      items: {
        type: 'object',
        additionalProperties: false,
        required: ['name', 'roles', 'password'],
        properties: {
          name,
          id: {
            description:
              'the user id, which never changes and is never reused; by default the name',
            ...name,
            maxLength: MAX_ID_LENGTH,
          },
          roles,
          at,
          unlocks: {
            description: 'raising it resets the count of wrong passwords at every node',
            ...counter,
          },
          password: {
            description: 'the hash that skerry person writes',
            type: 'string',
            pattern: PASSWORD_HASH.source,
          },
        },
      },
    },
    anonymous: {
      description: 'what may be done without a token; by default nothing',
      ...permissionsSchema,
    },
  },
}

export interface TokenRecord {
  readonly name: string
  readonly token?: string | undefined
  readonly sha256?: string | undefined
  readonly expires?: string | undefined
  readonly nodes?: readonly string[] | undefined
  readonly place?: string | undefined
  readonly at?: readonly string[] | undefined
  readonly roles?: readonly string[] | undefined
  readonly rights?: readonly Permission[] | undefined
}

export interface UserRecord {
  readonly name: string
  readonly id?: string | undefined
  readonly roles: readonly string[]
  readonly at?: readonly string[] | undefined
  /** The hash of the password. */
  readonly password: string
  readonly unlocks?: number | undefined
}

export type ClaimCondition =
  string | boolean | number | { readonly word: string } | { readonly number: string }

export interface ClaimRule {
  readonly role: string
  readonly when: Readonly<Record<string, ClaimCondition>>
}

export interface TokenFile {
  readonly revision?: number
  readonly roles?: Readonly<Record<string, readonly Permission[]>>
  readonly claims?: readonly ClaimRule[]
  readonly tokens?: readonly TokenRecord[]
  readonly people?: readonly UserRecord[]
  readonly anonymous?: readonly Permission[]
}

/** The id that stands for a user in tokens, in `{sub}`, in the history and on devices. */
export function idOf({ id, name }: UserRecord): string {
  return id ?? name
}
