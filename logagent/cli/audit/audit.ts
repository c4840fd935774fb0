import type { AuditSection } from "../../inputs/input.ts";
import {
  addAccount,
  type FileAccount,
  newRemovedTotals,
  type RemovedTotals,
} from "../../state/checkpoints/account.ts";
import { type Checkpoint, stableKeyOf } from "../../state/checkpoints/checkpoint.ts";
import { type JournaledLoss, weightOf } from "../../state/losses/loss-codec.ts";
import type { FileLocation } from "./file-locations.ts";
import { accountedLosses, lossProblems } from "./loss-problems.ts";
import type { StoredAccounts } from "./read-accounts.ts";

/**
 * - `at its path`, `moved`: the file exists, under its original name or another one.
 * - `compressed`: only a compressed file has the content. Its size is known only by reading it.
 * - `buffered`: the file is deleted, and its unshipped bytes are in the disk buffer.
 * - `replaced`: the file has a new content, which has its own row. Acks for this content may still arrive.
 * - `gone`: deleted, compressed unnoticed, or moved out of the searched folders. An agent may still have it open.
 * - `unknown`: a folder is unreadable.
 */
type AuditState = "at its path" | "moved" | "compressed" | "buffered" | "replaced" | "gone" | "unknown";

/** One content of a file. */
export interface AuditRow extends FileAccount {
  readonly path: string;
  readonly id: string;
  readonly entry: string;
  readonly topic: string;
  /** Bytes on disk. Undefined if the file is missing or compressed. */
  readonly size: number | undefined;
  /** Seen, and neither acknowledged nor lost. */
  readonly held: number;
  readonly state: AuditState;
  /** No more bytes are expected, and none is pending or lost. It no longer matters whether the file exists. */
  readonly isFinished: boolean;
}

export interface Audit {
  readonly rows: readonly AuditRow[];
  /** Sums for the files that no longer have a checkpoint. */
  readonly removed: RemovedTotals;
  /** `rows` plus `removed`. */
  readonly totals: RemovedTotals & { readonly held: number };
  /** Loss records that are newer than the checkpoints, or whose agent crashed before it checkpointed them. */
  readonly unaccounted: { readonly records: number; readonly bytes: number; readonly unknown: number };
  /** The accounts that inputs keep themselves. They are not in the totals, but their loss records are part of `removed`. */
  readonly sections: readonly AuditSection[];
  /** The inconsistencies found, as messages. */
  readonly problems: readonly string[];
}

export interface MachineState {
  readonly locations: ReadonlyMap<Checkpoint, FileLocation>;
  /** Whether an agent owns the data folder. If so, it may have deleted files open. */
  readonly hasAgent: boolean;
  /** The IDs of the files that no entry selects any more. No agent follows them, and the ledger has their backlogs. */
  readonly unselected?: ReadonlySet<string>;
}

/** Checks the accounts for consistency with each other, the loss journal and the files on disk. */
export function audit(
  written: StoredAccounts,
  { locations, hasAgent, unselected = new Set() }: MachineState,
): Audit {
  const { files: records, removed } = written.checkpoints;
  // All contents of a file share its identity, and the last one created is current.
  const current = new Map(records.map((record) => [stableKeyOf(record), record]));
  const rows = records.map((record) =>
    rowOf(record, locations.get(record), current.get(stableKeyOf(record))),
  );
  const totals = { ...newRemovedTotals(), held: 0 };
  for (const account of [removed, ...rows]) addAccount(totals, account);
  for (const { held } of rows) totals.held += held;
  totals.files = removed.files + rows.length;
  const mayBeTruncated = unselected.union(new Set([...written.losses.values()].map(({ file }) => file)));
  const problems = [
    ...written.damaged,
    ...rows.flatMap((row, index) => rowProblems(row, records[index]?.offset ?? 0, mayBeTruncated)),
    ...rows.flatMap((row, index) =>
      hasAgent || unselected.has(row.id) ? [] : abandonedBytes(row, records[index]?.seen ?? 0),
    ),
    ...sumProblems("pruned files", { ...removed, held: 0 }),
    ...sumProblems("all files", totals),
    ...lossProblems(written, totals),
  ];
  return {
    rows,
    removed,
    totals,
    unaccounted: unaccounted(written),
    sections: (written.inputs ?? []).map((input) => input.report(written.losses)),
    problems,
  };
}

