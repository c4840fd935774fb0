import { readFileSync } from "node:fs";

// Preloaded into the agent's process. Offsets its wall clock by the milliseconds in a file. Timers and the monotonic
// clock are unaffected, as when a machine's clock is stepped.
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
