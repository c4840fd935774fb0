// Logs each line of the input by winston and winston-daily-rotate-file. MODE: rotation by "size", or by "time".
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const { PART, LOGS, BYTES, KEEP, MODE } = process.env;
const load = createRequire(`${PART}/`);
const { createLogger, format } = load("winston");
const DailyRotateFile = load("winston-daily-rotate-file");
const rotation =
  MODE === "size"
    ? { datePattern: "YYYY-MM-DD", maxSize: `${Number(BYTES) / 1_000}k` }
    : { datePattern: "YYYY-MM-DD-HH-mm-ss", createSymlink: true, symlinkName: "app.log" };
const log = createLogger({
  format: format.printf((/** @type {{ message: string }} */ { message }) => message),
  transports: [
    new DailyRotateFile({ dirname: LOGS, filename: "app-%DATE%.log", maxFiles: Number(KEEP), ...rotation }),
  ],
});
for await (const line of createInterface({ input: process.stdin })) log.info(line);
log.end();
