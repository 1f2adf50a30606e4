import * as fc from 'fast-check'
import { firstSeed } from './tiers.ts'

/**
 * Which examples the property tests make up: the same ones each time, so that a run can be repeated
 * and a change is judged by what it changes. TEST_SEED, a whole number, plays others.
 */
fc.configureGlobal({ seed: firstSeed() })
