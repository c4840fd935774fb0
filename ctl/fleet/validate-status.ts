import { compileGlob, GlobError } from "../../base/patterns/glob.ts";
import {
  type AgentStatus,
  STATUS_ACCEPTS_BYTES_MAX,
  type StatusAccepts,
} from "../../conf/diagnostics/agent-status.ts";
import { GROUPS_MAX, isGroupName } from "../../conf/fleet/group-names.ts";

/** The host's own list, the groups from agent.yaml and from its key, and `all`. Each may cost a read of the store. */
const SOURCES_MAX = 2 * GROUPS_MAX + 2;
/** Linux's NAME_MAX. Matching a path takes time proportional to the pattern times the value. */
const VARIABLE_CHARACTERS_MAX = 255;

/** Validates the fields of a status that readers interpret: times, key names and patterns. Returns a clause for the first invalid one. */
export function statusProblem(status: AgentStatus): string | undefined {
  const { startedAt, asOf = startedAt, losses = [], groups = [], accepts } = status;
  const { sources = [] } = status.config;
  if (!isTime(startedAt)) return "startedAt: not a valid timestamp";
  if (!isTime(asOf)) return "asOf: not a valid timestamp";
  if (!losses.every(({ at }) => isTime(at))) return "losses: at is not a valid timestamp";
  if (groups.length > GROUPS_MAX || !groups.every(isGroupName))
    return `groups: expected at most ${GROUPS_MAX} valid group names`;
  if (
    sources.length > SOURCES_MAX ||
    !sources.every(({ group }) => group === undefined || isGroupName(group))
  )
    return `config.sources: expected at most ${SOURCES_MAX} sources, with valid group names`;
  return accepts && acceptsProblem(accepts);
}

function isTime(text: string): boolean {
  return /^\d{4}-/.test(text) && !Number.isNaN(Date.parse(text));
}

/** Most hosts of a fleet have the same `allow`. */
let lastValidAllow = "";

function acceptsProblem(accepts: StatusAccepts): string | undefined {
  if (JSON.stringify(accepts).length > STATUS_ACCEPTS_BYTES_MAX)
    return `accepts: it has more than ${STATUS_ACCEPTS_BYTES_MAX} bytes`;
  if (Object.values(accepts.variables).some((value) => (value?.length ?? 0) > VARIABLE_CHARACTERS_MAX))
    return `accepts.variables: a value has more than ${VARIABLE_CHARACTERS_MAX} characters`;
  const allow = JSON.stringify(accepts.allow);
  if (allow === lastValidAllow) return undefined;
  for (const [index, pattern] of accepts.allow.entries()) {
    try {
      compileGlob(pattern, { dot: true });
    } catch (error) {
      if (!(error instanceof GlobError)) throw error;
      return `accepts.allow[${index}]: ${error.why}`;
    }
  }
  lastValidAllow = allow;
  return undefined;
}
