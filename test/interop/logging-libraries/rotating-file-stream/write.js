// Writes each line of the input to a rotating-file-stream. MODE: "gzip" compresses what is rotated.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const { PART, LOGS, BYTES, KEEP, MODE } = process.env;
const { createStream } = createRequire(`${PART}/`)("rotating-file-stream");
const stream = createStream("app.log", {
  path: LOGS,
  size: `${BYTES}B`,
  maxFiles: Number(KEEP),
  ...(MODE === "gzip" ? { compress: "gzip" } : {}),
});
for await (const line of createInterface({ input: process.stdin })) stream.write(`${line}\n`);
stream.end();
