export const claim = {
  async run(read, { id, owner }, { refuse }) {
    const task = await read.get(`tasks/${id}`)
    if (task?.data.owner !== '') return refuse('it is taken')
    return [{ op: 'patch', path: task.path, data: { owner } }]
  },
}
