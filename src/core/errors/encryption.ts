/** Errors of a client with the option `encryption`. They are separate so that they load only with it. */
export const encryptionErrors = {
  ENCRYPTION_KEY_UNAVAILABLE: {
    status: 503,
    message: (why: string) =>
      `the option encryption returned no key (${why}); nothing was read or written, and the client will ask again`,
  },
  ENCRYPTION_KEY_WRONG: {
    status: 403,
    message: () =>
      "this key or passphrase does not open the device's storage; pass the correct one, and try again",
  },
  STORAGE_DAMAGED: {
    status: 500,
    message: (what: string) =>
      `the encrypted storage of this device has damage in ${what}; if calls keep failing, discard all data by erase({ unsent: true, allUsers: true })`,
  },
} as const
