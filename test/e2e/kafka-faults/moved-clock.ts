import { readFileSync } from "node:fs";

// The agent's process imports this file first. Its wall clock is then off by the milliseconds that a file holds.
// Timers and the monotonic clock stay as they are, as they do when a machine's clock is set.
const POLL_MS = 100;

const file = new URL(import.meta.url).searchParams.get("file") ?? "";
const trueNow = Date.now;
let offsetMs = 0;

setInterval(() => {
  offsetMs = Number(readFileSync(file, "utf8"));
}, POLL_MS).unref();

Date.now = (): number => trueNow() + offsetMs;
globalThis.Date = new Proxy(Date, {
  construct: (target, args, derived) =>
    Reflect.construct(target, args.length === 0 ? [Date.now()] : args, derived),
});
