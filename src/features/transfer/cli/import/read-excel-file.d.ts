/** Replaces the package's own types, which wrongly declare date cells as `typeof Date`. */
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
