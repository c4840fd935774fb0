import type { Arrival } from "./account.ts";
import type { Outcome } from "./trial.ts";

const COLUMNS = [
  "writer",
  "entry",
  "written",
  "missing",
  "twice",
  "out of order",
  "not a line",
  "false reports",
];
const WIDTHS = [24, 20, 8, 8, 8, 13, 11, 13];
const TEXT_SHOWN = 60;

export const HEADING = row(COLUMNS);

export function isPassing(outcome: Outcome): boolean {
  return errorCounts(outcome).every((count) => count === 0);
}

/** A table row, followed by the first example of each kind of failure. */
export function describe(outcome: Outcome): string {
  const { writer, entry, account, warnings, auditFailure } = outcome;
  const { missing, twice, late, strange } = account;
  const lines = [row([writer, entry, account.written, ...errorCounts(outcome)])];
  if (missing.length > 0) lines.push(`missing: ${rangesOf(missing)}`);
  if (twice.length > 0) lines.push(`first twice: ${describeArrival(twice[0])}`);
  if (late.length > 0) lines.push(`first out of order: ${describeArrival(late[0])}`);
  if (strange.length > 0) lines.push(`first that is not a line: ${describeArrival(strange[0])}`);
  if (warnings.length > 0) lines.push(`first report: ${warnings[0]}`);
  if (auditFailure !== undefined) lines.push(auditFailure);
  else if (missing.length > 0) lines.push("logagent audit ended with 0, although lines are missing");
  return lines.join("\n    ");
}

/** A warning or audit failure counts as a false report if no line is missing. */
function errorCounts({ account, warnings, auditFailure }: Outcome): readonly number[] {
  const { missing, twice, late, strange } = account;
  const reports = warnings.length + (auditFailure === undefined ? 0 : 1);
  const falseReports = missing.length === 0 ? reports : 0;
  return [missing.length, twice.length, late.length, strange.length, falseReports];
}

function row(cells: readonly (string | number)[]): string {
  const padded = cells.map((cell, index) => {
    const width = WIDTHS[index] ?? 0;
    return typeof cell === "number" || index > 1 ? String(cell).padStart(width) : cell.padEnd(width);
  });
  return padded.join(" ");
}

function describeArrival(arrival: Arrival | undefined): string {
  if (arrival === undefined) return "";
  const text = JSON.stringify(arrival.text.slice(0, TEXT_SHOWN));
  return `${text} from ${arrival.path}, byte ${arrival.offset}, run ${arrival.run + 1} of the agent`;
}

/** Formats ascending numbers as `1–50, 101–150`. */
function rangesOf(numbers: readonly number[]): string {
  const ranges: [number, number][] = [];
  for (const number of numbers) {
    const last = ranges.at(-1);
    if (last !== undefined && last[1] === number - 1) last[1] = number;
    else ranges.push([number, number]);
  }
  return ranges.map(([from, to]) => (from === to ? `${from}` : `${from}–${to}`)).join(", ");
}
