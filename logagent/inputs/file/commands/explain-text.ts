import { dirname, relative } from "node:path";
import { isCompressedName } from "../../../../base/patterns/rotated-names.ts";
import { alignedRows } from "../../../../base/text/format.ts";
import { printable } from "../../../../base/text/printable.ts";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { isCompressed } from "../../../files/decompress.ts";
import { contentOf } from "../../../files/hash.ts";
import { openProblem, peek } from "../../../files/open.ts";
import { topicOfFile } from "../../../pipeline/rules/path-variables.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { Candidate } from "../rotation/findings.ts";
import { type AmbiguousFile, howToShip } from "../scan/ambiguous-files.ts";
import type { Action, Decision, Step } from "../scan/plan.ts";
import { compareAges, type Place } from "../stream/age.ts";
import { continues, knownAtOpen } from "../stream/compare.ts";
import type { Stream } from "../stream/stream.ts";
import type { TailDeps } from "../task/context.ts";
import { predecessorsInSeries } from "../task/series.ts";
import type { Inspection } from "./inspect.ts";

/** One file of a log, as `logagent explain` shows it. */
export interface ExplainedFile {
  readonly logPath: string;
  /** Undefined if the file is gone. */
  readonly path: string | undefined;
  readonly kind: Place["kind"] | "missed" | "ambiguous" | "other";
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
  ambiguous: "ambiguous",
  other: "other",
};

const ACTION_LABELS: Readonly<Record<Action, string>> = {
  open: "read",
  rest: "none",
  leave: "skip",
  "write off": "record loss",
};

/** The streams of each path, oldest first, followed by the files that only look like rotated files. */
export function rowsOf(
  { steps, candidates, unclear, missed }: Inspection,
  deps: TailDeps,
): readonly ExplainedFile[] {
  const named = new Set([
    ...candidates.map(({ path }) => path),
    ...steps.flatMap(({ scanResult: { place } }) => (place.kind === "compressed" ? place.path : [])),
  ]);
  // A compressed file that the pattern matches is shown with the log that it belongs to.
  const isShownElsewhere = ({ scanResult: { isMatched, logPath } }: Step) =>
    isMatched && isCompressedName(logPath) && named.has(logPath);
  const waits = waitsOf(steps);
  const streamRows = steps
    .filter(
      (step) =>
        !isShownElsewhere(step) &&
        (step.scanResult.place.kind !== "gone" ||
          step.action !== "rest" ||
          step.scanResult.checkpoint?.account.seen !== 0),
    )
    .sort(shippedByAge)
    .map((step) => withWait(rowOfStep(step, candidates, deps), waits.get(step.stream)));
  const others = new Map<string | undefined, ExplainedFile>();
  const add = ({ path, logPath }: AmbiguousFile, kind: ExplainedFile["kind"], why: string) =>
    others.set(path, { logPath, path, kind, shipped: "-", action: "leave", why });
  for (const file of candidates)
    add(file, file.origin.kind === "copy" ? "compressed" : "other", whySkipped(file));
  for (const file of missed)
    add(file, "missed", `rotated file that was never shipped; ${howToShip(file.path)}`);
  for (const file of unclear) add(file, "ambiguous", `may be another program's log; ${howToShip(file.path)}`);
  for (const { path } of streamRows) others.delete(path);
  return [...streamRows, ...others.values()];
}

export function pathLines(
  entry: FileEntry,
  logPath: string,
  rows: readonly ExplainedFile[],
): readonly string[] {
  const nameOf = (path: string | undefined) => (path === undefined ? "-" : relative(dirname(logPath), path));
  const own = rows.filter((row) => row.logPath === logPath);
  const isSkipped = own.length > 0 && own.every(({ action }) => action === "leave");
  const verdict = isSkipped
    ? `matches entry ${entry.path}, but is skipped`
    : `is shipped to topic ${topicOfFile(entry, logPath)} by entry ${entry.path}`;
  const cells = own.map(({ path, kind, shipped, action, why }) => [
    printable(nameOf(path)),
    STATE_LABELS[kind],
    shipped,
    ACTION_LABELS[action],
    why,
  ]);
  const lines = alignedRows([["FILE", "STATE", "BYTES SHIPPED", "ACTION", "REASON"], ...cells]);
  return [`${logPath} ${verdict}. Its files, oldest first:`, ...lines];
}

