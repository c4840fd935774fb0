/** The layout of a fleet's keys in the store, shared by agents and `logctl`. See docs/reference/keys.md. */

/** The group that every agent belongs to. */
export const ALL = "all";
export const CONFIG_NAME = "collect_config";
export const GROUPS_NAME = "groups";
/** The suffix of the key under which a rollout stages another key's next value. */
const STAGED_SUFFIX = ".next";

/**
 * Why a new host cannot have this identity; undefined if it can. A host's keys are below `<prefix>/<identity>/`, and `groups` is the
 * only other name at that level. An agent that already has this identity keeps working.
 */
export function reservedIdentity(ip: string): string | undefined {
  if (ip !== GROUPS_NAME) return undefined;
  return `the agent ID "${ip}" is reserved: its keys would overlap the group keys, so its store user could change every group's collect config`;
}

/** The keys of one agent, and its fleet's prefix ("/logagent"). */
export interface HostKeys {
  readonly prefix: string;
  /** The host's own collect config. */
  readonly list: string;
  /** The host's group names. */
  readonly groups: string;
  /** The prefix for queries to the agent, with a trailing slash. */
  readonly queries: string;
}

export function hostKeys(prefix: string, ip: string, list = `${prefix}/${ip}/${CONFIG_NAME}`): HostKeys {
  return { prefix, list, groups: `${prefix}/${ip}/${GROUPS_NAME}`, queries: `${prefix}/${ip}/questions/` };
}

/** Replay requests start with the key of the host's collect config, so the permission for one covers the other. */
export function replayRequestsPrefix({ list }: HostKeys): string {
  return `${list}.replays/`;
}

/** The stored watermarks, which outlive the agent's lease. Enrolled agents may write this key, and so may users who query them. */
export function watermarkKey({ queries }: Pick<HostKeys, "queries">): string {
  return `${queries}watermark`;
}

/** The gaps that operators have acknowledged. Only a user who may change the host's collect config can write it. */
export function acknowledgedKey({ list }: HostKeys): string {
  return `${list}.acknowledged`;
}

/** The draft of an estimate. Like a replay request, only a user who may change the host's collect config can write it. */
export function draftKey({ list }: HostKeys, id: string): string {
  return `${list}.drafts/${id}`;
}

export function replayProgressKey({ queries }: HostKeys, id: string): string {
  return `${queries}replay-${id}`;
}

/** The epochs of a host's data directory, which also outlive its lease. Below the status key, older versions would see a duplicate agent. */
export function epochsKey({ queries }: Pick<HostKeys, "queries">): string {
  return `${queries}epochs`;
}

/** The fleet prefix in an agent's `store.key`. Undefined if the key has no `/%s/`, which rules out groups. */
export function prefixOfTemplate(template: string): string | undefined {
  const at = template.indexOf("/%s/");
  return at === -1 ? undefined : template.slice(0, at);
}

/** The prefix of all groups, with a trailing slash. */
export function groupsFolder(prefix: string): string {
  return `${prefix}/${GROUPS_NAME}/`;
}

export function groupListKey(prefix: string, group: string): string {
  return `${groupsFolder(prefix)}${group}/${CONFIG_NAME}`;
}

/** The prefix of the group `all`, with a trailing slash. Every agent watches it. */
export function commonFolder(prefix: string): string {
  return `${groupsFolder(prefix)}${ALL}/`;
}

/** The key with which a console requests more frequent statuses. See stats-request.ts. */
export function statsRequestKey(prefix: string): string {
  return `${commonFolder(prefix)}figures`;
}

/** The key that activates staged values. See staging.ts. */
export function switchKey(prefix: string): string {
  return `${commonFolder(prefix)}rollout`;
}

export function stagedKey(key: string): string {
  return key + STAGED_SUFFIX;
}

/**
 * The marker with which an agent records that the store once had `key`. It is outside the fleet's prefix, so it
 * survives deleting the fleet's keys and doesn't appear in their listings.
 */
export function seenKey(key: string): string {
  return `/.logagent/seen${key}`;
}

/** A key that an operator sets. */
export type Setting =
  | { readonly kind: "group list"; readonly group: string }
  | { readonly kind: "host list" | "host groups"; readonly ip: string };

export function keyOfSetting(prefix: string, setting: Setting): string {
  if (setting.kind === "group list") return groupListKey(prefix, setting.group);
  return hostKeys(prefix, setting.ip)[setting.kind === "host list" ? "list" : "groups"];
}

/** The setting that a plain or staged key holds. Undefined for any other key. */
export function settingOfKey(
  prefix: string,
  key: string,
): (Setting & { readonly isStaged: boolean }) | undefined {
  if (!key.startsWith(`${prefix}/`)) return undefined;
  const isStaged = key.endsWith(STAGED_SUFFIX);
  const names = key.slice(prefix.length + 1, isStaged ? -STAGED_SUFFIX.length : undefined).split("/");
  const [first = "", second = "", third] = names;
  if (names.includes("") || names.length > 3) return undefined;
  if (third !== undefined) {
    const isList = first === GROUPS_NAME && third === CONFIG_NAME;
    return isList ? { kind: "group list", group: second, isStaged } : undefined;
  }
  if (second === CONFIG_NAME) return { kind: "host list", ip: first, isStaged };
  return second === GROUPS_NAME ? { kind: "host groups", ip: first, isStaged } : undefined;
}
