/** The version of this package. It repeats that of `package.json`, which a bundled program lacks. */
export const VERSION: string = '0.10.0'