/** For each stream with unshipped bytes, the older file that it would wait for. */
function waitsOf(steps: readonly Step[]): ReadonlyMap<Stream, string> {
  const unread = steps.flatMap(({ stream, action, scanResult: { place, checkpoint } }) =>
    action === "open" && "stats" in place && Number(place.stats.size) !== (checkpoint?.offset ?? 0)
      ? [{ stream, path: place.path, age: stream.age }]
      : [],
  );
  const inSeries = predecessorsInSeries(unread.filter(({ stream }) => stream.isActive));
  return new Map(
    unread.flatMap(({ stream, path }, at) => {
      const before = unread[at - 1];
      const older = before?.stream.path === stream.path ? before.path : inSeries.get(path);
      return older === undefined ? [] : [[stream, older] as const];
    }),
  );
}

function withWait(row: ExplainedFile, older: string | undefined): ExplainedFile {
  return older === undefined
    ? row
    : { ...row, why: `${row.why}; waits for ${printable(relative(dirname(row.logPath), older))}` };
}

/** Sorts fully shipped files first, by age, because a path does not keep them in order. */
function shippedByAge(a: Step, b: Step): number {
  const isShipped = ({ action, stream }: Step) => action === "rest" && !stream.isActive;
  if (isShipped(a) && isShipped(b)) return compareAges(a.stream.age, b.stream.age);
  return Number(isShipped(b)) - Number(isShipped(a));
}

function rowOfStep(
  { scanResult: { logPath, place, checkpoint }, action, why }: Step,
  candidates: readonly Candidate[],
  deps: TailDeps,
): ExplainedFile {
  const path = "path" in place ? place.path : undefined;
  const isPlain = place.kind === "live" || place.kind === "moved";
  const size = isPlain
    ? place.stats.size
    : checkpoint?.isCompressed === true && checkpoint.furthest === undefined
      ? "?"
      : checkpoint && checkpoint.seen + checkpoint.account.lost;
  const row = {
    logPath,
    path,
    kind: place.kind,
    shipped: `${checkpoint?.offset ?? 0} of ${size ?? "?"}`,
    action,
  };
  const opened = isPlain && action === "open" ? onOpening(place.path, checkpoint, deps) : undefined;
  if (opened !== undefined) return { ...row, ...opened };
  const evidence =
    checkpoint === undefined && place.kind === "moved"
      ? candidates.find((one) => one.path === path)?.classification
      : undefined;
  const hasLoss = checkpoint !== undefined && checkpoint.account.lost + checkpoint.account.lossesUnknown > 0;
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
  checkpoint: Checkpoint | undefined,
  { allow, scans }: TailDeps,
): Decision | undefined {
  const limits = { allow, mounts: scans.mounts };
  const refusal = openProblem(path, limits);
  if (refusal !== undefined) return { action: "leave", why: refusal.message };
  return peek(path, limits, ({ fd, stats }): Decision | undefined => {
    if (isCompressed(fd))
      return {
        action: "leave",
        why: 'compressed, and not a rotated file that the agent missed; "archives": true ships .gz, .zst and .br files',
      };
    if (checkpoint === undefined || continues(knownAtOpen(checkpoint), contentOf(fd, Number(stats.size))))
      return undefined;
    return {
      action: "open",
      why: "truncated or rewritten; the old content is read from its copy, if one exists",
    };
  });
}

function whySkipped({ origin, classification }: Candidate): string {
  if (origin.kind === "copy" || origin.kind === "duplicate") return "copy of another file of this log";
  if (origin.kind === "unreadable") return origin.problem.message;
  if (origin.kind === "changing")
    return "this file or the active file has just changed; the agent's next scan evaluates it";
  return classification?.why ?? "its creation time shows that it is not a rotated file that the agent missed";
}
