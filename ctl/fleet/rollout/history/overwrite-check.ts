/** A put by hand at three in the night must not be lost to the next apply of a file that does not know of it. */
import { CodedError } from "../../../../base/errors.ts";
import { someOf } from "../../../../base/text/format.ts";
import { ignoreRefusal } from "../../../../store/client/client-error.ts";
import type { FleetKeys } from "../../fleet-keys.ts";
import type { Ports } from "../storage/context.ts";
import { digestOrNull } from "../storage/edits.ts";
import type { Edit } from "../storage/schema.ts";
import { keyWithRevision } from "../storage/staging.ts";
import { type History, readHistory } from "./history.ts";

interface Intent {
  /** The keys from which the edits were made. */
  readonly fleet: FleetKeys;
  readonly edits: readonly Edit[];
  /** Their author has seen the keys at this revision. */
  readonly seenRevision?: number | undefined;
}

/** Throws CodedError "ECHANGED" if the edits would overwrite what was done by hand, and their author has not seen. */
export async function refuseOverwriting(ports: Ports, intent: Intent): Promise<void> {
  const unseen = await unseenByHand(ports, intent, await readHistory(ports));
  if (unseen !== undefined) throw new CodedError("ECHANGED", `nothing is changed: ${unseen}`);
}

/** The same as a sentence. Undefined: nothing of the kind would be overwritten. */
export async function unseenByHand(
  ports: Ports,
  given: Intent,
  history: History,
): Promise<string | undefined> {
  // A revision that this store has not reached is one of another store, or from before a restore. It has seen nothing of this one.
  const intent = (given.seenRevision ?? 0) > given.fleet.revision ? { ...given, seenRevision: 0 } : given;
  const { client, signal } = ports;
  const { fleet, seenRevision: revision = 0 } = intent;
  const unseen: string[] = [];
  for (const { key, mayBeSeen } of changedByHand(intent, history)) {
    const asks = mayBeSeen && unseen.length === 0;
    const then = asks ? await client.range(key, { revision, signal }).catch(ignoreRefusal) : undefined;
    if (then?.kvs.length !== 0) unseen.push(keyWithRevision(key, fleet.keys));
  }
  if (unseen.length === 0) return undefined;
  const take = `Take it into the file (logctl export shows it) and write "revision: ${fleet.revision}" there`;
  return `somebody changed ${someOf(unseen)} by hand. ${take}, or go on with --overwrite`;
}

/** A deletion has no revision. It `mayBeSeen`: that is so if the key was gone at the author's revision. */
function changedByHand(
  { fleet, edits, seenRevision }: Intent,
  { changes, isTrimmed }: History,
): readonly { readonly key: string; readonly mayBeSeen: boolean }[] {
  // What is later than the read is found by the compares.
  const applied = changes.filter(
    ({ outcome, revision }) => outcome === "applied" && revision <= fleet.revision,
  );
  const recorded = new Map(
    applied.flatMap(({ edits, revision }) => edits.map(({ key, after }) => [key, { after, revision }])),
  );
  // A key that is older than the history may be of a change that was dropped, or of the time before the first one.
  const knownSince = isTrimmed || seenRevision === undefined ? (changes[0]?.revision ?? fleet.revision) : 0;
  const seen = seenRevision ?? 0;
  return edits.flatMap(({ key, beforeDigest, beforeRevision }) => {
    const last = recorded.get(key);
    const isByHand = last ? digestOrNull(last.after) !== beforeDigest : beforeRevision > knownSince;
    if (!isByHand) return [];
    if (beforeRevision === 0) return [{ key, mayBeSeen: seen > (last?.revision ?? 0) }];
    return beforeRevision > seen ? [{ key, mayBeSeen: false }] : [];
  });
}
