import { errorCode, errorMessage } from "../../base/errors.ts";
import type { StoreClient } from "../../store/client/client.ts";
import type { Session } from "../session.ts";
import { CommandFailed } from "../usage-error.ts";
import { isConfigKey, statusKeyOf } from "./agent-key.ts";
import { type NearMiss, nearMiss, nearMissOfConfig } from "./near-miss.ts";

/** Keys looked at to see whether a fleet gave its keys names of its own. */
const SAMPLE_KEYS = 200;

interface Guarded {
  readonly session: Session;
  readonly client: StoreClient;
}

/** Throws CommandFailed for a key that is nearly an agent's, unless the store holds others of its form: `store.key` may say so. */
export async function guardKey(guarded: Guarded, key: string): Promise<void> {
  await guardMissed(guarded, key, nearMiss(key));
}

/** As {@link guardKey}, for a key that is one only where the value is a collect config. */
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
  const told = `no agent reads this key by default, did you mean ${missed.meant}?`;
  if (!(await isFormInUse({ session, client }, { key, missed }))) throw refused(key, told);
  session.io.err(`Warning: ${key}: ${told}\n`);
}

/** A collect config is put where an agent reads it, and checked where a person can still mend it, and against what its agent knows. Throws CommandFailed. */
export async function guardConfig(
  { session, client }: Guarded,
  put: { readonly key: string; readonly value: Uint8Array },
): Promise<void> {
  if (!isConfigKey(put.key)) {
    await guardPlace({ session, client }, put);
    return;
  }
  // Loaded for these keys alone: the schemas of all fields are large.
  const [{ checkConfig, checkKnownFields }, { readStatus }] = await Promise.all([
    import("./check-config.ts"),
    import("./hosts.ts"),
  ]);
  try {
    // A typo is told also while the store is away.
    checkConfig(put.value);
    const { kv } = await client.get(statusKeyOf(put.key), { signal: session.signal });
    const read = kv === undefined ? undefined : readStatus(kv);
    const status = read === undefined || "unreadable" in read ? undefined : read;
    for (const warning of checkConfig(put.value, status?.accepts)) session.io.err(`Warning: ${warning}\n`);
    if (kv === undefined && session.io.isTerminal) session.io.err(absent(put.key));
    if (status !== undefined) checkKnownFields(put.value, status);
  } catch (error) {
    if (!(error instanceof CommandFailed) && errorCode(error) !== "EBADCONFIG") throw error;
    throw refused(put.key, errorMessage(error));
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

/** A wrong address is seen by nobody else; a script that sets up servers of tomorrow need not hear of it. */
function absent(key: string): string {
  return `Note: no agent is alive that reads ${key}; one that starts takes the config\n`;
}

function refused(key: string, reason: string): CommandFailed {
  return new CommandFailed(`refused to put ${key}: ${reason} (--force puts it all the same)`);
}
