import { CONFIG_NAME, GROUPS_NAME, groupListKey, hostKeys } from "../../../conf/fleet/keys.ts";
import { isOneSlipAway } from "../../../conf/schema/suggestions.ts";
import type { Session } from "../../cli/session.ts";

const FLEET = "logagent";
export const USUAL_PREFIX = `/${FLEET}`;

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

/** The right key for a name, or with a placeholder for it. */
type Form = (name: string | undefined) => string;
const HOST_LIST: Form = (ip = "<ip>") => hostKeys(USUAL_PREFIX, ip).list;
const HOST_GROUPS: Form = (ip = "<ip>") => hostKeys(USUAL_PREFIX, ip).groups;
const GROUP_LIST: Form = (group = "<name>") => groupListKey(USUAL_PREFIX, group);

/** A key that looks like one of an agent or of a group, and that no agent reads. */
export interface NearMiss {
  /** The key that was most likely meant. */
  readonly meant: string;
  /** What stands before and after the agent's identity or the group's name in the key as it was given; undefined: it names none. */
  readonly around: readonly [before: string, after: string] | undefined;
}

/**
 * Finds `logagent/10.0.0.7/collect-config` and its like. Only a key that is nearly `/logagent/<ip>/collect_config`,
 * `/logagent/<ip>/groups` or `/logagent/groups/<name>/collect_config` in all its parts counts: every other one is somebody's own.
 */
export function nearMiss(key: string): NearMiss | undefined {
  const names = namesIn(key);
  // The name of the config alone is plain enough to do without the fleet's: `/10.0.0.7/collect_config`.
  const hasFleet = isFleet(names[0] ?? "");
  const inner = hasFleet ? names.slice(1) : names;
  if (hasFleet && inner.some(isGroupsName)) return missOfGroups(key, names);
  const isLast = (hasFleet ? isConfigName : isOwnConfigName)(inner.at(-1) ?? "");
  const isSwapped = !isLast && isOwnConfigName(inner[0] ?? "");
  if (inner.length > 2 || !(isLast || isSwapped)) return undefined;
  const named = isSwapped ? inner[1] : inner.at(-2);
  return missOf({ key, after: hasFleet ? (names[0] ?? "") : "", named }, HOST_LIST);
}

/**
 * Finds what only the value tells: a collect config under `/logagent/10.0.0.7`, the agent's folder, under a group's, or under `/logagent`. Any other
 * value there is somebody's own.
 */
export function nearMissOfConfig(key: string, value: Uint8Array): NearMiss | undefined {
  const [fleet = "", named, ...more] = namesIn(key);
  const isGroup = isGroupsName(named ?? "");
  if (more.length > (isGroup ? 1 : 0) || !isFleet(fleet)) return undefined;
  if (!COLLECT_CONFIG.test(Buffer.from(value).toString("utf8"))) return undefined;
  return isGroup
    ? missOf({ key, after: named ?? "", named: more[0] }, GROUP_LIST)
    : missOf({ key, after: fleet, named }, HOST_LIST);
}

/** Of a key in the fleet that has something like `groups` among its names. */
function missOfGroups(
  key: string,
  [fleet = "", first = "", second, third, ...more]: readonly string[],
): NearMiss | undefined {
  if (more.length > 0) return undefined;
  if (third !== undefined)
    return isGroupsName(first) && isConfigName(third)
      ? missOf({ key, after: first, named: second }, GROUP_LIST)
      : undefined;
  // An empty variable of a shell leaves two slashes.
  if (second === undefined)
    return key.includes("//") ? missOf({ key, after: fleet, named: undefined }, HOST_GROUPS) : undefined;
  if (first === GROUPS_NAME)
    return isOwnConfigName(second) ? missOf({ key, after: first, named: undefined }, GROUP_LIST) : undefined;
  if (isGroupsName(second)) return missOf({ key, after: fleet, named: first }, HOST_GROUPS);
  // An agent may be named `group`.
  return isConfigName(second) ? missOf({ key, after: fleet, named: first }, HOST_LIST) : undefined;
}

function namesIn(key: string): string[] {
  return key
    .replace(AROUND, "")
    .split(key.includes("/") ? "/" : /[\\:]/)
    .map((name) => name.trim())
    .filter((name) => name !== "");
}

/** `named` stands where the identity or the group's name belongs, somewhere behind the name `after`. */
function missOf(
  { key, after, named }: { readonly key: string; readonly after: string; readonly named: string | undefined },
  form: Form,
): NearMiss | undefined {
  const id = named === undefined || PLACEHOLDER.test(named) ? undefined : named;
  const meant = form(id);
  if (key === meant) return undefined;
  if (id === undefined) return { meant, around: undefined };
  const at = key.indexOf(id, key.indexOf(after) + after.length);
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

/** With a digit or a mark behind it, it is a name of its own: `group1`, `groups.next`. */
function isGroupsName(name: string): boolean {
  return /^[a-z]+$/i.test(name) && isOneSlipAway(name.toLowerCase(), GROUPS_NAME);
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
