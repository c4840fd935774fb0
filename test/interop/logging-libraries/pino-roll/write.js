// Logs each line of the input by pino and pino-roll. MODE: "link" makes current.log too.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const { PART, LOGS, BYTES, KEEP, MODE } = process.env;
const load = createRequire(`${PART}/`);
const { pino } = load("pino");
const destination = await load("pino-roll")({
  file: `${LOGS}/app`,
  extension: ".log",
  size: `${Number(BYTES) / 1_000}k`,
  limit: { count: Number(KEEP) },
  symlink: MODE === "link",
});
const log = pino({ base: null, timestamp: false }, destination);
for await (const line of createInterface({ input: process.stdin })) log.info(line);
destination.end();
