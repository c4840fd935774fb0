// Logs each line of the input by log4js. MODE: rotation by "size", or by "time".
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const { PART, LOGS, BYTES, KEEP, MODE } = process.env;
const log4js = createRequire(`${PART}/`)("log4js");
const rotation =
  MODE === "size"
    ? { type: "file", maxLogSize: Number(BYTES), backups: Number(KEEP) }
    : { type: "dateFile", pattern: "yyyy-MM-dd-hh-mm-ss", numBackups: Number(KEEP) };
log4js.configure({
  appenders: { app: { ...rotation, filename: `${LOGS}/app.log`, layout: { type: "messagePassThrough" } } },
  categories: { default: { appenders: ["app"], level: "info" } },
});
const log = log4js.getLogger();
for await (const line of createInterface({ input: process.stdin })) log.info(line);
log4js.shutdown();
