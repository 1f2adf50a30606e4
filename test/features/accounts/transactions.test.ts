import { expect, test, vi } from 'vitest'
import { signUp, startApp, Visitor } from './scene.ts'

test('concurrent sign-ups of one address make one user with one password', async () => {
  const app = await startApp()
  await Promise.all([1, 2, 3, 4].map(() => new Visitor(app, 'ada').register()))
  expect(await app.node.store.notes('accounts/')).toHaveLength(2)
})

test('concurrent transactions lose no update, and break no unique field or reference', async () => {
  const app = await startApp()
  const { adapter } = await app.auth.$context
  const [ada, bob, cy] = [
    await signUp(app, 'ada'),
    await signUp(app, 'bob'),
    await signUp(app, 'cy'),
  ]
  const rowOf = ({ id }: Visitor) => ({ model: 'user', where: [{ field: 'id', value: id }] })
  const updates = [{ name: 'Ada' }, { image: 'ada.png' }]
  await Promise.all(updates.map((update) => adapter.update({ ...rowOf(ada), update })))
  expect(await adapter.findOne(rowOf(ada))).toMatchObject({ name: 'Ada', image: 'ada.png' })

  const team = { organizationId: await ada.newTrip('north'), role: 'member', createdAt: new Date() }
  const join = ({ id }: Visitor, by: Pick<typeof adapter, 'create'> = adapter) =>
    by.create({ model: 'member', data: { ...team, userId: id } })
  const joiningLate = adapter.transaction(async (transaction) => {
    await join(bob, transaction)
    await adapter.delete(rowOf(bob))
  })
  await expect(joiningLate).rejects.toThrow('would refer to no user')
  let joins: PromiseSettledResult<unknown>[] | undefined
  await adapter.transaction(async (transaction) => {
    await transaction.delete(rowOf(cy))
    joins ??= await Promise.allSettled([join(cy), join(cy)])
  })
  expect(joins).toMatchObject([{ status: 'fulfilled' }, { status: 'rejected' }])
  expect(await adapter.findMany({ model: 'member' })).toMatchObject([{ userId: ada.id }])
})

test('a slug that is taken during the call is refused like one that was taken before', async () => {
  const beforeCreateOrganization = vi.fn().mockImplementationOnce(() => ada.newTrip('north'))
  const app = await startApp({ teams: { organizationHooks: { beforeCreateOrganization } } })
  const ada: Visitor = await signUp(app, 'ada')
  const create = async () => {
    const response = await ada.call('organization/create', { name: 'North', slug: 'north' })
    return [response.status, await response.text()]
  }
  expect(await create()).toEqual(await create())
})
