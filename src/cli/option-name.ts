/** Converts a flag or an environment variable to its option: `--token-file` and `SKERRY_TOKEN_FILE` → `tokenFile`. */
export function toOptionName(written: string): string {
  const words = written.replace(/^(--|SKERRY_)/, '').toLowerCase()
  return words.replace(/[-_](.)/g, (_, letter: string) => letter.toUpperCase())
}
