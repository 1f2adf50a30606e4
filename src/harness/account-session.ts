// This type is not in `test-accounts.ts`, whose types need Better Auth. Apps without accounts don't install that.

/** A user's session with Better Auth, as in one browser. */
export interface AccountSession {
  /** The id that `{sub}` stands for. */
  readonly id: string
  readonly email: string
  readonly password: string
  readonly token: string
  /**
   * Calls a route of Better Auth with this user's cookies, by POST if there is a body, and resolves to its JSON.
   * Rejects with an error that has the `status` and Better Auth's `code`.
   * @example const { id } = await ada.callAuth('organization/create', { name: 'Crew', slug: 'crew' })
   */
  // oxlint-disable-next-line typescript/no-explicit-any -- The app's plugins decide on the routes and their answers.
  callAuth<Answer = any>(this: void, route: string, body?: object): Promise<Answer>
}
