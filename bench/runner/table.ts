import type { Row } from "./benchmark.ts";

/** Formats a Markdown table. A ratio above 1 means that we are ahead, even where less is better. */
export function tableOf(rows: readonly Row[]): string {
  const cells = rows.map((row) => {
    const { work, unit, ours, peer, floor } = row;
    const named = (other: Row["peer"]) => (other === undefined ? "" : `${other.name}: ${short(other.value)}`);
    return [
      work,
      Number.isFinite(ratioOf(row)) ? `**${ratioOf(row).toFixed(2)} ×**` : "",
      `${short(ours)} ${unit}`,
      named(peer),
      goalOf(row),
      named(floor),
    ];
  });
  const head = ["Workload", "Ratio", "Ours", "Peer", "Goal", "Floor"];
  return [head, head.map(() => "---"), ...cells].map((line) => `| ${line.join(" | ")} |\n`).join("");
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
