/**
 * Types for the used part of the package, whose own types confuse the `Date` class with an
 * instance.
 */
declare module 'read-excel-file/node' {
  export interface Sheet {
    readonly sheet: string
    readonly data: readonly (readonly (string | boolean | Date | null)[])[]
  }

  export default function readWorkbook(
    file: Buffer,
    options: { readonly parseNumber: (text: string) => string; readonly trim: boolean },
  ): Promise<Sheet[]>
}
