import { hostname } from "node:os";
import { CodedError } from "../../../base/errors.ts";
import { interfaces } from "../../../base/net/network-interfaces.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import { interpolateEntry } from "../../../conf/collect/interpolate.ts";
import { type ListRules, listChecks } from "../../../conf/collect/list-checks.ts";
import { type EntryCheck, type MergedConfig, parseLists } from "../../../conf/collect/parse-config.ts";
import { POD_PLACEHOLDERS } from "../../../conf/collect/pod-variables.ts";
import type { Variables } from "../../../conf/collect/variables.ts";
import type { HostLists, ListSource } from "../../../conf/fleet/host-lists.ts";

type CheckConfig = Pick<AgentConfig, "allow" | "variables" | "cloudVariables" | "ip" | "machineName"> & {
  readonly sink?: Pick<AgentConfig["sink"], "type"> & Partial<Pick<AgentConfig["sink"], "transactions">>;
  readonly sinks?: AgentConfig["sinks"];
  readonly kubernetes?: AgentConfig["kubernetes"];
  readonly redaction?: AgentConfig["redaction"];
};

interface CheckOptions {
  /** The agent's identity, if it is resolved yet. */
  readonly ip?: string;
  /** Validate leniently: a last good config must keep running after an upgrade. */
  readonly isLastGood?: boolean;
}

/** Validates and merges a host's lists, and fills in variables. Throws CodedError "EBADCONFIG" if any is invalid. */
export function readLists(
  {
    lists,
    refusal,
  }: { readonly lists: readonly Pick<ListSource, "group" | "value">[] } & Pick<HostLists, "refusal">,
  config: CheckConfig,
  options: CheckOptions & { readonly ip: string },
): MergedConfig {
  if (refusal !== undefined) throw new CodedError("EBADCONFIG", refusal);
  const variables = variablesOf(config, options.ip);
  const parsed = parseLists(lists, { checks: entryChecks(config, options), isStored: true, variables });
  return {
    ...parsed,
    entries: parsed.entries.map((entry) => interpolateEntry(entry, variables, options).entry),
  };
}

/** The checks that an agent with this config applies beyond the schema. See {@link listChecks}. */
export function entryChecks(config: CheckConfig, options: CheckOptions = {}): readonly EntryCheck[] {
  return listChecks(listRules(config, options), options);
}

/** The parts of the agent config that lists are validated against. */
export function listRules(config: CheckConfig, { ip }: Pick<CheckOptions, "ip"> = {}): ListRules {
  const { allow, sink } = config;
  const positionsTopic = sink?.transactions?.positionsTopic;
  const sinks = Object.entries(config.sinks ?? {}).map(([name, { transactions }]) => [
    name,
    { positionsTopic: transactions.positionsTopic },
  ]);
  return {
    allow,
    variables: variablesOf(config, ip),
    sink: sink?.type,
    positionsTopic,
    ...(sinks.length > 0 && { sinks: Object.fromEntries(sinks) }),
    ...(config.redaction?.keyFile !== undefined && { hasHashKey: true }),
    ...(config.kubernetes?.kubeletDir !== undefined && { hasKubeletDir: true }),
  };
}

/** The variables that entries may use, by lowercase name. */
export function variablesOf(config: Omit<CheckConfig, "allow">, ip?: string): Variables {
  const identity = ip ?? (config.ip === "auto" ? anyAddress() : config.ip);
  const cloud = Object.fromEntries(config.cloudVariables ?? []);
  const all = { hostname: config.machineName ?? hostname(), ip: identity, ...cloud, ...config.variables };
  const own = new Map(Object.entries(all).map(([name, value]) => [name.toLowerCase(), value]));
  return new Map([...own, ...[...POD_PLACEHOLDERS].filter(([name]) => !own.has(name))]);
}

/** A placeholder. The address that routes to the store is resolved only when the agent runs. */
function anyAddress(): string {
  return interfaces().find(({ internal, family }) => !internal && family === "IPv4")?.address ?? "127.0.0.1";
}
