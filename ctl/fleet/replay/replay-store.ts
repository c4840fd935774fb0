/**
 * Replays in the store. A replay is a record outside the fleet's prefix, and a request and a progress key for each host
 * (conf/fleet/replay.ts). One lease holds them all, so they expire together. No process has to drive a replay.
 */
import { z } from "zod";
import { tryParseJson } from "../../../base/text/json.ts";
import { hostKeys, replayProgressKey, replayRequestsPrefix } from "../../../conf/fleet/keys.ts";
import {
  type FileRanges,
  NOT_STARTED,
  type ReplayProgress,
  replayProgressSchema,
  type Selection,
  selectionSchema,
  storedReplayRequest,
} from "../../../conf/fleet/replay.ts";
import { untrustedValue } from "../../../conf/fleet/untrusted-json.ts";
import { ClientError, isDenied } from "../../../store/client/client-error.ts";
import type { KeyValue, Operation } from "../../../store/client/types.ts";
import { CommandFailed } from "../../errors.ts";
import { inBatches, setKey, unguarded, type Writes } from "../batches.ts";
import { type FleetContext, timeNow } from "../context.ts";
import { readFolder } from "../fleet-keys.ts";
import type { Target } from "../queries/targets.ts";

/** A replay stays in the history this long after its deadline. */
const KEPT_MS = 7 * 86_400_000;
/** Agents read the keys of all their replays, so older ones are removed. */
const HISTORY_MAX = 50;

const recordSchema = selectionSchema.extend({
  id: z.string(),
  /** When the replay was started (ISO 8601, UTC). */
  at: z.string(),
  user: z.string(),
  kind: z.enum(["replay", "repair"]),
  topic: z.string().optional(),
  bytesPerSecond: z.number().optional(),
  deadlineMs: z.number(),
  agents: z.array(z.string()),
  /** The selected hosts that got no request. */
  tooOld: z.array(z.string()),
  canceledBy: z.string().optional(),
});

export type ReplayRecord = Readonly<z.output<typeof recordSchema>>;

export interface StoredReplay {
  readonly record: ReplayRecord;
  readonly lease: bigint;
}

export interface NewReplay extends Selection {
  readonly targets: readonly Pick<Target, "agent" | "state">[];
  readonly topic?: string | undefined;
  /** For all hosts together. */
  readonly bytesPerSecond?: number | undefined;
  readonly deadlineMs: number;
  /** For a repair: by agent ID. */
  readonly files?: ReadonlyMap<string, readonly FileRanges[]>;
  readonly allowsDuplicates?: boolean;
}

type Context = Pick<FleetContext, "client" | "prefix" | "signal">;

export function replaysPrefix(prefix: string): string {
  return `/.logagent/replays${prefix}/`;
}

/** Throws CommandFailed if the user lacks a permission. No host then has a request. */
export async function startReplay(context: FleetContext, replay: NewReplay): Promise<ReplayRecord> {
  const { client, prefix, user, clock, random, signal } = context;
  const { targets, files, allowsDuplicates, ...shared } = replay;
  const agentsThat = (isOld: boolean) =>
    targets.flatMap(({ agent, state }) => ((state === "too old") === isOld ? agent : []));
  const id = random.uint64().toString(16).padStart(16, "0");
  const kind = files === undefined ? "replay" : "repair";
  const record: ReplayRecord = {
    id,
    at: timeNow(context),
    user,
    kind,
    ...shared,
    agents: agentsThat(false),
    tooOld: agentsThat(true),
  };
  const bytesPerSecond = shared.bytesPerSecond && shared.bytesPerSecond / record.agents.length;
  const ttlSeconds = Math.ceil((shared.deadlineMs - clock.wallMs() + KEPT_MS) / 1000);
  const { id: lease } = await client.leaseGrant(ttlSeconds, { signal });
  const put = (key: string, value: object): Operation => ({
    kind: "put",
    key,
    value: JSON.stringify(value),
    lease,
  });
  const ofHosts = record.agents.map((agent) => {
    const keys = hostKeys(prefix, agent);
    const request = { ...shared, bytesPerSecond, allowsDuplicates, files: files?.get(agent) };
    return {
      compare: [],
      success: [
        put(replayRequestsPrefix(keys) + id, storedReplayRequest(request)),
        put(replayProgressKey(keys, id), NOT_STARTED),
      ],
    };
  });
  try {
    await writeIfPermitted(context, [unguarded(put(replaysPrefix(prefix) + id, record)), ...ofHosts]);
  } catch (error) {
    await revoke({ client, signal: AbortSignal.timeout(2_000) }, lease);
    if (!isDenied(error)) throw error;
    throw new CommandFailed(`permission denied: a replay requires ${requiredPermission(prefix)}`);
  }
  const old = (await readReplays(context)).slice(0, -HISTORY_MAX);
  for (const one of old) if (one.record.deadlineMs < clock.wallMs()) await revoke(context, one.lease);
  return record;
}

