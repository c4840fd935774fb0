import { counted } from "../../../base/text/format.ts";
import { type Difference, differenceText } from "../../../ctl/fleet/rollout/history/history-text.ts";

const LINES_MAX = 200;
const LINE_CHARACTERS_MAX = 1_000;

/** Formats a diff as `logctl rollout diff` does. */
export function differenceLines(prefix: string, differences: readonly Difference[]): readonly string[] {
  return someLines(differenceText(prefix, differences).split("\n").slice(0, -1));
}

export function someLines(lines: readonly string[]): readonly string[] {
  const shown = lines
    .slice(0, LINES_MAX)
    .map((line) => (line.length > LINE_CHARACTERS_MAX ? `${line.slice(0, LINE_CHARACTERS_MAX)}…` : line));
  return lines.length > LINES_MAX
    ? [...shown, `and ${counted(lines.length - LINES_MAX, "more line")}`]
    : shown;
}
