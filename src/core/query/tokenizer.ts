// Fixed tables, since engines differ in their version of Unicode, and not every phone's engine has `\p{L}`.

/** Punctuation, symbols, spaces, controls and variation selectors of the Basic Multilingual Plane. */
const SIGNS = [
  String.raw`\x00-\x2f\x3a-\x40\x5b-\x60\x7b-\xa9\xab-\xb1\xb4\xb6-\xb8\xbb\xbf\xd7\xf7\u02c2-\u02c5\u02d2-\u02df`,
  String.raw`\u02e5-\u02eb\u02ed\u02ef-\u02ff\u0375\u037e\u0384\u0385\u0387\u03f6\u0482\u055a-\u055f\u0589-\u058f`,
  String.raw`\u05be\u05c0\u05c3\u05c6\u05f3-\u060f\u061b-\u061f\u066a-\u066d\u06d4\u06dd\u06de\u06e9\u06fd\u06fe`,
  String.raw`\u0700-\u070f\u07f6-\u07f9\u07fe\u07ff\u0830-\u083e\u085e\u0888\u0890\u0891\u08e2\u0964\u0965\u0970`,
  String.raw`\u09f2\u09f3\u09fa\u09fb\u09fd\u0a76\u0af0\u0af1\u0b70\u0bf3-\u0bfa\u0c77\u0c7f\u0c84\u0d4f\u0d79`,
  String.raw`\u0df4\u0e3f\u0e4f\u0e5a\u0e5b\u0f01-\u0f17\u0f1a-\u0f1f\u0f34\u0f36\u0f38\u0f3a-\u0f3d\u0f85`,
  String.raw`\u0fbe-\u0fc5\u0fc7-\u0fda\u104a-\u104f\u109e\u109f\u10fb\u1360-\u1368\u1390-\u1399\u1400`,
  String.raw`\u166d\u166e\u1680\u169b\u169c\u16eb-\u16ed\u1735\u1736\u17d4-\u17d6\u17d8-\u17db\u1800-\u180a\u180e`,
  String.raw`\u1940-\u1945\u19de-\u19ff\u1a1e\u1a1f\u1aa0-\u1aa6\u1aa8-\u1aad\u1b4e\u1b4f\u1b5a-\u1b6a`,
  String.raw`\u1b74-\u1b7f\u1bfc-\u1bff\u1c3b-\u1c3f\u1c7e\u1c7f\u1cc0-\u1cc7\u1cd3\u1fbd\u1fbf-\u1fc1`,
  String.raw`\u1fcd-\u1fcf\u1fdd-\u1fdf\u1fed-\u1fef\u1ffd-\u206f\u207a-\u207e\u208a-\u208e\u20a0-\u20c1`,
  String.raw`\u2100\u2101\u2103-\u2106\u2108\u2109\u2114\u2116-\u2118\u211e-\u2123\u2125\u2127\u2129\u212e`,
  String.raw`\u213a\u213b\u2140-\u2144\u214a-\u214d\u214f\u218a-\u244a\u249c-\u24e9\u2500-\u2775\u2794-\u2bff`,
  String.raw`\u2ce5-\u2cea\u2cf9-\u2cfc\u2cfe\u2cff\u2d70\u2e00-\u2e2e\u2e30-\u3004\u3008-\u3020\u3030`,
  String.raw`\u3036\u3037\u303d-\u303f\u309b\u309c\u30a0\u30fb\u3190\u3191\u3196-\u319f\u31c0-\u31ef\u3200-\u321e`,
  String.raw`\u322a-\u3247\u3250\u3260-\u327f\u328a-\u32b0\u32c0-\u33ff\u4dc0-\u4dff\ua490-\ua4c6\ua4fe\ua4ff`,
  String.raw`\ua60d-\ua60f\ua673\ua67e\ua6f2-\ua716\ua720\ua721\ua789\ua78a\ua828-\ua82b\ua836-\ua839`,
  String.raw`\ua874-\ua877\ua8ce\ua8cf\ua8f8-\ua8fa\ua8fc\ua92e\ua92f\ua95f\ua9c1-\ua9cd\ua9de\ua9df\uaa5c-\uaa5f`,
  String.raw`\uaa77-\uaa79\uaade\uaadf\uaaf0\uaaf1\uab5b\uab6a\uab6b\uabeb\ue000-\uf8ff\ufb29\ufbb2-\ufbd2`,
  String.raw`\ufd3e-\ufd4f\ufd90\ufd91\ufdc8-\ufdcf\ufdfc-\ufe19\ufe30-\ufe6b\ufeff-\uff0f\uff1a-\uff20`,
  String.raw`\uff3b-\uff40\uff5b-\uff65\uffe0-\ufffd`,
].join('')

const EMOJI = String.raw`[\ud83c-\ud83e][\udc00-\udfff]`

const DIGITS = [
  String.raw`\x30-\x39\u0660-\u0669\u06f0-\u06f9\u07c0-\u07c9\u0966-\u096f\u09e6-\u09ef\u0a66-\u0a6f\u0ae6-\u0aef`,
  String.raw`\u0b66-\u0b6f\u0be6-\u0bef\u0c66-\u0c6f\u0ce6-\u0cef\u0d66-\u0d6f\u0de6-\u0def\u0e50-\u0e59`,
  String.raw`\u0ed0-\u0ed9\u0f20-\u0f29\u1040-\u1049\u1090-\u1099\u17e0-\u17e9\u1810-\u1819\u1946-\u194f`,
  String.raw`\u19d0-\u19d9\u1a80-\u1a99\u1b50-\u1b59\u1bb0-\u1bb9\u1c40-\u1c49\u1c50-\u1c59\ua620-\ua629`,
  String.raw`\ua8d0-\ua8d9\ua900-\ua909\ua9d0-\ua9d9\ua9f0-\ua9f9\uaa50-\uaa59\uabf0-\uabf9\uff10-\uff19`,
].join('')

const SEPARATOR = new RegExp(`[${SIGNS}]+|${EMOJI}`)
const SIGN = new RegExp(`(?! )[${SIGNS}]+|${EMOJI}`, 'g')
const NO_LETTER = new RegExp(String.raw`[${SIGNS}\ud83c-\ud83e\udc00-\udfff]`)

/** The signs that may lie inside a word. The ideographic comma and full stop end one, as spaces do. */
const PUNCTUATION = new RegExp(String.raw`(?![ \n\u3001\u3002])[${SIGNS}]`, 'g')
const PUNCTUATION_BEFORE_LETTER = new RegExp(`${PUNCTUATION.source}[^${SIGNS}]`)
const DIGIT = new RegExp(`[${DIGITS}]`)

/** Splits a text into its runs of letters, digits and marks. */
export function wordsOf(text: string): string[] {
  return text.split(SEPARATOR).filter((word) => word !== '')
}

/** Returns the words of a text, with spaces before and after each. */
export function spaced(text: string): string {
  return ` ${text.replace(SIGN, ' ')} `
}

/** False only if the text has no word such as `wi-fi`. */
export function hasInnerPunctuation(text: string): boolean {
  return PUNCTUATION_BEFORE_LETTER.test(text)
}

export function withoutPunctuation(text: string): string {
  return text.replace(PUNCTUATION, '')
}

/** True if the offset lies between two characters of one word. */
export function isInsideWord(text: string, at: number): boolean {
  return at > 0 && at < text.length && !NO_LETTER.test(text.slice(at - 1, at + 1))
}

export function hasDigit(word: string): boolean {
  return DIGIT.test(word)
}
