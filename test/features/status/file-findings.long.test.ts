import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { scratchDir } from '../../cli/command.ts'
import { onDisk, PATIENT, stored } from '../files/scene.ts'
import { WELL, ask, says } from './asking.ts'

test.for(['FILE_TOO_LARGE', 'FILE_FAILED'])(
  'a file that fails with %s is a finding until nothing refers to it',
  PATIENT,
  async (code) => {
    const office = await onDisk({ id: 'office', maxFileBytes: 1000 })
    const data = scratchDir()
    const before = await onDisk({ id: 'shop', data, leader: 'http://127.0.0.1:9' })
    const { $file } = await stored(before, 'checks/1', code === 'FILE_FAILED' ? 10 : 1001)
    await before.close()
    if (code === 'FILE_FAILED') rmSync(join(data, 'files', $file))
    const shop = await onDisk({ id: 'shop', data, leader: office.url })
    await says(office, `shop has 1 file that its leader does not get: SKERRY_${code} at checks/1.`)
    expect((await ask(office, 'retire', 'shop')).stdout).toMatch(
      /only copy of 1 file.*Waiting does not help/,
    )
    await shop.state.delete('checks/1')
    await says(office, WELL)
  },
)
