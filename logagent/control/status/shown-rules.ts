import type { ListRules } from "../../../conf/collect/list-checks.ts";
import {
  STATUS_ACCEPTS_BYTES_MAX,
  STATUS_VARIABLE_CHARACTERS_MAX,
  type StatusAccepts,
} from "../../../conf/diagnostics/agent-status.ts";

/** Anyone who can read the store sees the status. Hiding too much is cheap: the agent still validates such entries. */
const SECRET_NAME = /pass|pwd|secret|token|credential|auth|key/i;

/** The rules as published in the status. Undefined if too large, because a subset would reject valid lists. */
export function publishedRules(rules: ListRules): StatusAccepts | undefined {
  const { allow, variables, sink = "kafka", positionsTopic } = rules;
  const shown = [...variables].map(([name, value]) => [
    name,
    value.length > STATUS_VARIABLE_CHARACTERS_MAX || SECRET_NAME.test(name) ? null : value,
  ]);
  const accepts = {
    allow: [...allow],
    variables: Object.fromEntries(shown),
    ...(sink !== "kafka" && { sink }),
    ...(positionsTopic !== undefined && { positionsTopic }),
  };
  return Buffer.byteLength(JSON.stringify(accepts)) > STATUS_ACCEPTS_BYTES_MAX ? undefined : accepts;
}
