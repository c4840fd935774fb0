/** Edits of single keys, and the groups and hosts that they belong to. */

import { errorCode } from "../../../../base/errors.ts";
import { counted, someOf } from "../../../../base/text/format.ts";
import { parseGroupNames } from "../../../../conf/fleet/group-names.ts";
import type { Snapshot, Stored } from "../../../../conf/fleet/host-lists.ts";
import { settingOfKey } from "../../../../conf/fleet/keys.ts";
import { digestOf } from "../../../../conf/fleet/staging.ts";
import type { Edit } from "./schema.ts";

export interface KeyChange {
  readonly key: string;
  readonly before: (Stored & { readonly version?: number }) | undefined;
  /** Undefined deletes the key. */
  readonly after: string | undefined;
}

export function editOf({ key, before, after }: KeyChange): Edit {
  return {
    key,
    before: textOf(before),
    beforeDigest: digestOrNull(before?.value),
    beforeRevision: before?.modRevision ?? 0,
    ...((before?.version ?? 0) > 1 && { wasRewritten: true }),
    after: after ?? null,
  };
}

export function textOf(stored: Stored | undefined): string | null {
  return stored === undefined ? null : Buffer.from(stored.value).toString("utf8");
}

export function digestOrNull(value: Uint8Array | string | null | undefined): string | null {
  return value === undefined || value === null ? null : digestOf(value);
}

/** The plain keys as they would be after the edits. */
export function withEdits(keys: Snapshot, edits: readonly Edit[]): Snapshot {
  const next = new Map(
    edits.map(({ key, after }) => [
      key,
      after === null ? undefined : { value: Buffer.from(after), modRevision: Number.MAX_SAFE_INTEGER },
    ]),
  );
  return { get: (key) => (next.has(key) ? next.get(key) : keys.get(key)) };
}

/** The groups whose list or membership the edit changes. */
export function groupsOf(prefix: string, { key, before, after }: Edit): readonly string[] {
  const setting = settingOfKey(prefix, key);
  if (setting?.kind === "group list") return [setting.group];
  if (setting?.kind !== "host groups") return [];
  return [...new Set(namesIn(before)).symmetricDifference(new Set(namesIn(after)))];
}

/** Parses a host's `groups` key. An invalid value yields no groups. */
export function namesIn(value: string | null): readonly string[] {
  try {
    return value === null ? [] : parseGroupNames(Buffer.from(value));
  } catch (error) {
    if (errorCode(error) !== "EBADCONFIG") throw error;
    return [];
  }
}

export function hostOf(prefix: string, { key }: Pick<Edit, "key">): string | undefined {
  const setting = settingOfKey(prefix, key);
  return setting !== undefined && "ip" in setting ? setting.ip : undefined;
}

/** "groups web, eu; 12 hosts" */
export function whatOf(prefix: string, edits: readonly Edit[]): string {
  const groups = [...new Set(edits.flatMap((edit) => groupsOf(prefix, edit)))];
  const hosts = [...new Set(edits.flatMap((edit) => hostOf(prefix, edit) ?? []))];
  const ofGroups =
    groups.length === 0 ? [] : [`${groups.length === 1 ? "group" : "groups"} ${someOf(groups)}`];
  const ofHosts = hosts.length === 1 ? `host ${hosts[0]}` : counted(hosts.length, "host");
  return [...ofGroups, ...(hosts.length === 0 ? [] : [ofHosts])].join("; ");
}
