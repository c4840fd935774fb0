/**
 * What the keys say that a host runs. This is written from the manual, and imports nothing of the product: a mistake in conf/fleet/
 * must not be made twice.
 */
import { createHash } from "node:crypto";

export const PREFIX = "/logagent";
export const SWITCH_KEY = `${PREFIX}/groups/all/rollout`;

export const groupKey = (group: string) => `${PREFIX}/groups/${group}/collect_config`;
export const ownKey = (ip: string) => `${PREFIX}/${ip}/collect_config`;
export const memberKey = (ip: string) => `${PREFIX}/${ip}/groups`;

/** The value of each key. */
export type Keys = (key: string) => string | undefined;

/** The entries of the simulation have a path and a topic, and may have a mistake. */
export interface WrittenEntry {
  readonly path: string;
  readonly topic?: string;
  readonly off?: true;
}

export interface Reader {
  readonly ip: string;
  /** Those in its own file. */
  readonly groups: readonly string[];
  /** An agent of the release knows its own plain key alone. */
  readonly isOld: boolean;
}

export const REFUSED = "refused";

/** The list in one line, or REFUSED. */
export function listOf(host: Reader, keys: Keys): string {
  const counting = countingFor(host, keys);
  return mergedList(host, (key) => counting(key)?.value ?? undefined);
}

/** The same of values that count as they are. */
export function mergedList(host: Reader, valueAt: Keys): string {
  const members = host.isOld ? [] : namesIn(valueAt(memberKey(host.ip)) ?? "");
  if (members === undefined) return REFUSED;
  const groups = host.isOld ? [] : [...[...host.groups, ...members].filter((name) => name !== "all"), "all"];
  const byPath = new Map<string, WrittenEntry>();
  // The list that counts first is written last.
  for (const key of [ownKey(host.ip), ...groups.map(groupKey)].reverse()) {
    const entries = parsed(valueAt(key) ?? "[]");
    if (!Array.isArray(entries)) return REFUSED;
    for (const entry of entries) byPath.set(entry.path, entry);
  }
  const entries = [...byPath.values()].filter(({ off }) => off !== true);
  return entries.every(isValid) ? lineOf(entries) : REFUSED;
}

export function lineOf(entries: readonly WrittenEntry[]): string {
  return entries
    .map(({ path, topic }) => `${path}>${topic}`)
    .sort()
    .join(" ");
}

export interface Counting {
  /** Null: a staged value says that the key goes. */
  readonly value: string | null;
  readonly isStaged: boolean;
}

/** For each key, the value that counts for this host. */
export function countingFor(host: Reader, keys: Keys): (key: string) => Counting | undefined {
  const rollout = switchIn(keys);
  return countingIn(keys, !host.isOld && rollout && isReached(host, rollout) ? rollout.id : undefined);
}

/** The same for any host that the rollout of this id has reached. */
export function countingIn(keys: Keys, id: string | undefined): (key: string) => Counting | undefined {
  return (key) => {
    const plain = keys(key);
    const staged = id === undefined ? undefined : keys(`${key}.next`);
    const next = staged === undefined ? undefined : JSON.parse(staged);
    const replaces = () => (plain === undefined ? null : sha256(plain).slice(0, 16));
    if (next && next.rollout === id && next.replaces === replaces())
      return { value: next.value, isStaged: true };
    return plain === undefined ? undefined : { value: plain, isStaged: false };
  };
}

export interface Switch {
  readonly id: string;
  readonly percent: number;
}

export function switchIn(keys: Keys): Switch | undefined {
  return parsed(keys(SWITCH_KEY) ?? "") as Switch | undefined;
}

export function isReached({ ip }: Pick<Reader, "ip">, { id, percent }: Switch): boolean {
  return Number.parseInt(sha256(`${id}\n${ip}`).slice(0, 12), 16) / 16 ** 12 < percent / 100;
}

function namesIn(text: string): readonly string[] | undefined {
  const names = text.startsWith("[") ? parsed(text) : text.split(",").filter((name) => name !== "");
  return Array.isArray(names) && names.every((name) => /^\w+$/.test(name)) ? names : undefined;
}

function isValid(entry: WrittenEntry): boolean {
  return entry.path.startsWith("/var/log/") && Object.keys(entry).sort().join() === "path,topic";
}

function parsed(text: string): unknown {
  try {
    return text === "" ? undefined : JSON.parse(text);
  } catch {
    return undefined;
  }
}

function sha256(text: string): string {
  return createHash("sha256").update(text).digest("hex");
}