/** Oldest first. */
export async function readReplays(context: Context): Promise<readonly StoredReplay[]> {
  const { kvs } = await readFolder(context, replaysPrefix(context.prefix));
  return replaysIn(context.prefix, kvs);
}

/** Parses the keys under {@link replaysPrefix}. Oldest first. */
export function replaysIn(prefix: string, kvs: readonly KeyValue[]): readonly StoredReplay[] {
  const folder = replaysPrefix(prefix);
  return kvs
    .toSorted((a, b) => a.createRevision - b.createRevision)
    .flatMap(({ key, value, lease }) => {
      const record = recordSchema.safeParse(tryParseJson(value)).data;
      // A fleet with a longer prefix has its records in a subfolder.
      return record !== undefined && key.toString() === folder + record.id ? { record, lease } : [];
    });
}

/** By agent ID. A host is absent if its progress key is missing or invalid. */
export async function readProgress(
  { client, prefix, signal }: Context,
  { id, agents }: ReplayRecord,
): Promise<ReadonlyMap<string, ReplayProgress>> {
  const reads = agents.map((agent) =>
    unguarded({ kind: "range", key: replayProgressKey(hostKeys(prefix, agent), id) }),
  );
  const kvs: (KeyValue | undefined)[] = [];
  for (const { success } of inBatches(reads))
    for (const response of (await client.txn({ success }, { signal })).responses)
      kvs.push(response.kind === "range" ? response.kvs[0] : undefined);
  return new Map(
    agents.flatMap((agent, index) => {
      const progress = untrustedValue(replayProgressSchema, kvs[index]?.value ?? Buffer.alloc(0));
      return progress === undefined ? [] : [[agent, progress] as const];
    }),
  );
}

/** Deletes the requests. It can be repeated if it is interrupted. If the user lacks a permission, it deletes none. */
export async function cancelReplay(context: FleetContext, record: ReplayRecord): Promise<ReplayRecord> {
  const { prefix, user } = context;
  const canceled = { ...record, canceledBy: user };
  const deletions = record.agents.map((agent) =>
    setKey(replayRequestsPrefix(hostKeys(prefix, agent)) + record.id, null),
  );
  const mark: Operation = {
    kind: "put",
    key: replaysPrefix(prefix) + record.id,
    value: JSON.stringify(canceled),
    ignoreLease: true,
  };
  await writeIfPermitted(context, [...deletions, mark].map(unguarded));
  return canceled;
}

/** What a user needs to start or cancel a replay, as a noun phrase. */
export function requiredPermission(prefix: string): string {
  return `write permission on ${prefix}/<agent-id>/ for each host, and on ${replaysPrefix(prefix)}`;
}

/** Throws the store's error before the first write if any of the writes is forbidden. */
async function writeIfPermitted({ client, signal }: Context, writes: readonly Writes[]): Promise<void> {
  const batches = inBatches(writes);
  // The store authorizes both branches of a transaction, so this checks every permission without writing.
  for (const { success } of batches) await client.txn({ failure: success }, { signal });
  for (const { success } of batches) await client.txn({ success }, { signal });
}

/** If this fails, as it does for another user's replay, the lease expires later. */
async function revoke({ client, signal }: Omit<Context, "prefix">, lease: bigint): Promise<void> {
  await client.leaseRevoke(lease, { signal }).catch((error) => {
    if (!(error instanceof ClientError) && !signal.aborted) throw error;
  });
}
