// The package has no types of its own.
declare module 'bcrypt' {
  export function compare(password: string, hash: string): Promise<boolean>
}
