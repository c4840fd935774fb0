import type { ListRules } from "../../../conf/collect/list-checks.ts";
import {
  STATUS_ACCEPTS_BYTES_MAX,
  STATUS_VARIABLE_CHARACTERS_MAX,
  type StatusAccepts,
} from "../../../conf/diagnostics/agent-status.ts";

/** All who may read the store see the status. A value that is hidden for nothing costs little: the agent checks what has it. */
const SECRET_NAME = /pass|pwd|secret|token|credential|auth|key/i;

/** What the status tells of them. Undefined: they are too large for it, and half of them would refuse what the agent takes. */
export function shownRules(rules: ListRules): StatusAccepts | undefined {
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
