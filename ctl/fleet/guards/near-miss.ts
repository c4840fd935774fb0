import { CONFIG_NAME, GROUPS_NAME, groupListKey, hostKeys } from "../../../conf/fleet/keys.ts";
import { isOneEditAway } from "../../../conf/schema/suggestions.ts";
import type { Session } from "../../cli/session.ts";

const FLEET = "logagent";
export const USUAL_PREFIX = `/${FLEET}`;

/** Common wrong names for the config key that aren't typos. Compared without `_`, `-` and `.`. */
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
/** Leftovers from copy and paste: quotes, separators and a URL's origin. */
const AROUND = /^\s*["']?(?:https?:\/\/[^/]+(?=\/))?|["',;\s]+$/g;
/** Placeholders for an identity, as found in docs and scripts. */
const PLACEHOLDER = /^(?:\*|%s|<.*>|\{.*\}|\$.*)$/;

/** Matches the start of a list of entries, even a malformed one, or an empty list. */
const COLLECT_CONFIG = /^\s*\[\s*(?:\]\s*$|\{[^{}]*"(?:path|topic)"\s*:)/;

/** Builds the correct key for a name, or with a placeholder if there is none. */
type Form = (name: string | undefined) => string;
const HOST_LIST: Form = (ip = "<ip>") => hostKeys(USUAL_PREFIX, ip).list;
const HOST_GROUPS: Form = (ip = "<ip>") => hostKeys(USUAL_PREFIX, ip).groups;
const GROUP_LIST: Form = (group = "<name>") => groupListKey(USUAL_PREFIX, group);

/** A key that resembles an agent's or a group's, but that no agent reads. */
export interface NearMiss {
  /** The key that was most likely meant. */
  readonly meant: string;
  /** The text before and after the identity or group name in the given key. Undefined if it has neither. */
  readonly around: readonly [before: string, after: string] | undefined;
}

/**
 * Detects keys such as `logagent/10.0.0.7/collect-config`. Every segment must be close to
 * `/logagent/<ip>/collect_config`, `/logagent/<ip>/groups` or `/logagent/groups/<name>/collect_config`. Any other key
 * is assumed to be unrelated.
 */
export function nearMiss(key: string): NearMiss | undefined {
  const names = namesIn(key);
  // `collect_config` is distinctive enough to match without the fleet's prefix: `/10.0.0.7/collect_config`.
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
 * Detects a collect config that is put directly at `/logagent`, or at the folder of an agent (`/logagent/10.0.0.7`) or
 * a group. Any other value there is assumed to be unrelated.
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

/** For a key in the fleet with a segment that resembles `groups`. */
function missOfGroups(
  key: string,
  [fleet = "", first = "", second, third, ...more]: readonly string[],
): NearMiss | undefined {
  if (more.length > 0) return undefined;
  if (third !== undefined)
    return isGroupsName(first) && isConfigName(third)
      ? missOf({ key, after: first, named: second }, GROUP_LIST)
      : undefined;
  // An empty shell variable leaves two slashes.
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

/** `named` is the segment in the position of the identity or group name. It comes somewhere after the segment `after`. */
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

/** Suggests the intended key after a single-key request found nothing. */
export function suggestNearMiss(
  session: Session,
  {
    key,
    options,
  }: { readonly key: string; readonly options: { readonly prefix?: boolean; readonly fromKey?: boolean } },
): void {
  const missed = options.prefix || options.fromKey ? undefined : nearMiss(key);
  if (missed !== undefined) session.io.err(`Warning: key not found, did you mean ${missed.meant}?\n`);
}

function isFleet(name: string): boolean {
  return isOneEditAway(plain(name), FLEET);
}

/** A name with a digit or punctuation is deliberate: `group1`, `groups.next`. */
function isGroupsName(name: string): boolean {
  return /^[a-z]+$/i.test(name) && isOneEditAway(name.toLowerCase(), GROUPS_NAME);
}

function isConfigName(name: string): boolean {
  return OTHER_NAMES.includes(plain(name)) || isOwnConfigName(name);
}

function isOwnConfigName(written: string): boolean {
  const name = written.replace(/\.(?:json|ya?ml|txt)$/, "");
  // A copy such as `collect_config.bak` or `collect_config_old` is deliberate.
  return !/^collect_config[^a-z]/.test(name) && isOneEditAway(plain(name), plain(CONFIG_NAME));
}

function plain(name: string): string {
  return name.toLowerCase().replace(/[-_.\s]/g, "");
}
