import { printable } from "../../../base/text/printable.ts";
import { acknowledgedKey, epochsKey, hostKeys, watermarkKey } from "../../../conf/fleet/keys.ts";
import { allGaps } from "../../../conf/fleet/verdict.ts";
import {
  ANY_TOPIC,
  earliestOf,
  type Gap,
  readAcknowledged,
  readStoredWatermarks,
  type StoredWatermarks,
  type TopicWatermark,
} from "../../../conf/fleet/watermark.ts";
import { ignoreRefusal, isDenied } from "../../../store/client/client-error.ts";
import { CommandFailed } from "../../errors.ts";
import { readHostKeys } from "../agents/read-fleet.ts";
import { setKey, unchanged } from "../batches.ts";
import type { FleetContext } from "../context.ts";
import type { FleetStore } from "../fleet-keys.ts";
import { statusKeyOf } from "../key-names.ts";
import type { AskContext } from "../queries/ask-hosts.ts";
import { awaitWatermark } from "./await-watermark.ts";
import { type NodeDeletion, owedAtDeletion } from "./deleted-node.ts";
import { type KnownHost, type OfflineHost, offlineHost, storedTopics } from "./known-hosts.ts";

/** A dismissed host may still be restored from a snapshot. */
const KEYS_TTL_SECONDS = 30 * 86_400;
/** If a drained agent stopped longer ago, the programs of its host may have written more. */
const UNWATCHED_MAX_MS = 120_000;

type Store = Pick<AskContext, "client" | "prefix" | "signal">;

export interface Dismissal {
  readonly agent: string;
  /** `kept`: it owes lines, and was selected only by its group. `changed`: its agent has returned, or its key was written meanwhile. */
  readonly result: "dismissed" | "kept" | "changed";
  readonly stop: NonNullable<StoredWatermarks["stop"]> | "unknown";
  /** Lines after these watermarks may still be on its disk. */
  readonly owed: readonly TopicWatermark[];
}

/**
 * Stops waiting for the offline hosts among these. Their gaps stay as they are, and what they owe is recorded as an acknowledged
 * possible loss. An agent that returns writes its key again. Throws CommandFailed if a `named` host is online or unknown.
 */
export async function dismissHosts(
  context: AskContext & Pick<FleetContext, "user">,
  hosts: readonly KnownHost[],
  named: readonly string[],
): Promise<readonly Dismissal[]> {
  for (const host of hosts.filter(({ agent }) => named.includes(agent))) {
    if (host.state !== "offline") throw await refusalForOnline(context, host);
    if (host.revision === 0 && !host.hasSettings)
      throw new CommandFailed(`cannot dismiss ${host.agent}: the store has no such host`);
  }
  const { client, signal, user, clock } = context;
  const dismissals: Dismissal[] = [];
  let lease: bigint | undefined;
  for (const host of hosts) {
    if (host.state !== "offline") continue;
    const { agent, stored } = host;
    const isNamed = named.includes(agent);
    if ((stored?.state ?? "active") !== "active" && !isNamed) continue;
    const debt = debtOf(host);
    // Another write would detach its gaps from the lease of their acknowledgments.
    if (stored?.isNodeDeleted === true) {
      dismissals.push({ agent, result: "dismissed", ...debt });
      continue;
    }
    // Every stop of 0.5.0 is unknown, and scripts rely on the dismissal of those hosts.
    if (!isNamed && debt.owed.length > 0 && debt.stop !== "unknown") {
      dismissals.push({ agent, result: "kept", ...debt });
      continue;
    }
    lease ??= (await client.leaseGrant(KEYS_TTL_SECONDS, { signal })).id;
    const isLongAgo = ({ throughMs }: TopicWatermark) => throughMs < clock.wallMs() - UNWATCHED_MAX_MS;
    const wasUnwatched = stored?.state === "active" && stored.topics.some(isLongAgo);
    const atMs = clock.wallMs();
    const marker = markerOf(stored, wasUnwatched ? storedTopics(host) : debt.owed, {
      toMs: atMs,
      reason: "possible loss: the host was dismissed, and may have had lines left",
      acknowledged: { by: user, atMs, reason: "dismissed" },
    });
    const isWritten = await writeMarker(context, host, { marker, lease });
    if (isWritten) await expireKey(context, epochsKey(hostKeys(context.prefix, agent)), lease);
    dismissals.push({ agent, result: isWritten ? "dismissed" : "changed", ...debt });
  }
  return dismissals;
}

/**
 * Stops waiting for a deleted Kubernetes node, whose agent can no longer write. Returns what it owes, which is recorded as an open
 * possible loss. Throws ClientError, or CommandFailed if its key was written meanwhile.
 */
export async function dismissDeletedNode(
  store: Store & FleetStore,
  agent: string,
  deletion: NodeDeletion,
): Promise<readonly TopicWatermark[]> {
  const { client, prefix, signal } = store;
  const keys = hostKeys(prefix, agent);
  const host = offlineHost(agent, await readHostKeys(store, agent));
  // Nothing shows what such a host owes, so it stays unknown.
  if (host.stored === undefined) return [];
  const owed = owedAtDeletion(host, deletion);
  const marker = markerOf({ ...host.stored, isNodeDeleted: true }, owed, {
    toMs: Math.max(deletion.deletedAtMs, deletion.onlineAtMs),
    reason: "possible loss: the node was deleted, and may have had lines left",
  });
  const key = watermarkKey(keys);
  const isNeeded = host.hasSettings || allGaps(marker, []).length > 0;
  const success = [setKey(key, isNeeded ? JSON.stringify(marker) : null)];
  const lease = (await client.leaseGrant(KEYS_TTL_SECONDS, { signal })).id;
  await expireKey(store, epochsKey(keys), lease);
  if (!isNeeded) await expireKey(store, acknowledgedKey(keys), lease);
  const { succeeded } = await client.txn({ compare: [unchanged(key, host.revision)], success }, { signal });
  if (!succeeded) throw new CommandFailed(`cannot dismiss ${agent}: ${key} has just changed`);
  if (isNeeded) await expireDeletedNode(store, agent);
  return owed;
}

