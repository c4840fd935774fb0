import {
  type AgentSupport,
  decidingTexts,
  entrySchema,
  messageSourceOf,
  unsupportedValue,
} from "../../../conf/collect/entry.ts";
import { listChecks, missingHashKey } from "../../../conf/collect/list-checks.ts";
import { type EntryCheck, parseCollectConfig, readEntries } from "../../../conf/collect/parse-config.ts";
import { variablesIn } from "../../../conf/collect/variables.ts";
import type { StatusAccepts } from "../../../conf/diagnostics/agent-status.ts";
import { nearestHint } from "../../../conf/schema/suggestions.ts";
import { CommandFailed } from "../../errors.ts";
import { unsupportedPreset } from "./preset-support.ts";

/**
 * Validates a collect config, also against an agent's rules if `accepts` is given. Returns warnings about likely
 * mistakes. Throws CodedError "EBADCONFIG".
 */
export function checkConfig(value: Uint8Array, accepts?: StatusAccepts): readonly string[] {
  return parseCollectConfig(value, { checks: accepts === undefined ? [] : checksOfAgent(accepts) }).warnings;
}

/** The agent's own checks. Skips most of them for an entry with a redacted variable, whose value only the agent knows. */
function checksOfAgent({
  variables,
  comparesWildcards = false,
  ...rules
}: StatusAccepts): readonly EntryCheck[] {
  const all = Object.entries(variables);
  const hidden = new Set(all.flatMap(([name, value]) => (value === null ? [name] : [])));
  const isShown = (text: string) => !variablesIn(text).some((name) => hidden.has(name.toLowerCase()));
  const known = new Map(all.map(([name, value]) => [name, value ?? ""]));
  return listChecks({ ...rules, comparesWildcards, variables: known }).map(
    (check) => (entry) => (decidingTexts(entry).every(isShown) ? check(entry) : missingHashKey(entry, rules)),
  );
}

/** Throws CommandFailed if the config has a field that this agent doesn't know. */
export function checkKnownFields(
  value: Uint8Array,
  agent: AgentSupport & { readonly ip: string; readonly version: string },
): void {
  for (const [index, entry] of readEntries(value).entries()) {
    if (typeof entry !== "object" || entry === null) continue;
    const unknown = Object.keys(entry).find((field) => !agent.knownFields.includes(field));
    const unsupported =
      unknown === undefined ? (unsupportedValue(entry, agent) ?? unsupportedPreset(entry, agent)) : undefined;
    if (unsupported !== undefined)
      throw new CommandFailed(
        `entry ${index + 1} has ${unsupported}, which agent ${agent.ip} (version ${agent.version}) does not support: upgrade the agent first`,
      );
    if (unknown === undefined) continue;
    throw new CommandFailed(
      `entry ${index + 1} has the field "${unknown}", which agent ${agent.ip} (version ${agent.version}) does not support` +
        (unknown === messageSourceOf(entry) || Object.hasOwn(entrySchema.shape, unknown)
          ? ": upgrade the agent first"
          : nearestHint(unknown, agent.knownFields)),
    );
  }
}
