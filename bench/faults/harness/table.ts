import { type Counts, verdictOf } from "./count.ts";

export interface Outcome extends Counts {
  readonly fault: string;
  readonly shipper: string;
  /** How often the shipper ended by itself, and was started again. */
  readonly crashes: number;
  readonly peakMiB: number;
}

/** The table of the README: a row for each fault, and a column for each shipper. */
export function verdictTable(outcomes: readonly Outcome[]): string {
  const shippers = [...new Set(outcomes.map(({ shipper }) => shipper))];
  const rows = [...Map.groupBy(outcomes, ({ fault }) => fault)];
  return markdown(
    ["fault", ...shippers],
    rows.map(([fault, row]) => [fault, ...row.map(verdictOf)]),
  );
}

/** The figures behind the verdicts. They differ from run to run. */
export function countTable(outcomes: readonly Outcome[]): string {
  const figures = ["written", "missing", "twice", "outOfOrder", "torn", "crashes", "peakMiB"] as const;
  return markdown(
    ["fault", "shipper", "written", "missing", "twice", "out of order", "torn", "crashes", "peak MiB"],
    outcomes.map((one) => [one.fault, one.shipper, ...figures.map((name) => String(one[name]))]),
  );
}

/** A sentence for each verdict that is another than the recorded one. */
export function differences(outcomes: readonly Outcome[], recorded: readonly Outcome[]): string[] {
  return outcomes.flatMap((now) => {
    const then = recorded.find(({ fault, shipper }) => fault === now.fault && shipper === now.shipper);
    if (then === undefined || verdictOf(then) === verdictOf(now)) return [];
    return `${now.fault}: ${now.shipper} has "${verdictOf(now)}", and the record has "${verdictOf(then)}".`;
  });
}

/** The text with this table in the place of the one that it has. */
export function withTable(text: string, table: string): string {
  const old = /^\| fault \|.*\n(?:\|.*\n)+/m;
  if (!old.test(text)) throw new Error('The text has no table that begins with "| fault |"');
  return text.replace(old, () => table);
}

function markdown(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) => `| ${cells.join(" | ")} |\n`;
  return `${line(head)}|${"---|".repeat(head.length)}\n${rows.map(line).join("")}`;
}
