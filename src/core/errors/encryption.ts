/** Errors of a client with the option `encryption`. They are separate so that they load only with it. */
export const encryptionErrors = {
  ENCRYPTION_KEY_UNAVAILABLE: {
    status: 503,
    message: (why: string) =>
      `the option encryption gave no key (${why}); nothing was read or written, and the client asks again`,
  },
  ENCRYPTION_KEY_WRONG: {
    status: 403,
    message: () =>
      "this key or passphrase does not open the device's storage; give the right one, and repeat the call",
  },
  STORAGE_DAMAGED: {
    status: 500,
    message: (what: string) =>
      `the encrypted storage of this device has damage in ${what}; if calls keep failing, discard all data by erase({ unsent: true, allUsers: true })`,
  },
} as const
