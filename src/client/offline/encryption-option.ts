/**
 * Supplies 32 random bytes or a passphrase. `isNew` is true if the device has no key yet, so that the answer sets it.
 * After an error or a wrong answer, the client asks again.
 */
export type DeviceEncryption =
  | { readonly key: (device: { isNew: boolean }) => Uint8Array | Promise<Uint8Array> }
  | { readonly passphrase: (device: { isNew: boolean }) => string | Promise<string> }
