import { readFileSync } from "node:fs";
import { parseScript, runScript } from "../../../support/raft/data-driven.ts";
import { ELECTION_TICKS } from "./add-nodes.ts";
import { runCommand } from "./commands.ts";
import { ElectionTimeouts } from "./election-timeouts.ts";
import { Environment } from "./environment.ts";

const REPLAYS_MAX = 10;
const LOG_LINE = /^ *(DEBUG|INFO|WARN|ERROR|FATAL) /;

/**
 * Replays a script from etcd-io/raft's testdata on our core, and throws an AssertionError at the first command whose
 * output differs. Only etcd's log lines are ignored, because our core does not log.
 */
export function replay(file: string): void {
  const timeouts = plannedTimeouts(file);
  timeouts.restart();
  const environment = new Environment(timeouts);
  runScript(file, (directive) => runCommand(environment, directive), { view: withoutLogLines });
}

/** Finds the draw that each set-randomized-election-timeout command replaces. See {@link ElectionTimeouts}. */
function plannedTimeouts(file: string): ElectionTimeouts {
  const timeouts = new ElectionTimeouts(ELECTION_TICKS);
  const directives = parseScript(file, readFileSync(file, "utf8"));
  const last = directives.findLastIndex(({ command }) => command === "set-randomized-election-timeout");
  for (let count = 0; count < REPLAYS_MAX; count += 1) {
    timeouts.restart();
    const environment = new Environment(timeouts);
    const isPlanned = directives.slice(0, last + 1).every((directive) => {
      runCommand(environment, directive);
      return timeouts.isUpToDate;
    });
    if (isPlanned) return timeouts;
  }
  throw new Error(`Cannot replay ${file}: its timeouts are not known after ${REPLAYS_MAX} replays`);
}

/** A command whose only output was log lines prints "ok" without them. */
function withoutLogLines(output: string): string {
  const lines = output.split("\n");
  const rest = lines.filter((line) => !LOG_LINE.test(line)).join("\n");
  return rest === "" && output !== "" ? "ok\n" : rest;
}
