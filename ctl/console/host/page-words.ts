/** Findings are worded for a terminal. The page has an editor in place of `logctl put`, and shows the advice below each problem. */
import type { Finding } from "../../agents/findings.ts";
import { formatBytes } from "../../go-text.ts";

const ADVICE: readonly (readonly [terminal: string, page: string])[] = [
  [
    "correct the config and put it again: logctl put checks it first",
    "correct the list: the editor checks it first",
  ],
  ["correct the entry and put the config again", "correct the entry"],
  [
    "see logctl explain for it; logctl rollout undo takes a change back",
    "look at its last change in the history, under Change, and undo it there",
  ],
];

export function inPageWords(finding: Finding): Finding {
  const problem = finding.problem
    .replace(
      /^no living agent: there (?:is a config|are groups) for it, and no status$/,
      "no living agent: it has stopped, has never run, or cannot reach the store",
    )
    .replace(/^(revision \d+ refused: )Cannot use collect config: /, "$1")
    .replace(/^lost (\d+) bytes of /, (_, bytes) => `lost ${formatBytes(Number(bytes))} of `)
    .replace(/, noticed ([\d-]+)T(\d\d:\d\d)[\d:.]*Z \(logagent audit tells all\)$/, ", noticed $1 $2 UTC");
  const next = ADVICE.reduce((text, [terminal, page]) => text.replace(terminal, page), finding.next);
  return { ...finding, problem, next };
}