function rowOf(
  record: Checkpoint,
  location: FileLocation = { kind: "unknown" },
  current: Checkpoint | undefined,
): AuditRow {
  const { path, id, entry, topic, seen, offset, account, writes, leftAtMs, doubted = 0 } = record;
  const isThere = location.kind === "buffered" || (location.kind === "file" && current === record);
  return {
    path,
    id,
    entry,
    topic,
    size: isThere ? location.size : undefined,
    ...account,
    held: seen - offset,
    state: stateOf(record, location, current),
    isFinished:
      (writes !== "expected" || leftAtMs !== undefined) &&
      Math.max(seen, doubted) === offset &&
      account.lost + account.lossesUnknown === 0,
  };
}

function stateOf(record: Checkpoint, location: FileLocation, current: Checkpoint | undefined): AuditState {
  if (location.kind === "archive") return "compressed";
  if (location.kind === "buffered") return "buffered";
  if (current !== record || record.truncatedBy !== undefined) return "replaced";
  if (location.kind !== "file") return location.kind;
  return location.path === record.path ? "at its path" : "moved";
}

function rowProblems(row: AuditRow, offset: number, mayBeTruncated: ReadonlySet<string>): readonly string[] {
  const name = `${row.path} (${row.id})`;
  const problems = [...sumProblems(name, row)];
  if (row.held < 0)
    problems.push(
      `${name}: acknowledged up to offset ${offset}, which is ${-row.held} bytes more than the agent has seen`,
    );
  if (row.acked > row.framed || row.framed > row.read) {
    const { read, framed, acked } = row;
    problems.push(
      `${name}: expected read >= framed >= acked, but found read ${read}, framed ${framed} and acked ${acked}`,
    );
  }
  if (row.size !== undefined && row.size < offset && !mayBeTruncated.has(row.id)) {
    problems.push(
      `${name}: the file has ${row.size} bytes, but ${offset} were acknowledged, and there is no loss record for a truncation`,
    );
  }
  return problems;
}

/** Without a running agent, the unacknowledged bytes of a deleted or replaced file are neither open nor in memory. */
function abandonedBytes({ path, id, held, state, size = 0 }: AuditRow, seen: number): readonly string[] {
  if (state === "buffered" && size < seen)
    return [
      `${path} (${id}): ${seen - size} pending bytes cannot be shipped: no agent is running, and they are not in the disk buffer`,
    ];
  if (held <= 0 || (state !== "gone" && state !== "replaced")) return [];
  const [what, unless] =
    state === "gone"
      ? ["the file is missing", ", unless it finds a compressed copy"]
      : ["its content was replaced", ""];
  return [
    `${path} (${id}): ${held} pending bytes cannot be shipped: no agent is running, and ${what}; ` +
      `the agent will record them as lost at its next start${unless}`,
  ];
}

function sumProblems(name: string, account: FileAccount & { readonly held: number }): readonly string[] {
  const { seen, acked, lost, held } = account;
  const sum = acked + lost + held;
  if (seen === sum) return [];
  return [`${name}: seen ${seen}, but acked ${acked} + lost ${lost} + pending ${held} = ${sum}`];
}

function unaccounted(written: StoredAccounts): Audit["unaccounted"] {
  const known = new Set(accountedLosses(written).losses);
  const others: readonly JournaledLoss[] = [...written.losses.values()].filter((loss) => !known.has(loss));
  let bytes = 0;
  let unknown = 0;
  for (const weight of others.map(weightOf)) {
    bytes += weight.bytes;
    unknown += weight.unknown;
  }
  return { records: others.length, bytes, unknown };
}
