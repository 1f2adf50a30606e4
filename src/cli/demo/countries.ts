import { type TCountryCode, continents, countries, getCountryData, languages } from 'countries-list'

export const LIST = 'countries/*'

export interface Country {
  /** The two-letter country code of ISO 3166-1. */
  readonly code: TCountryCode
  readonly path: string
  readonly data: Readonly<Record<string, unknown>>
}

/** Every nth country is left out of the initial data, to be added while the link is down. */
const HELD_BACK_EACH = 21

const all: readonly Country[] = (Object.keys(countries) as TCountryCode[]).sort().map(country)

export const heldBack = all.filter((_, index) => index % HELD_BACK_EACH === HELD_BACK_EACH - 1)

export const loaded = all.filter((country) => !heldBack.includes(country))

export function loadedIn(continent: string): Country[] {
  return loaded.filter(({ code }) => countries[code].continent === continent)
}

export function countryOf(code: TCountryCode): Country {
  return all.find((country) => country.code === code)!
}

function country(code: TCountryCode): Country {
  const found = getCountryData(code)
  const data = {
    name: found.name,
    native: found.native,
    capital: found.capital,
    continent: continents[found.continent],
    currencies: found.currency,
    languages: found.languages.map((language) => languages[language].name),
    phone: found.phone,
    iso3: found.iso3,
  }
  return { code, path: `countries/${code}`, data }
}
