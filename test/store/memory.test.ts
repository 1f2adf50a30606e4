import { describe, test } from 'vitest'
import { MemoryEngine } from '../../src/store/memory.ts'
import { engineSuite } from './suite/engine.ts'
import { storeSuite } from './suite/store.ts'
import { memoryPlace } from './places.ts'
import { walkSuite } from './walks.ts'

const place = () => {
  const engine = new MemoryEngine()
  return Promise.resolve({
    open: () => Promise.resolve(engine),
    remove: () => Promise.resolve(),
  })
}

describe('the engine in memory', () => {
  engineSuite({ test, place })
  walkSuite(place)
})

describe('the store in memory', () => storeSuite({ test, place: () => memoryPlace() }))
