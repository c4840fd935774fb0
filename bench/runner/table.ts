import { BASELINE, type Row } from "./benchmark.ts";

/** A ratio above 1 means that we are ahead, even where less is better. */
const COLUMNS: Readonly<Record<string, (row: Row) => string>> = {
  Workload: ({ work }) => work,
  Ratio: (row) => (Number.isFinite(ratioOf(row)) ? `**${ratioOf(row).toFixed(2)} ×**` : ""),
  Ours: ({ ours, unit }) => `${short(ours)} ${unit}`,
  Peer: ({ peer }) => namedValue(peer),
  Goal: goalOf,
  Floor: ({ floor }) => namedValue(floor),
};

/** Formats a Markdown table. With all columns, it is the table for the terminal. */
export function tableOf(rows: readonly Row[], columns = Object.entries(COLUMNS)): string {
  const head = columns.map(([name]) => name);
  const cells = rows.map((row) => columns.map(([, cell]) => cell(row)));
  return [head, head.map(() => "---"), ...cells].map((line) => `| ${line.join(" | ")} |\n`).join("");
}

/** Formats the table for RESULTS.md, which has no goals, no other version of the agent and no empty columns. */
export function publishedTable(rows: readonly Row[]): string {
  const published = rows.flatMap((row): Row[] => {
    const { peer, ...withoutPeer } = row;
    if (peer?.name !== BASELINE) return [row];
    const hasOtherPeer = rows.some((other) => other !== row && other.work === row.work);
    return hasOtherPeer ? [] : [withoutPeer];
  });
  return tableOf(
    published,
    Object.entries(COLUMNS).filter(
      ([name, cell]) => name !== "Goal" && published.some((row) => cell(row) !== ""),
    ),
  );
}

function namedValue(other: Row["peer"]): string {
  return other === undefined ? "" : `${other.name}: ${short(other.value)}`;
}

function ratioOf({ ours, peer, better }: Row): number {
  const ratio = ours / (peer?.value ?? Number.NaN);
  return better === "more" ? ratio : 1 / ratio;
}

function goalOf(row: Row): string {
  const { goal, better, ours } = row;
  if (goal === undefined) return "";
  const verdict = (isMet: boolean) => (isMet ? "met" : "**missed**");
  if ("ratio" in goal) return `≥ ${goal.ratio} ×: ${verdict(ratioOf(row) >= goal.ratio)}`;
  return better === "more"
    ? `≥ ${short(goal.value)}: ${verdict(ours >= goal.value)}`
    : `≤ ${short(goal.value)}: ${verdict(ours <= goal.value)}`;
}

function short(value: number): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: 3 });
}
