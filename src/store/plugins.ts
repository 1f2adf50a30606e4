import { conversion } from '../features/conversion/conversion.ts'
import type { Converter } from './sqlite/building.ts'

/** The features that convert the data directories of earlier releases. */
export const converters: readonly Converter[] = [conversion]
