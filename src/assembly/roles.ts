import type { Model, Params, PathsIn, Starred } from '../core/model.ts'
import type { Field } from '../core/query/options.ts'
import type { Without } from '../core/typed.ts'
import type { Permission } from '../server/tokens/permissions.ts'
import type { DataUnder } from '../state/rules/typed-filters.ts'
import { toDeclaredGlob } from './model.ts'

/** The fields that the permission `R` names. */
type FieldsIn<R> =
  | (R extends { readonly where: infer W } ? Exclude<keyof W, '$or'> : never)
  | (R extends { readonly where: { readonly $or: readonly (infer B)[] } } ? KeyOfAny<B> : never)
  | (R extends { readonly fields: readonly (infer F)[] } ? F : never)
  | HiddenBy<R>

type HiddenBy<R> = R extends { readonly hide: readonly (infer F)[] } ? F : never

type KeyOfAny<T> = T extends unknown ? keyof T : never

type FieldOfAny<T> = T extends unknown ? Field<T> | `${keyof T & string}:keys` : never

type RequiredOfAny<T> = T extends object
  ? { [Name in keyof T]-?: undefined extends T[Name] ? never : Name }[keyof T]
  : never

/** The data at the paths of the permission `R`. */
type DataOf<S, R> = R extends { readonly paths: readonly (infer P)[] }
  ? DataUnder<S, Starred<P>>
  : S[keyof S]

type MisspeltPath<S, P> = P extends string
  ? [DataUnder<S, Starred<P>>] extends [never]
    ? P
    : Exclude<keyof Params<P>, 'sub' | 'team' | 'node'>
  : never

/** A dropped field must stay hidden while entries have it, and writable while old apps send it. */
type Misspelt<S, R, Dropped> = R extends Permission
  ? | (R extends { readonly paths: readonly (infer P)[] } ? MisspeltPath<S, P> : never)
    | Exclude<FieldsIn<R>, FieldOfAny<DataOf<S, R>> | Dropped>
    | Exclude<keyof R, keyof Permission>
  : never

/** The hidden fields that a client would take for present. */
type RequiredHidden<S, R> = R extends Permission
  ? Extract<HiddenBy<R>, RequiredOfAny<DataOf<S, R>>>
  : never

type OptionalInModel<Names> = [Names] extends [never]
  ? unknown
  : { readonly hiddenFieldMustBeOptional: Names }

/**
 * Checks the paths and fields of roles against a model, and returns the roles. A hidden field must be optional there.
 * @throws SKERRY_OPTION_INVALID for a path that the model lacks
 * @example defineRoles(model, { tech: [{ verbs: ['read'], paths: ['firms/{team}/parts/*'], hide: ['cents'] }] })
 */
export function defineRoles<
  D,
  Dropped,
  const R extends Readonly<Record<string, readonly Permission[]>>,
>(
  model: Model<D, Dropped>,
  roles: R &
    NoInfer<
      Without<Misspelt<PathsIn<D>, R[keyof R][number], Dropped>> &
        OptionalInModel<RequiredHidden<PathsIn<D>, R[keyof R][number]>>
    >,
): R {
  for (const { paths = [] } of Object.values<readonly Permission[]>(roles).flat())
    for (const path of paths) toDeclaredGlob(model, 'roles', path)
  return roles
}
