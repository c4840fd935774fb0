import type { AgentSupport } from "../../../conf/collect/entry.ts";
import { LEDGER_FEATURE } from "../../../conf/diagnostics/agent-status.ts";
import { isSection } from "../../../conf/schema/coerce.ts";

/** Describes a parser preset that the agent rejects. `auditd` came in the same release as the ledger. */
export function unsupportedPreset(written: unknown, { features }: AgentSupport): string | undefined {
  if (!isSection(written) || features?.includes(LEDGER_FEATURE)) return undefined;
  const { parse, kubernetes } = written;
  const byName = isSection(kubernetes) && isSection(kubernetes.parsers) && kubernetes.parsers.byName;
  const parsers = [parse, ...(isSection(byName) ? Object.values(byName) : [])].filter(isSection);
  const decodeRules = parsers.flatMap(({ decode }) => decode).filter(isSection);
  const formats = [...parsers, ...decodeRules.map(({ parser }) => parser)].filter(isSection);
  return formats.some(({ preset }) => preset === "auditd") ? 'the preset "auditd"' : undefined;
}
