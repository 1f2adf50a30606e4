import { onTestFinished, test, vi } from 'vitest'
import { Storages } from '../../../src/client/offline/session/storages.ts'
import { UserStorage } from '../../../src/client/offline/session/user-storage.ts'
import { tokensScenario } from '../../../src/sim/tills/tokens.ts'
import { expectFoundOut } from '../../sim/seeds.ts'

test('the checker detects a reuse of a storage that is not empty', async () => {
  const broken = vi.spyOn(UserStorage.prototype, 'reuse').mockResolvedValue(true)
  onTestFinished(() => broken.mockRestore())
  await expectFoundOut(tokensScenario, 'author')
})

test('the checker detects a client that skips the move', async () => {
  const broken = vi.spyOn(UserStorage.prototype, 'isEmpty').mockResolvedValue(true)
  onTestFinished(() => broken.mockRestore())
  await expectFoundOut(tokensScenario, 'order')
})

test("the checker detects an erase that misses its user's storages", async () => {
  const broken = vi.spyOn(Storages.prototype, 'namesOfUser').mockReturnValue([])
  onTestFinished(() => broken.mockRestore())
  await expectFoundOut(tokensScenario, 'erase')
})