/** Lets a deleted node's gaps expire, with their acknowledgments, if none is open. An expired gap reads as complete. Throws ClientError. */
export async function expireDeletedNode(store: Store & FleetStore, agent: string): Promise<void> {
  const { client, prefix, signal } = store;
  const keys = hostKeys(prefix, agent);
  const fleet = await readHostKeys(store, agent);
  const { stored, hasSettings } = offlineHost(agent, fleet);
  // Without the key, a host with settings would be unknown.
  if (stored?.isNodeDeleted !== true || hasSettings) return;
  const gaps = allGaps(stored, readAcknowledged(fleet.keys.get(acknowledgedKey(keys))?.value));
  if (gaps.some(({ acknowledged }) => acknowledged === undefined)) return;
  const lease = (await client.leaseGrant(KEYS_TTL_SECONDS, { signal })).id;
  const both = [watermarkKey(keys), acknowledgedKey(keys)];
  const compare = both.map((key) => unchanged(key, fleet.keys.get(key)?.modRevision ?? 0));
  const success = both.filter((key) => fleet.keys.has(key)).map((key) => attachLease(key, lease));
  await client.txn({ compare, success }, { signal });
}

/** An operator who dismisses an online host usually wants the watermark to pass, so this says what holds it back. */
async function refusalForOnline(context: AskContext, host: KnownHost): Promise<CommandFailed> {
  const range = { sinceMs: 0, untilMs: context.clock.wallMs() };
  const [result] = await awaitWatermark(context, {
    range,
    waitMs: 0,
    waitsFor: [],
    readHosts: async () => [host],
  });
  const cause = result?.verdict === "late" ? `. It is late: ${result.cause}` : "";
  return new CommandFailed(
    printable(`cannot dismiss ${host.agent}: its agent is online, or its lease has not expired yet${cause}`),
  );
}

function debtOf(host: OfflineHost): Pick<Dismissal, "stop" | "owed"> {
  const { stored, newTopics } = host;
  const stop = stored?.stop ?? "unknown";
  if (stored?.state !== "active") return { stop: stored?.state === "finished" ? "drained" : stop, owed: [] };
  return {
    stop,
    owed: storedTopics(host).filter(({ topic }) => stop !== "drained" || newTopics.includes(topic)),
  };
}

/** It keeps the `instance`, so an agent that returns with its data directory doesn't inherit what was written off. */
function markerOf(
  stored: StoredWatermarks | undefined,
  owed: readonly TopicWatermark[],
  loss: Pick<Gap, "toMs" | "reason" | "acknowledged">,
): StoredWatermarks {
  const { instance = "", savedInstance, groups = [], gaps = [], acknowledged = [], stop } = stored ?? {};
  const gapAfter = ({ topic, throughMs }: TopicWatermark): Gap => ({
    topic,
    fromMs: Math.min(throughMs, loss.toMs),
    fate: "possibly-lost",
    ...loss,
  });
  const kept = {
    state: "dismissed" as const,
    instance,
    savedInstance,
    groups,
    stop,
    isNodeDeleted: stored?.isNodeDeleted,
    topics: [],
    gaps,
    acknowledged,
  };
  const list = loss.acknowledged === undefined ? "gaps" : "acknowledged";
  const withGaps = (added: readonly TopicWatermark[]) => ({
    ...kept,
    [list]: [...kept[list], ...added.map(gapAfter)],
  });
  const marker = withGaps(owed);
  const fits = readStoredWatermarks(Buffer.from(JSON.stringify(marker))) !== undefined;
  return fits ? marker : withGaps([{ topic: ANY_TOPIC, throughMs: earliestOf(owed)?.throughMs ?? 0 }]);
}

/** Returns false if the host's keys have changed. */
async function writeMarker(
  { client, prefix, signal }: AskContext,
  { agent, stored, revision, hasSettings }: KnownHost & OfflineHost,
  { marker, lease }: { readonly marker: StoredWatermarks; readonly lease: bigint },
): Promise<boolean> {
  const keys = hostKeys(prefix, agent);
  const key = watermarkKey(keys);
  // Without the key, a host with settings would be unknown.
  const isPermanent = hasSettings || marker.gaps.length > 0 || Boolean(stored?.acknowledged?.length);
  const isNeeded = isPermanent || Boolean(marker.acknowledged?.length);
  const put = { kind: "put", key, value: JSON.stringify(marker), lease: isPermanent ? 0n : lease } as const;
  const compare = [unchanged(key, revision), unchanged(statusKeyOf(keys.list), 0)];
  try {
    return (await client.txn({ compare, success: [isNeeded ? put : setKey(key, null)] }, { signal }))
      .succeeded;
  } catch (error) {
    if (!isDenied(error)) throw error;
    throw new CommandFailed(
      `permission denied: dismissing ${agent} requires write permission on ${keys.queries}`,
    );
  }
}

/** Does nothing if the key doesn't exist. */
async function expireKey({ client, signal }: Store, key: string, lease: bigint): Promise<void> {
  const exists = { key, target: "mod", result: ">", operand: 0 } as const;
  await client
    .txn({ compare: [exists], success: [attachLease(key, lease)] }, { signal })
    .catch(ignoreRefusal);
}

function attachLease(key: string, lease: bigint) {
  return { kind: "put", key, value: "", ignoreValue: true, lease } as const;
}
