import { parseArgs } from "node:util";
import { runRace } from "./run-race.ts";

/**
 * Lets an agent race logrotate, seed after seed.
 *
 *   npm run soak -- races --sequences 5000 --from 1
 *   npm run soak -- races --seed 17                     the one race, with all that happened
 */
const { values } = parseArgs({
  options: {
    sequences: { type: "string", default: "2000" },
    from: { type: "string", default: "1" },
    seed: { type: "string" },
  },
});

const first = Number(values.seed ?? values.from);
const end = first + (values.seed === undefined ? Number(values.sequences) : 1);
const total = { races: 0, lines: 0, failed: 0 };
for (let seed = first; seed < end; seed += 1) {
  const { violation, history, lines } = await runRace(seed);
  total.races += 1;
  total.lines += lines;
  if (values.seed !== undefined) console.log(history.join("\n"));
  if (violation === undefined) continue;
  total.failed += 1;
  console.log(`seed ${seed} ${history[0]}: ${violation}`);
}
console.log(`${total.races} races, ${total.lines} lines, ${total.failed} failed`);
process.exitCode = total.failed === 0 ? 0 : 1;
