import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";

/** Time to read and discard what was typed during the scenario. */
const TYPED_AHEAD_MS = 250;

/** Checks only stdin, so that `npm start | tee tour.txt` also keeps running until Ctrl-C. */
export function isStartedAtTerminal(): boolean {
  return process.stdin.isTTY === true;
}

/** If stdout is a pipe, key presses may be meant for a pager. */
function isAtTerminal(): boolean {
  return isStartedAtTerminal() && process.stdout.isTTY === true;
}

/**
 * Resolves when `signal` is aborted or, on a terminal, when the user presses Enter. Earlier input is ignored. `prompt`
 * receives the names of the keys that end the wait.
 */
export async function stay(prompt: (keys: string) => void, signal: AbortSignal): Promise<void> {
  const entered = new AbortController();
  const ended = AbortSignal.any([signal, entered.signal]);
  if (isAtTerminal()) {
    process.stdin.on("error", () => entered.abort()).resume();
    await sleep(TYPED_AHEAD_MS);
    process.stdin.once("data", () => entered.abort());
  }
  if (!ended.aborted) {
    prompt(isAtTerminal() ? "Enter or Ctrl-C" : "Ctrl-C");
    await once(ended, "abort");
  }
  if (isAtTerminal()) process.stdin.destroy();
}
