import { parseArgs } from "node:util";
import { runFleet } from "./identities/run-fleet.ts";

/** `npm run fleet -- --seeds 20000`, or `-- --from 17 --seeds 1` for one of them. */
const { values } = parseArgs({
  options: { from: { type: "string", default: "1" }, seeds: { type: "string", default: "2000" } },
});
const FAILURES_MAX = 10;

let done = 0;
let failures = 0;
for (; done < Number(values.seeds) && failures < FAILURES_MAX; done += 1) {
  const seed = Number(values.from) + done;
  const { story, failure } = await runFleet(seed);
  if (failure === undefined) continue;
  failures += 1;
  console.log([`seed ${seed}: ${failure}`, ...story].join("\n  "));
}
console.log(`${done} seeds, ${failures} failed`);
process.exitCode = failures === 0 ? 0 : 1;
