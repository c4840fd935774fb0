import { closeSync } from "node:fs";
import { dirname, relative } from "node:path";
import { isCompressedName } from "../../../base/patterns/rotated-names.ts";
import { printable } from "../../../base/text/printable.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { isCompressed } from "../../inputs/file/compressed/unpack.ts";
import type { TailDeps } from "../../inputs/file/context/tail-deps.ts";
import { openLogFile, peek } from "../../inputs/file/disk/open-file.ts";
import type { Relative } from "../../inputs/file/finding/findings.ts";
import { mayGoOn } from "../../inputs/file/identity/record-of-file.ts";
import type { Inspection } from "../../inputs/file/inspect.ts";
import { compareAges } from "../../inputs/file/lanes/age.ts";
import type { Action, Decision, Step } from "../../inputs/file/lanes/plan.ts";
import type { Place } from "../../inputs/file/lanes/scan-result.ts";
import { howToShip, type UnclearFile } from "../../inputs/file/scanning/unclear-files.ts";
import { topicOfFile } from "../../pipeline/rules/path-variables.ts";
import type { Checkpoint } from "../../state/checkpoints/checkpoint.ts";

/** One file of a log, as `logagent explain` shows it. */
export interface ExplainedFile {
  readonly lane: string;
  /** Undefined if the file is gone. */
  readonly path: string | undefined;
  readonly kind: Place["kind"] | "missed" | "unclear" | "other";
  /** "ACKED of SIZE", in bytes. */
  readonly shipped: string;
  readonly action: Action;
  readonly why: string;
}

const STATE_LABELS: Readonly<Record<ExplainedFile["kind"], string>> = {
  live: "active",
  moved: "rotated",
  compressed: "compressed",
  copying: "copying",
  gone: "missing",
  taken: "claimed",
  unknown: "unknown",
  missed: "missed",
  unclear: "ambiguous",
  other: "other",
};

const ACTION_LABELS: Readonly<Record<Action, string>> = {
  open: "read",
  rest: "none",
  leave: "skip",
  "write off": "record loss",
};

/** The generations of each lane, oldest first, followed by the files that only resemble generations. */
export function rowsOf(
  { steps, relatives, unclear, missed }: Inspection,
  deps: TailDeps,
): readonly ExplainedFile[] {
  const named = new Set([
    ...relatives.map(({ path }) => path),
    ...steps.flatMap(({ scanResult: { place } }) => (place.kind === "compressed" ? place.path : [])),
  ]);
  // A compressed file that the pattern matches is shown with the log that it belongs to.
  const isShownElsewhere = ({ scanResult: { isMatched, lane } }: Step) =>
    isMatched && isCompressedName(lane) && named.has(lane);
  const generations = steps
    .filter(
      (step) =>
        !isShownElsewhere(step) &&
        (step.scanResult.place.kind !== "gone" ||
          step.action !== "rest" ||
          step.scanResult.record?.account.seen !== 0),
    )
    .sort(shippedByAge)
    .map((step) => rowOfStep(step, relatives, deps));
  const others = new Map<string | undefined, ExplainedFile>();
  const add = ({ path, lane }: UnclearFile, kind: ExplainedFile["kind"], why: string) =>
    others.set(path, { lane, path, kind, shipped: "-", action: "leave", why });
  for (const file of relatives)
    add(file, file.origin.kind === "copy" ? "compressed" : "other", whyLeft(file));
  for (const file of missed)
    add(file, "missed", `rotated file that was never shipped; ${howToShip(file.path)}`);
  for (const file of unclear) add(file, "unclear", `may be another program's log; ${howToShip(file.path)}`);
  for (const { path } of generations) others.delete(path);
  return [...generations, ...others.values()];
}

export function laneLines(entry: FileEntry, lane: string, rows: readonly ExplainedFile[]): readonly string[] {
  const nameOf = (path: string | undefined) => (path === undefined ? "-" : relative(dirname(lane), path));
  const cells = rows
    .filter((row) => row.lane === lane)
    .map(({ path, kind, shipped, action, why }) => [
      printable(nameOf(path)),
      STATE_LABELS[kind],
      shipped,
      ACTION_LABELS[action],
      why,
    ]);
  const heading = ["FILE", "STATE", "BYTES SHIPPED", "ACTION", "REASON"];
  const table = [heading, ...cells];
  const widths = heading.map((_, column) =>
    table.reduce((width, row) => Math.max(width, row[column]?.length ?? 0), 0),
  );
  const lines = table.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join("  ")
      .trimEnd(),
  );
  return [
    `${lane} is shipped to topic ${topicOfFile(entry, lane)} by entry ${entry.path}. Its files, oldest first:`,
    ...lines,
  ];
}

/** Sorts fully shipped files first, by age, because a lane doesn't keep them in order. */
function shippedByAge(a: Step, b: Step): number {
  const isShipped = ({ action, generation }: Step) => action === "rest" && !generation.isLive;
  if (isShipped(a) && isShipped(b)) return compareAges(a.generation.age, b.generation.age);
  return Number(isShipped(b)) - Number(isShipped(a));
}

function rowOfStep(
  { scanResult: { lane, place, record }, action, why }: Step,
  relatives: readonly Relative[],
  deps: TailDeps,
): ExplainedFile {
  const path = "path" in place ? place.path : undefined;
  const isPlain = place.kind === "live" || place.kind === "moved";
  const size = isPlain
    ? place.stats.size
    : record?.isPacked === true && record.furthest === undefined
      ? "?"
      : record?.seen;
  const row = { lane, path, kind: place.kind, shipped: `${record?.offset ?? 0} of ${size ?? "?"}`, action };
  const opened = isPlain && action === "open" ? onOpening(place.path, record, deps) : undefined;
  if (opened !== undefined) return { ...row, ...opened };
  const evidence =
    record === undefined && place.kind === "moved"
      ? relatives.find((one) => one.path === path)?.verdict
      : undefined;
  const hasLoss = record !== undefined && record.account.lost + record.account.lossesUnknown > 0;
  return {
    ...row,
    why: [why, evidence?.why ?? [], hasLoss ? "has a loss record (see logagent audit)" : []]
      .flat()
      .join("; "),
  };
}

/** Runs the checks that the agent makes on opening a file. Returns undefined if they don't change the plan. */
function onOpening(
  path: string,
  record: Checkpoint | undefined,
  { allow, scans }: TailDeps,
): Decision | undefined {
  const limits = { allow, mounts: scans.mounts };
  const opened = openLogFile(path, limits);
  if (opened.kind === "refused") return { action: "leave", why: opened.problem.message };
  if (opened.kind === "open") closeSync(opened.fd);
  return peek(path, limits, ({ fd, stats }): Decision | undefined => {
    if (isCompressed(fd))
      return { action: "leave", why: "compressed, and not a rotated file that the agent missed" };
    if (record === undefined || mayGoOn(record, fd, Number(stats.size))) return undefined;
    return {
      action: "open",
      why: "truncated or rewritten; the old content is read from its copy, if one exists",
    };
  });
}

function whyLeft({ origin, verdict }: Relative): string {
  if (origin.kind === "copy" || origin.kind === "being made") return "copy of another file of this log";
  if (origin.kind === "unreadable") return origin.problem.message;
  if (origin.kind === "changing")
    return "this file or the active file has just changed; the agent's next scan evaluates it";
  return verdict?.why ?? "its creation time shows that it is not a rotated file that the agent missed";
}
