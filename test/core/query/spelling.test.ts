import { expect, test } from 'vitest'
import { runThrough } from '../../../src/core/backlog.ts'
import { fieldsOf } from '../../../src/core/query/fields.ts'
import { Query } from '../../../src/core/query/query.ts'
import { TextIndex } from '../../../src/core/query/text-index.ts'
import { searchedValues, TextSearch } from '../../../src/core/query/text-search.ts'
import { invalidRange } from '../../../src/core/query/words.ts'

const named = (name: unknown) => fieldsOf({ path: 'a/1', data: JSON.stringify({ name }) })
const searchFor = (text: string) => new TextSearch({ text, fields: ['name'] }, invalidRange)

function byScanAndIndex(text: string, name: unknown): boolean[] {
  const index = new TextIndex(['name'])
  index.set('a/1', searchedValues(named(name), ['name']))
  return [searchFor(text).matches(named(name)), runThrough(index.find(searchFor(text))).size === 1]
}

test.each([
  ['qx2040', 'QX-2040'],
  ['wifi', 'Wi‑Fi'],
  ['joes', 'Joe’s'],
  ['joes', 'Joe´s'],
  ['att', 'AT&T'],
  ['1000', '1,000'],
  ['1234', '1.234,50 €'],
  ['5551234', '555-1234'],
  ['030123456', '030/123456'],
  ['47110815', '4711.0815'],
  ['70431288', '704.312.88'],
  ['hd9252', 'HD/9252'],
  ['wifi 4012', 'Wi-Fi 2.4 GHz, 40-12'],
  ['usbc', 'ＵＳＢ－Ｃ'],
  ['５００ml', '500㎖'],
  ['ブラック', 'ﾌﾞﾗｯｸ'],
  ['office', 'Oﬃce'],
  ['teekanne', 'Tee\xadkanne'],
  ['احمد', 'أَحْمـد'],
  ['قَهْوَة', 'قهوه'],
  ['كيك', 'کیک'],
  ['109', '١٠٩'],
  ['109', '१०९'],
  ['לחם', 'לֶחֶם'],
  ['ציפס', 'צ׳יפס'],
])('a search for %s finds %s, and contains does not', (text, name) => {
  expect(byScanAndIndex(text, name)).toEqual([true, true])
  const query = new Query({ where: { name: { contains: text } } }, invalidRange)
  expect(query.meets(named(name))).toBe(false)
})

test.each([
  ['ｶ', 'ｶﾞ'],
  ['Acme™', 'Acme'],
  ['wi-fi', 'fi wi'],
  ['½', '1½'],
])('normalising does not keep %s from finding %s', (text, name) => {
  expect(byScanAndIndex(text, name)).toEqual([true, true])
})

test.each<[string, unknown]>([
  ['ขาว', 'ข้าว'],
  ['कम', 'काम'],
  ['カス', 'ｶﾞｽ'],
  ['ab', 'a - b'],
  ['25', 'Tablets 2.5 mg'],
  ['25mg', 'Co-tablets (2.5mg)'],
  ['25', '２．５'],
  ['25', '٢٫٥'],
  ['15', '1,5 l'],
  ['12', '1/2'],
  ['12', '1⁄2'],
  ['11', '1-1/2'],
  ['12', '1-1/2'],
  ['125', '2.5/1.25'],
  ['51', '2.5/1.25'],
  ['125', '12.5/1000'],
  ['01', '0.125'],
  ['123450', '1,234.50'],
  ['ab', ['ａ-', 'b']],
])('a search for %s does not find %j', (text, name) => {
  expect(byScanAndIndex(text, name)).toEqual([false, false])
})

test.each([
  ['40-12', 'Brass hinge 40-12', '12-40'],
  ['40-12', 'Hinge ４０－１２', '12-40'],
  ['40-12', 'Long brass hinge 40-12', '140-12 40'],
  ['s9+', 'Phone S9+', 'Phone S9'],
  ['milk  chocolate ', 'Milk chocolate bar', 'Chocolate milk'],
  ['25', 'Long cable 25 m', 'Cable 2-5 m'],
  ['2.5', 'Long cable 2.5 m', 'Cable 25 m'],
  ['qx2040', 'Hinge QX-2040', 'QX20401'],
])('%s ranks %s before %s', (text, first, second) => {
  expect(searchFor(text).rankOf(named(first))).toBeLessThan(searchFor(text).rankOf(named(second))!)
})

test('searches that rank differently share no view', () => {
  expect(searchFor('40-12').signature).not.toBe(searchFor('12-40').signature)
})
