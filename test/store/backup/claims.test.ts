import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Attachments } from '../../../src/features/files/attachments.ts'
import type { Server } from '../../../src/index.ts'
import { restingBackup, writeBackup } from '../../../src/server/backup/backup.ts'
import { checkData } from '../../../src/store/backup/check.ts'
import { FolderVolume } from '../../../src/store/folder-volume.ts'
import { scratchDir } from '../../cli/command.ts'
import { run } from '../../cli/in-process.ts'
import { restoreFrom, SendingNode } from '../../features/backup/continuous.ts'
import { onDisk, outcome, photo } from '../../features/files/scene.ts'

/** Writes a reference whose claim is committed but not settled, as when the node stops just after the write. */
async function writeUnsettled(node: Server, path: string, file: object): Promise<void> {
  // oxlint-disable-next-line typescript/unbound-method -- it is applied to the spied instance
  const { annotate } = Attachments.prototype
  const spy = vi.spyOn(Attachments.prototype, 'annotate').mockImplementation(function (
    this: Attachments,
    ...given
  ) {
    const annotation = annotate.apply(this, given)
    return annotation && { ...annotation, saved: () => undefined }
  })
  await node.state.set(path, { photo: file }).finally(() => spy.mockRestore())
}

test('check and a backup name a missing file whose claim was not yet settled', async () => {
  const data = scratchDir()
  const node = await onDisk({ data })
  const file = await node.putFile(photo().blob)
  await writeUnsettled(node, 'checks/1', file)
  await node.close()
  expect(await checkData(data)).toEqual([])
  rmSync(join(data, 'files', file.$file))
  const { code, stdout } = await run(['check', data])
  expect(stdout).toContain(`${file.$file}, a file of checks/1, is missing`)
  expect(code).toBe(1)
  expect(await writeBackup(scratchDir(), restingBackup(data))).toMatchObject({
    faultyFiles: [{ file: file.$file, fault: 'missing', path: 'checks/1' }],
  })
})

test('each kind of backup has a file whose claim was not yet settled', async () => {
  const node = await new SendingNode().start()
  await node.sent()
  const file = await node.server.putFile(photo().blob)
  await writeUnsettled(node.server, 'checks/1', file)
  await node.sent()
  const running = scratchDir()
  expect(await node.server.backupTo(running)).not.toHaveProperty('faultyFiles')
  await node.server.close()
  const resting = scratchDir()
  expect(await writeBackup(resting, restingBackup(node.data))).not.toHaveProperty('faultyFiles')
  for (const backup of [running, resting, node.to]) {
    const restored = await (await restoreFrom(backup)).open()
    expect(await outcome(restored, 'checks/1', file), backup).toBe('whole')
  }
})

test('check does not name a file that was never sent, or that nothing refers to', async () => {
  const data = scratchDir()
  const node = await onDisk({ data })
  await writeUnsettled(node, 'checks/1', photo().file)
  const unused = await node.putFile(photo().blob)
  await node.close()
  rmSync(join(data, 'files', unused.$file))
  expect(await checkData(data)).toEqual([])
})

test('check does not name a file whose upload has stopped at its last step', async () => {
  const data = scratchDir()
  const node = await onDisk({ data })
  const { blob, file } = photo()
  await node.state.set('checks/1', { photo: file })
  const reached = Promise.withResolvers<void>()
  const finish = vi.spyOn(FolderVolume.prototype, 'finish').mockImplementation(() => {
    reached.resolve()
    return new Promise(() => undefined)
  })
  onTestFinished(() => finish.mockRestore())
  void node.putFile(blob)
  await reached.promise
  await node.close()
  expect(await checkData(data)).toEqual([])
})
