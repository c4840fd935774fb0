import type { FileProgress, RotatedFile } from "../../../../conf/fleet/tasks-query.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { ContentLedger } from "../context/content-ledger.ts";
import type { HeldFiles } from "../held/held-files.ts";

/** How far a task is behind its files. */
export interface Backlog {
  /** On disk, or read, and not acknowledged. */
  readonly bytesBehind: number;
  readonly heldDeletedBytes: number;
  readonly oldestUnackedAgeMs: number;
}

export function backlogOf({ files, lanes, context }: HeldFiles): Backlog {
  const { ledgers } = context.settling;
  const nowMs = context.deps.clock.monotonicMs();
  let bytesBehind = 0;
  let heldDeletedBytes = 0;
  let oldestReadAtMs = nowMs;
  const count = ({ ackedTo, oldestReadAtMs: readAtMs = nowMs }: ContentLedger, size: number) => {
    bytesBehind += Math.max(0, size - ackedTo);
    oldestReadAtMs = Math.min(oldestReadAtMs, readAtMs);
  };
  const replaced = new Set<Checkpoint>();
  for (const file of files.values()) {
    count(file.cursor.ledger, file.replacement === undefined ? file.size : file.record.seen + file.size);
    if (file.replacement !== undefined) replaced.add(file.record);
    heldDeletedBytes += file.heldDeletedBytes;
  }
  for (const ledger of ledgers.values()) count(ledger, ledger.record.seen);
  for (const { state, record } of lanes.generations) {
    if (state !== "waiting" || record === undefined || ledgers.has(record) || replaced.has(record)) continue;
    bytesBehind += Math.max(0, record.seen - record.offset);
  }
  return { bytesBehind, heldDeletedBytes, oldestUnackedAgeMs: Math.round(nowMs - oldestReadAtMs) };
}

/** Of the files at their paths, and of rotated ones that have bytes left to ship. */
export function progressOf({ files, lanes }: HeldFiles): FileProgress[] {
  return [...lanes.generations].flatMap((generation) => {
    const file = files.get(generation);
    const record = file?.recordOnDisk ?? generation.record;
    if (record === undefined || generation.state === "written off") return [];
    const { path, offset } = record;
    const size = Math.max(offset, file?.size ?? record.seen);
    return generation.isLive || offset < size ? [{ path, size, offset, isRotated: !generation.isLive }] : [];
  });
}

/** The rotated files that have nothing left to ship, the newest first. The checkpoints know them, also those of earlier runs. */
export function rotatedOf({ files, lanes, context }: HeldFiles): RotatedFile[] {
  const live = new Set(
    [...lanes.generations].flatMap((generation) =>
      generation.isLive ? (files.get(generation)?.recordOnDisk ?? generation.record ?? []) : [],
    ),
  );
  const livePaths = new Set([...live].map(({ path }) => path));
  // A file that was only deleted has no successor.
  const hasLeft = ({ path, leftAtMs, isGone }: Checkpoint) =>
    livePaths.has(path) || (leftAtMs !== undefined && isGone !== true);
  return [...context.deps.checkpoints.ofEntry(context.entry.path)]
    .filter((one) => !live.has(one) && hasLeft(one) && one.offset >= one.seen && one.account.acked > 0)
    .sort((a, b) => (b.writtenAtMs ?? b.seenAtMs) - (a.writtenAtMs ?? a.seenAtMs))
    .map(({ path, account, writtenAtMs }) => ({ path, bytesShipped: account.acked, writtenAtMs }));
}
