import { errorCode, errorMessage } from "../../../base/errors.ts";
import { groupsFolder, settingOfKey } from "../../../conf/fleet/keys.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import { CommandFailed } from "../../errors.ts";
import { isConfigKey } from "../key-names.ts";
import type { Guarded, Put } from "./guard-setting.ts";
import { type NearMiss, nearMiss, nearMissOfConfig, USUAL_PREFIX } from "./near-miss.ts";

/** Keys sampled to detect a fleet with a custom key layout. */
const SAMPLE_KEYS = 200;
/** A likely mistake: fleet.yaml lists members under their group, but the store lists groups under their member. */
const MEMBERS_KEY = new RegExp(`^${groupsFolder(USUAL_PREFIX)}[^/]+/(?:members|hosts)$`);

/** Throws CommandFailed for a near miss of an agent's key. Only warns if similar keys exist: `store.key` may use them. */
export async function guardKey(guarded: Guarded, key: string): Promise<void> {
  await guardMissed(guarded, key, nearMiss(key));
  if (MEMBERS_KEY.test(key))
    guarded.session.io.err(
      `Warning: no agent reads this key: to add a host to a group, put ${USUAL_PREFIX}/<ip>/groups\n`,
    );
}

/** Like {@link guardKey}, for a key that is a near miss only if its value is a collect config. */
export async function guardPlace(
  guarded: Guarded,
  { key, value }: { readonly key: string; readonly value: Uint8Array },
): Promise<void> {
  await guardMissed(guarded, key, nearMissOfConfig(key, value));
}

async function guardMissed(
  { session, client }: Guarded,
  key: string,
  missed: NearMiss | undefined,
): Promise<void> {
  if (missed === undefined) return;
  const hint = `no agent reads this key by default, did you mean ${missed.meant}?`;
  if (!(await isFormInUse({ session, client }, { key, missed }))) throw refused(key, hint);
  session.io.err(`Warning: ${key}: ${hint}\n`);
}

/** Checks that a setting goes to a key that agents read, and that they would accept it. Throws CommandFailed. */
export async function guardConfig(guarded: Guarded, put: Put): Promise<void> {
  if (!isConfigKey(put.key)) await guardPlace(guarded, put);
  try {
    if (isConfigKey(put.key)) await (await import("./guard-setting.ts")).guardList(guarded, put);
    else if (await isGroupsKey(guarded, put.key))
      await (await import("./guard-setting.ts")).guardGroups(guarded, put);
  } catch (error) {
    if (!(error instanceof CommandFailed) && errorCode(error) !== "EBADCONFIG") throw error;
    throw refused(put.key, errorMessage(error));
  }
}

/** Other applications have `groups` keys too. Under a custom prefix it counts only if the host or a group has a list. */
async function isGroupsKey({ session, client }: Guarded, key: string): Promise<boolean> {
  const prefix = key.split("/").slice(0, -2).join("/");
  const setting = settingOfKey(prefix, key);
  if (setting?.kind !== "host groups" || setting.isStaged) return false;
  if (prefix === USUAL_PREFIX) return true;
  const options = { prefix: true, keysOnly: true, limit: SAMPLE_KEYS, signal: session.signal };
  try {
    const folders = [`${prefix}/${setting.ip}/`, groupsFolder(prefix)];
    const found = await Promise.all(folders.map((folder) => client.range(folder, options)));
    return found.some(({ kvs }) => kvs.some((kv) => isConfigKey(kv.key.toString("utf8"))));
  } catch (error) {
    if (isDenied(error)) return false;
    throw error;
  }
}

async function isFormInUse(
  { session, client }: Guarded,
  { key, missed }: { readonly key: string; readonly missed: NearMiss },
): Promise<boolean> {
  const [before, after] = missed.around ?? [key, ""];
  const options = { prefix: true, keysOnly: true, limit: SAMPLE_KEYS, signal: session.signal };
  const { kvs } = await client.range(before, options);
  return kvs.some((kv) => {
    const other = kv.key.toString("utf8");
    if (missed.around === undefined) return other === key;
    return other.endsWith(after) && !other.slice(before.length, other.length - after.length).includes("/");
  });
}

function refused(key: string, reason: string): CommandFailed {
  return new CommandFailed(`cannot put ${key}: ${reason} (use --force to put it anyway)`);
}
