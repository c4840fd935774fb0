/**
 * The oracle: computes from the keys what a host should run. It is written from the manual and imports no product code,
 * so that it does not share bugs with conf/fleet/.
 */
import { createHash } from "node:crypto";

export const PREFIX = "/logagent";
export const SWITCH_KEY = `${PREFIX}/groups/all/rollout`;

export const groupKey = (group: string) => `${PREFIX}/groups/${group}/collect_config`;
export const ownKey = (ip: string) => `${PREFIX}/${ip}/collect_config`;
export const memberKey = (ip: string) => `${PREFIX}/${ip}/groups`;

/** Looks up the value of a key. */
export type Keys = (key: string) => string | undefined;

/** A collect entry as written to the store. It may be invalid. */
export interface WrittenEntry {
  readonly path: string;
  readonly topic?: string;
  readonly off?: true;
}

export interface HostSpec {
  readonly ip: string;
  /** The groups in its local config file. */
  readonly groups: readonly string[];
  /** The released agent reads only its own key, without groups or staged values. */
  readonly isLegacy: boolean;
}

export const REFUSED = "refused";

/** Returns the host's list serialized on one line, or REFUSED. */
export function listOf(host: HostSpec, keys: Keys): string {
  const effective = effectiveFor(host, keys);
  return mergedList(host, (key) => effective(key)?.value ?? undefined);
}

/** Like {@link listOf}, but `valueAt` already returns the effective values. */
export function mergedList(host: HostSpec, valueAt: Keys): string {
  const members = host.isLegacy ? [] : namesIn(valueAt(memberKey(host.ip)) ?? "");
  if (members === undefined) return REFUSED;
  const groups = host.isLegacy
    ? []
    : [...[...host.groups, ...members].filter((name) => name !== "all"), "all"];
  const byPath = new Map<string, WrittenEntry>();
  // Apply the lists from lowest to highest precedence.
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

export interface EffectiveValue {
  /** Null if a staged value deletes the key. */
  readonly value: string | null;
  readonly isStaged: boolean;
}

/** Returns a lookup of each key's effective value for this host. */
export function effectiveFor(host: HostSpec, keys: Keys): (key: string) => EffectiveValue | undefined {
  const rollout = switchIn(keys);
  return effectiveIn(keys, !host.isLegacy && rollout && isReached(host, rollout) ? rollout.id : undefined);
}

/** Like {@link effectiveFor}, for any host that rollout `id` has reached. */
export function effectiveIn(keys: Keys, id: string | undefined): (key: string) => EffectiveValue | undefined {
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

export function isReached({ ip }: Pick<HostSpec, "ip">, { id, percent }: Switch): boolean {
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
