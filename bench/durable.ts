/**
 * Measures durable writes a second, with 1 writer and with 64. Beside
 * it, in the same run: a raw log that appends and calls fdatasync for each group (the limit of the
 * disk), and bare SQLite with the same grouping. Rounds interleave, one process each. The CPU time of a
 * write tells more than its rate where others load the machine.
 */
import { type Figures, measureTarget, targets } from './lib/durable-target.ts'
import { median } from './lib/figures.ts'

const WRITERS = [1, 64]
const ROUNDS = 5

for (const writers of WRITERS) {
  const figures = new Map(Object.keys(targets).map((name) => [name, [] as Figures[]]))
  for (let round = 0; round < ROUNDS; round++) {
    for (const [name, rounds] of figures) rounds.push(measureTarget(name, writers))
  }
  const ours = figures.get('skerry')!
  console.log(`durable writes/s of 200 B, ${writers} writer${writers === 1 ? '' : 's'}`)
  for (const [name, rounds] of figures) {
    const perSecond = median(rounds.map((each) => each.perSecond))
    const cpuUs = median(rounds.map((each) => each.cpuUs))
    // Rounds side by side in time are compared, then the middle one is taken.
    const ratio = median(rounds.map((each, i) => ours[i]!.perSecond / each.perSecond))
    console.log(
      `  ${name.padEnd(8)}${Math.round(perSecond).toString().padStart(8)}` +
        `${cpuUs.toFixed(1).padStart(8)} µs of CPU each` +
        (name === 'skerry' ? '' : `   skerry is ${ratio.toFixed(2)} of it`),
    )
  }
}
