import { writeFileSync } from "node:fs";
import { SourceFixture } from "../../support/source-fixture.ts";

/**
 * Run with a file descriptor limit below the number of files. Ships them all, then prints the shipped lines, the number
 * of files still open, and the logged problems.
 */
const FILES = 100;
const STEPS_MAX = 400;

await using fixture = await SourceFixture.open();
const running = fixture.start({ path: fixture.path("*.log") });
for (let i = 0; i < FILES; i += 1) writeFileSync(fixture.path(`f${i}.log`), `line ${i}\n`);
for (let step = 0; step < STEPS_MAX && fixture.sink.arrived.length < FILES; step += 1)
  await fixture.step(running, 250);
const problems = fixture.logged.flatMap(({ problem }) => (typeof problem === "string" ? [problem] : []));
console.log(JSON.stringify({ shipped: fixture.sink.lines(), open: running.source.openFiles, problems }));
await fixture.stop(running);
