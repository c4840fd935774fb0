/** Where a fleet keeps what in the store. Agents and `logctl` share this layout; docs/fleet.md draws it. */

/** The group that every agent belongs to. */
export const ALL = "all";
export const CONFIG_NAME = "collect_config";
export const GROUPS_NAME = "groups";
/** Behind a key: where a rollout keeps the key's next value. */
const STAGED_SUFFIX = ".next";

/**
 * Why a new host cannot have this identity; undefined if it can. A host's keys are below `<prefix>/<identity>/`, and `groups` is the
 * only other name at that level. An agent that already has this identity keeps working.
 */
export function reservedIdentity(ip: string): string | undefined {
  if (ip !== GROUPS_NAME) return undefined;
  return `the identity "${ip}" is reserved: its keys would be among those of the groups, and its login could change their lists`;
}

/** The keys of one agent, and the prefix ("/logagent") of its fleet. */
export interface HostKeys {
  readonly prefix: string;
  /** Its own list. */
  readonly list: string;
  /** The names of its groups. */
  readonly groups: string;
  /** The folder where `logctl plan` asks it, with a slash at its end. */
  readonly questions: string;
}

/** Of the agent `ip`, whose own list has the usual key unless `list` says otherwise. */
export function hostKeys(prefix: string, ip: string, list = `${prefix}/${ip}/${CONFIG_NAME}`): HostKeys {
  return { prefix, list, groups: `${prefix}/${ip}/${GROUPS_NAME}`, questions: `${prefix}/${ip}/questions/` };
}

/** The prefix in an agent's `store.key`. Undefined: the identity is no folder in it, so there is no place for groups. */
export function prefixOfTemplate(template: string): string | undefined {
  const at = template.indexOf("/%s/");
  return at === -1 ? undefined : template.slice(0, at);
}

/** The folder of all groups, with a slash at its end. */
export function groupsFolder(prefix: string): string {
  return `${prefix}/${GROUPS_NAME}/`;
}

export function groupListKey(prefix: string, group: string): string {
  return `${groupsFolder(prefix)}${group}/${CONFIG_NAME}`;
}

/** The folder of the group `all`, with a slash at its end. Every agent watches it. */
export function commonFolder(prefix: string): string {
  return `${groupsFolder(prefix)}${ALL}/`;
}

/** Where a console asks for fresh statuses: see figures-wish.ts. */
export function figuresKey(prefix: string): string {
  return `${commonFolder(prefix)}figures`;
}

/** The one small key that makes staged values valid. */
export function switchKey(prefix: string): string {
  return `${commonFolder(prefix)}rollout`;
}

export function stagedKey(key: string): string {
  return key + STAGED_SUFFIX;
}

/**
 * Where an agent notes that the store has had this key. It lies outside the fleet's prefix, so that it stays when the keys are
 * deleted, and is in no listing of them.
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

/** What a key sets, or will set if it is a staged one. Undefined: it is any other key. */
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
