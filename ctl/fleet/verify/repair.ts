/** Sends the missing and rejected records, and verifies again. It repeats both while a round leaves records out, and makes progress. */
import { counted } from "../../../base/text/format.ts";
import type { Selection } from "../../../conf/fleet/replay.ts";
import type { ScreenIo } from "../../cli/screen.ts";
import { CommandFailed } from "../../errors.ts";
import type { FleetContext } from "../context.ts";
import type { Target } from "../queries/targets.ts";
import type { ReplayStatus } from "../replay/replay-status.ts";
import { type ReplayRecord, readReplays, startReplay } from "../replay/replay-store.ts";
import { statusText } from "../replay/replay-text.ts";
import { readStatus, waitForReplay } from "../replay/wait-for-replay.ts";
import { planRepair } from "./plan-repair.ts";
import { recordsIn } from "./report.ts";
import type { Verification } from "./verify.ts";

/** A repair that the agents have not finished by then is given up, so that cron jobs don't pile up. */
const REPAIR_MS = 3_600_000;
/** Each round is a replay in the history. */
const ROUNDS_MAX = 20;
const WITHHELD_SHOWN_MAX = 10;

export interface RepairOptions {
  readonly selection: Selection;
  readonly bytesPerSecond: number | undefined;
  readonly allowsDuplicates: boolean;
  readonly check: () => Promise<Verification & { readonly targets: readonly Target[] }>;
  /** Called with the first verification, if a repair follows it. */
  readonly onMissing: (verification: Verification) => void;
  readonly io: ScreenIo;
}

export interface Repair {
  /** The last one. */
  readonly verification: Verification;
  readonly rounds: readonly ReplayStatus[];
  /** The duplicates that the inexact ranges were expected to cause. */
  readonly duplicates: number;
  readonly withheld: readonly string[];
}

/** Throws CommandFailed if another repair may be sending the same records. */
export async function repair(context: FleetContext, options: RepairOptions): Promise<Repair> {
  const { selection, bytesPerSecond, allowsDuplicates, check, io } = options;
  const { clock, report } = context;
  const ended = await endedRepairs(context);
  const first = await check();
  const deadlineMs = clock.wallMs() + REPAIR_MS;
  const rounds: ReplayStatus[] = [];
  let [verification, duplicates, mayContinue] = [first, 0, true];
  for (;;) {
    const { hosts, targets } = verification;
    const plan = planRepair(hosts, { targets, allowsDuplicates, isFirstRound: rounds.length === 0 });
    const { files, withheld } = plan;
    if (files.size === 0 || !mayContinue) {
      reportOutcome(context, { withheld, added: duplicatesIn(verification) - duplicatesIn(first) });
      return { verification, rounds, duplicates, withheld };
    }
    if (rounds.length === 0) options.onMissing(first);
    await rejectOtherRepair(
      context,
      (one) =>
        !ended.has(one.id) && one.sink === selection.sink && one.agents.some((agent) => files.has(agent)),
    );
    const record = await startReplay(context, {
      ...selection,
      targets: targets.filter(({ agent }) => files.has(agent)),
      files,
      bytesPerSecond,
      allowsDuplicates,
      deadlineMs,
    });
    const cost = plan.duplicates === 0 ? "exactly" : `with ${counted(plan.duplicates, "duplicate")}`;
    report(`Repair ${record.id} started: sending ${counted(plan.records, "missing record")}, ${cost}`);
    const status = await waitForReplay(context, record, io);
    io.out(statusText(status));
    ended.add(record.id);
    rounds.push(status);
    duplicates += plan.duplicates;
    const before = verification;
    verification = await check();
    const isStopped =
      status.state === "canceled" || clock.wallMs() >= deadlineMs || rounds.length >= ROUNDS_MAX;
    mayContinue = !isStopped && repairableIn(verification) < repairableIn(before);
  }
}

function reportOutcome(
  { report }: FleetContext,
  { withheld, added }: { readonly withheld: readonly string[]; readonly added: number },
): void {
  if (added > 0) report(`Kafka has ${counted(added, "duplicate")} more than before the repair`);
  if (withheld.length === 0) return;
  report("Not repaired without --allow-duplicates:");
  for (const message of withheld.slice(0, WITHHELD_SHOWN_MAX)) report(`  ${message}`);
  if (withheld.length > WITHHELD_SHOWN_MAX) report(`  and ${withheld.length - WITHHELD_SHOWN_MAX} more`);
}

/** The IDs of the repairs whose records a verification that starts now can see. */
async function endedRepairs(context: FleetContext): Promise<Set<string>> {
  const ids = new Set<string>();
  for (const record of await readRepairs(context))
    if (
      record.deadlineMs <= context.clock.wallMs() ||
      (await readStatus(context, record)).state !== "running"
    )
      ids.add(record.id);
  return ids;
}

async function rejectOtherRepair(
  context: FleetContext,
  overlaps: (other: ReplayRecord) => boolean,
): Promise<void> {
  const other = (await readRepairs(context)).find(overlaps);
  if (other === undefined) return;
  throw new CommandFailed(
    `repair ${other.id} ran during the verification, and may be sending the same records. Run logctl replay status ${other.id} --wait, and then try again`,
  );
}

async function readRepairs(context: FleetContext): Promise<readonly ReplayRecord[]> {
  return (await readReplays(context)).flatMap(({ record }) => (record.kind === "repair" ? record : []));
}

function repairableIn({ hosts }: Verification): number {
  const files = hosts.flatMap((host) => host.files);
  return recordsIn(files.flatMap(({ missing, rejectedRanges }) => [...missing, ...rejectedRanges]));
}

function duplicatesIn({ hosts }: Verification): number {
  return hosts.flatMap(({ files }) => files).reduce((sum, { duplicates }) => sum + duplicates, 0);
}
