import { CONFIG_NAME, hostKeys } from "../../conf/fleet/keys.ts";
import { isOneSlipAway } from "../../conf/nearest.ts";
import type { Session } from "../session.ts";

const FLEET = "logagent";

/** What people call the config key, beside slips of the finger; without `_`, `-` and `.`. */
const OTHER_NAMES = [
  "config",
  "configs",
  "conf",
  "cfg",
  "collect",
  "collectconf",
  "collectcfg",
  "collection",
  "collectorconfig",
  "collectionconfig",
  "configcollect",
  "logconfig",
];
/** What a shell, a browser or a person leaves around a key. */
const AROUND = /^\s*["']?(?:https?:\/\/[^/]+(?=\/))?|["',;\s]+$/g;
/** What stands in documents and scripts where an agent's identity belongs. */
const PLACEHOLDER = /^(?:\*|%s|<.*>|\{.*\}|\$.*)$/;

/** How a list of entries begins, also one with a mistake further on; that of an agent without work is empty. */
const COLLECT_CONFIG = /^\s*\[\s*(?:\]\s*$|\{[^{}]*"(?:path|topic)"\s*:)/;

/** A key that looks like an agent's collect config, and that no agent reads. */
export interface NearMiss {
  /** The key that was most likely meant. */
  readonly meant: string;
  /** What stands before and after the agent's identity in the key as it was given; undefined: it names no agent. */
  readonly around: readonly [before: string, after: string] | undefined;
}

/**
 * Finds `logagent/10.0.0.7/collect-config` and its like. Only a key that is nearly `/logagent/<ip>/collect_config` in all its
 * parts counts: every other one is somebody's own.
 */
export function nearMiss(key: string): NearMiss | undefined {
  const names = namesIn(key);
  // The name of the config alone is plain enough to do without the fleet's: `/10.0.0.7/collect_config`.
  const hasFleet = isFleet(names[0] ?? "");
  const inner = hasFleet ? names.slice(1) : names;
  const isLast = (hasFleet ? isConfigName : isOwnConfigName)(inner.at(-1) ?? "");
  const isSwapped = !isLast && isOwnConfigName(inner[0] ?? "");
  if (inner.length > 2 || !(isLast || isSwapped)) return undefined;
  const named = isSwapped ? inner[1] : inner.at(-2);
  return missOf({ key, fleet: hasFleet ? (names[0] ?? "") : "", named });
}

/**
 * Finds what only the value tells: a collect config under `/logagent/10.0.0.7`, the agent's folder, or under `/logagent`. Any other
 * value there is somebody's own.
 */
export function nearMissOfConfig(key: string, value: Uint8Array): NearMiss | undefined {
  const [fleet = "", named, ...more] = namesIn(key);
  if (more.length > 0 || !isFleet(fleet)) return undefined;
  return COLLECT_CONFIG.test(Buffer.from(value).toString("utf8")) ? missOf({ key, fleet, named }) : undefined;
}

function namesIn(key: string): string[] {
  return key
    .replace(AROUND, "")
    .split(key.includes("/") ? "/" : /[\\:]/)
    .map((name) => name.trim())
    .filter((name) => name !== "");
}

/** `named` stands where the agent's identity belongs. */
function missOf({
  key,
  fleet,
  named,
}: {
  readonly key: string;
  readonly fleet: string;
  readonly named: string | undefined;
}): NearMiss | undefined {
  const id = named === undefined || PLACEHOLDER.test(named) ? undefined : named;
  const meant = hostKeys(`/${FLEET}`, id ?? "<ip>").list;
  if (key === meant) return undefined;
  if (id === undefined) return { meant, around: undefined };
  const at = key.indexOf(id, key.indexOf(fleet) + fleet.length);
  return { meant, around: [key.slice(0, at), key.slice(at + id.length)] };
}

/** After nothing was found under one key: says on stderr which one was most likely meant. */
export function tellNearMiss(
  session: Session,
  {
    key,
    options,
  }: { readonly key: string; readonly options: { readonly prefix?: boolean; readonly fromKey?: boolean } },
): void {
  const missed = options.prefix || options.fromKey ? undefined : nearMiss(key);
  if (missed !== undefined) session.io.err(`Warning: nothing is there, did you mean ${missed.meant}?\n`);
}

function isFleet(name: string): boolean {
  return isOneSlipAway(plain(name), FLEET);
}

function isConfigName(name: string): boolean {
  return OTHER_NAMES.includes(plain(name)) || isOwnConfigName(name);
}

function isOwnConfigName(written: string): boolean {
  const name = written.replace(/\.(?:json|ya?ml|txt)$/, "");
  // A copy beside the config, `collect_config.bak` or `collect_config_old`, is a name of its own.
  return !/^collect_config[^a-z]/.test(name) && isOneSlipAway(plain(name), plain(CONFIG_NAME));
}

function plain(name: string): string {
  return name.toLowerCase().replace(/[-_.\s]/g, "");
}
