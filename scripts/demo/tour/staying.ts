import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";

/** For what was typed during the scenario to be read and dropped. */
const TYPED_AHEAD_MS = 250;

/** Somebody can press Ctrl-C, wherever the output goes: `npm start | tee tour.txt` stays up too. */
export function isStartedAtTerminal(): boolean {
  return process.stdin.isTTY === true;
}

/** Where the output goes into a pipe, the keys may be meant for a pager. */
function isAtTerminal(): boolean {
  return isStartedAtTerminal() && process.stdout.isTTY === true;
}

/**
 * Resolves when `signal` is aborted, or at a terminal when the person presses Enter. An impatient Enter from before does not count.
 * `invite` gets the keys that end it, in words.
 */
export async function stay(invite: (keys: string) => void, signal: AbortSignal): Promise<void> {
  const entered = new AbortController();
  const ended = AbortSignal.any([signal, entered.signal]);
  if (isAtTerminal()) {
    process.stdin.on("error", () => entered.abort()).resume();
    await sleep(TYPED_AHEAD_MS);
    process.stdin.once("data", () => entered.abort());
  }
  if (!ended.aborted) {
    invite(isAtTerminal() ? "Enter or Ctrl-C" : "Ctrl-C");
    await once(ended, "abort");
  }
  if (isAtTerminal()) process.stdin.destroy();
}
