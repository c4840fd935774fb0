import { createWriteStream } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * An ordinary program that writes a log, and knows nothing about the agent.
 *   node scripts/demo/tour/writer.ts FILE NAME LINES_PER_SECOND
 * Lines are numbered, so that losses and duplicates can be counted. SIGHUP reopens FILE, as after logrotate. SIGTERM
 * stops after a complete line and prints the count.
 */
const TICK_MS = 20;
const MESSAGES = ["GET /", "GET /cart", "POST /order", "GET /item/4711", "cache miss", "user signed in"];

const [file, name, linesPerSecond] = [process.argv[2], process.argv[3], Number(process.argv[4])];
if (file === undefined || name === undefined || !(linesPerSecond > 0)) {
  process.stderr.write("Usage: writer.ts FILE NAME LINES_PER_SECOND\n");
  process.exit(2);
}

let stopping = false;
let reopening = false;
process.once("SIGTERM", () => {
  stopping = true;
});
process.on("SIGHUP", () => {
  reopening = true;
});

let output = createWriteStream(file, { flags: "a" });
let written = 0;
const startMs = performance.now();

while (!stopping) {
  await sleep(TICK_MS);
  if (reopening) {
    reopening = false;
    await end();
    output = createWriteStream(file, { flags: "a" });
  }
  const due = Math.floor(((performance.now() - startMs) / 1000) * linesPerSecond);
  for (; written < due; written += 1) {
    output.write(
      `${new Date().toISOString()} ${name} #${written + 1} ${MESSAGES[written % MESSAGES.length]}\n`,
    );
  }
}
await end();
process.stdout.write(`${written}\n`);

function end(): Promise<void> {
  return new Promise((resolve, reject) => {
    output.once("error", reject);
    output.end(resolve);
  });
}
