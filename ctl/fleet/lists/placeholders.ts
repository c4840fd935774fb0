/** Each host has its own `hostname` and `ip`. Mostly an entry that is taken with one such name is taken with each of its length. */
import type { StatusAccepts } from "../../../conf/diagnostics/agent-status.ts";

const FILLER = "Q";
/** It is one name in a path, and no pattern. A topic takes all of it but the colon. */
const PLAIN_VALUE = /^[A-Za-z0-9][A-Za-z0-9._:-]*$/;
/** A name, the end of a name behind `*`, or `**`: none takes the filler in a place where it refuses other text. */
const BLIND_LEVEL = new RegExp(`^(?:\\*\\*|\\*?[^*?[\\]{}\\\\${FILLER}]*)$`);

/**
 * The same rules, with values that many hosts share. What they take, the host takes too; what they refuse, it may take all the same.
 * Undefined: its `allow` may tell the values apart.
 */
export function withStandIns(accepts: StatusAccepts): StatusAccepts | undefined {
  const { allow, variables } = accepts;
  if (!allow.every((pattern) => pattern.split("/").every((level) => BLIND_LEVEL.test(level))))
    return undefined;
  const standIns = Object.entries(variables).map(([name, value]) => [
    name,
    value !== null && PLAIN_VALUE.test(value) ? value.replace(/[^:]/g, FILLER) : value,
  ]);
  return { ...accepts, variables: Object.fromEntries(standIns) };
}
