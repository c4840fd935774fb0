import { type Counts, verdictOf } from "./count.ts";
import { FAULTS } from "./faults.ts";

export interface Outcome extends Counts {
  readonly fault: string;
  readonly shipper: string;
  /** How often the shipper exited unexpectedly and was restarted. */
  readonly crashes: number;
  readonly peakMiB: number;
}

const README_FAULTS = FAULTS.filter(({ name }) =>
  ["down", "copytruncate-gap", "kill", "outage"].includes(name),
).map(({ title }) => title);
const README_SHIPPERS = ["logagent, exactly once", "logagent", "Fluent Bit", "Filebeat", "Vector"];

/** The published tables by page. The reference has every verdict, and the README an excerpt. */
export function publishedTables(outcomes: readonly Outcome[]): ReadonlyMap<string, string> {
  const excerpt = outcomes.filter(
    ({ fault, shipper }) => README_FAULTS.includes(fault) && README_SHIPPERS.includes(shipper),
  );
  return new Map([
    ["docs/reference/loss-comparison.md", verdictTable(outcomes)],
    ["README.md", verdictTable(excerpt)],
  ]);
}

/** Formats the verdicts: one row per fault and one column per shipper. */
export function verdictTable(outcomes: readonly Outcome[]): string {
  const shippers = [...new Set(outcomes.map(({ shipper }) => shipper))];
  const rows = [...Map.groupBy(outcomes, ({ fault }) => fault)];
  return markdown(
    ["Fault", ...shippers],
    rows.map(([fault, row]) => [
      fault,
      ...shippers.map(
        (shipper) => row.filter((one) => one.shipper === shipper).map(verdictOf)[0] ?? "not measured",
      ),
    ]),
  );
}

/** Formats the counts behind the verdicts, which vary between runs. */
export function countTable(outcomes: readonly Outcome[]): string {
  const columns = ["written", "missing", "twice", "outOfOrder", "torn", "crashes", "peakMiB"] as const;
  return markdown(
    ["fault", "shipper", "written", "missing", "twice", "out of order", "torn", "crashes", "peak MiB"],
    outcomes.map((one) => [one.fault, one.shipper, ...columns.map((name) => String(one[name]))]),
  );
}

/** Describes each verdict that differs from the recorded one. */
export function differences(outcomes: readonly Outcome[], recorded: readonly Outcome[]): string[] {
  return outcomes.flatMap((now) => {
    const then = recorded.find(({ fault, shipper }) => fault === now.fault && shipper === now.shipper);
    if (then === undefined || verdictOf(then) === verdictOf(now)) return [];
    return `${now.fault}: ${now.shipper} has "${verdictOf(now)}", and the record has "${verdictOf(then)}".`;
  });
}

/** Replaces or adds the cells that were measured, and keeps the others. The rows are those of `faults`, in that order. */
export function withCells(
  recorded: readonly Outcome[],
  measured: readonly Outcome[],
  faults: readonly string[],
): Outcome[] {
  const both = [...recorded, ...measured];
  const shippers = [...new Set(both.map(({ shipper }) => shipper))];
  return faults.flatMap((fault) =>
    shippers.flatMap(
      (shipper) => both.findLast((one) => one.fault === fault && one.shipper === shipper) ?? [],
    ),
  );
}

/** Replaces the fault table in `text`. */
export function withTable(text: string, table: string): string {
  const old = /^\| Fault \|.*\n(?:\|.*\n)+/m;
  if (!old.test(text)) throw new Error('The text has no table that begins with "| Fault |"');
  return text.replace(old, () => table);
}

function markdown(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) => `| ${cells.join(" | ")} |\n`;
  return `${line(head)}|${"---|".repeat(head.length)}\n${rows.map(line).join("")}`;
}
