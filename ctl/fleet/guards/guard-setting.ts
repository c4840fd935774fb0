/** The checks of `put` for the keys that agents read. Imported on demand, because the config schemas are large. */

import { printable } from "../../../base/text/printable.ts";
import type { AgentStatus } from "../../../conf/diagnostics/agent-status.ts";
import { groupNameField, parseGroupNames } from "../../../conf/fleet/group-names.ts";
import { ALL, groupListKey, type Setting, settingOfKey } from "../../../conf/fleet/keys.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import type { Session } from "../../cli/session.ts";
import { CommandFailed } from "../../errors.ts";
import { readHostKeys, unlessDenied } from "../agents/read-fleet.ts";
import { type KnownKeys, readFleetKeys } from "../fleet-keys.ts";
import { readStatus } from "../hosts.ts";
import { statusKeyOf } from "../key-names.ts";
import { checkConfig, checkKnownFields } from "../lists/check-config.ts";
import { validatePut } from "./validate-put.ts";

export interface Guarded {
  readonly session: Session;
  readonly client: StoreClient;
}

export interface Put {
  readonly key: string;
  readonly value: Uint8Array;
}

/** Checks a host's or a group's list. Throws CommandFailed, or CodedError "EBADCONFIG". */
export async function guardList(guarded: Guarded, put: Put): Promise<void> {
  // Validate locally first, so that a typo is reported even if the store is unavailable.
  const listWarnings = checkConfig(put.value);
  const place = placeOf(put.key);
  // Look for a status even next to a group's list: it may belong to an agent whose prefix ends in /groups.
  const isGroup = place?.setting.kind === "group list";
  const { exists, status } = (await unlessDenied(readStatusBeside(guarded, put.key))) ?? {};
  if (isGroup && !exists) {
    await guardGroupList(guarded, { ...put, ...place, listWarnings });
    return;
  }
  // First, because an agent that is too old for an option also lacks the settings that the option needs.
  if (status !== undefined) checkKnownFields(put.value, status);
  warn(guarded, checkConfig(put.value, status?.accepts));
  if (exists === undefined)
    warn(guarded, [
      printable(
        `not validated against the agent, because this user has no permission to read ${statusKeyOf(put.key)}`,
      ),
    ]);
  else if (!exists) await warnIfOffline(guarded, put.key);
  if (place !== undefined && !isGroup && status?.groups !== undefined)
    await checkAgainstHosts(guarded, { ...put, ...place });
}

/** Checks a host's `groups` key. Throws like {@link guardList}. */
export async function guardGroups(guarded: Guarded, put: Put): Promise<void> {
  parseGroupNames(put.value);
  const place = placeOf(put.key);
  const beside = await unlessDenied(readStatusBeside(guarded, put.key));
  if (beside?.exists === false) await warnIfOffline(guarded, put.key);
  if (place !== undefined) await checkAgainstHosts(guarded, { ...put, ...place });
}

interface Place {
  readonly prefix: string;
  readonly setting: Setting;
}

/** `put` has no --prefix, so infer it: strip three segments from a group's key, or two from a host's. */
function placeOf(key: string): Place | undefined {
  for (const names of [3, 2]) {
    const prefix = key.split("/").slice(0, -names).join("/");
    const setting = settingOfKey(prefix, key);
    if (setting !== undefined) return { prefix, setting };
  }
  return undefined;
}

async function guardGroupList(
  guarded: Guarded,
  put: Put & Place & { readonly listWarnings: readonly string[] },
): Promise<void> {
  const name = "group" in put.setting ? put.setting.group : "";
  const expected = groupNameField.safeParse(name).error?.issues[0]?.message;
  if (expected !== undefined) throw new CommandFailed(`invalid group name, expected ${expected}`);
  warn(guarded, put.listWarnings);
  await checkAgainstHosts(guarded, put);
}

async function checkAgainstHosts(guarded: Guarded, put: Put & Place): Promise<void> {
  const { prefix, setting } = put;
  const store = { client: guarded.client, prefix, signal: guarded.session.signal };
  const fleet = await unlessDenied<KnownKeys>(
    "ip" in setting ? readHostKeys(store, setting.ip) : readFleetKeys(store),
  );
  if (fleet === undefined || fleet.areGroupsHidden) {
    if (setting.kind === "group list")
      warn(guarded, [
        "not validated against the group's members, because this user has no permission to read the fleet",
      ]);
    return;
  }
  const { refusals, warnings } = validatePut(put, fleet);
  if (refusals.length > 0) throw new CommandFailed(printable(refusals.join("; ")));
  warn(guarded, warnings.map(printable));
}

async function readStatusBeside(
  guarded: Guarded,
  key: string,
): Promise<{ readonly exists: boolean; readonly status: AgentStatus | undefined }> {
  const { client, session } = guarded;
  const { kv } = await client.get(statusKeyOf(key), { signal: session.signal });
  const read = kv && readStatus(kv);
  if (read !== undefined && "unreadable" in read)
    warn(guarded, [
      printable(
        `not validated against the agent, because ${statusKeyOf(key)} is invalid: ${read.unreadable}`,
      ),
    ]);
  return { exists: kv !== undefined, status: read === undefined || "unreadable" in read ? undefined : read };
}

/** Nothing else would reveal a wrong address. The note is only for terminals, since scripts often configure future hosts. */
async function warnIfOffline(guarded: Guarded, key: string): Promise<void> {
  const { client, session } = guarded;
  const { prefix = "", setting } = placeOf(key) ?? {};
  if (setting?.kind === "host list") {
    const meant = groupListKey(prefix, setting.ip);
    const isGroup =
      setting.ip === ALL || (await unlessDenied(client.get(meant, { signal: session.signal })))?.kv;
    if (isGroup) warn(guarded, [`${setting.ip} is a group, not an online agent, did you mean ${meant}?`]);
  }
  if (session.io.isTerminal)
    session.io.err(`Note: no online agent reads ${key}; an agent that starts later will apply it\n`);
}

function warn({ session }: Guarded, warnings: readonly string[]): void {
  for (const warning of warnings) session.io.err(`Warning: ${warning}\n`);
}
