import { type AgentStatus, STATUS_AGE_MAX_MS, type StatusLoss } from "../../conf/agent-status.ts";
import { isDerivedPath } from "../../conf/written-entry.ts";
import { formatSeconds } from "../go-text.ts";
import { type Advice, adviceFor, type Severity, severityRank } from "./advice.ts";

/** One thing that is the matter with an agent. */
export interface Finding extends Advice {
  /** A sentence, or a flag. */
  readonly problem: string;
}

/** A loss is news for so long; after that `logagent audit` has it. */
const LOSS_IS_NEWS_MS = 24 * 3_600_000;
/** Stands for every warning on the config that runs: they come in many wordings. */
const SLIP = "config-slip";
/** Paths named of those that have the same trouble. */
const PATHS_SHOWN_MAX = 3;

/** How {@link adviceFor} judges what `problem` says; `shown` is what a person reads, where that has more to it. */
export function finding(problem: string, shown = problem): Finding {
  return { ...adviceFor(problem), problem: shown };
}

/** Whether anybody is there, from its keys alone. */
export function lifeFindings(agent: {
  readonly state: "alive" | "absent" | "duplicate";
  readonly ageMs: number | undefined;
  readonly hasGroupsKey: boolean;
}): Finding[] {
  if (agent.state === "absent" && agent.hasGroupsKey)
    return [finding("no living agent: there are groups for it, and no status")];
  if (agent.state === "absent") return [finding("no living agent: there is a config for it, and no status")];
  const { ageMs } = agent;
  if (ageMs === undefined || ageMs <= STATUS_AGE_MAX_MS) return [];
  const [age, limit] = [formatSeconds(ageMs), formatSeconds(STATUS_AGE_MAX_MS)];
  return [finding(`its figures are ${age} old, expected ${limit} at most`)];
}

/** All that a status tells, the worst first; what many tasks say is said once. */
export function statusFindings(status: AgentStatus): Finding[] {
  const { applied, failed, warnings = [] } = status.config;
  return worstFirst([
    ...(failed === undefined ? [] : [finding(refusal(failed))]),
    ...warnings.map((warning) => finding(SLIP, `revision ${applied}: ${warning}`)),
    ...status.flags
      .filter(
        (flag) =>
          !isToldByTasks(flag, status) &&
          !(flag === "config-from-disk" && status.flags.includes("store-older-than-config")),
      )
      .map((flag) => finding(flag, status.details?.[flag])),
    ...worstFirst((status.losses ?? []).map((loss) => lossFinding(loss, status))).slice(0, 1),
    ...taskFindings(status),
    ...missingFiles(status),
  ]);
}

export function worstFirst(findings: readonly Finding[]): Finding[] {
  return findings.toSorted((a, b) => severityRank(a.severity) - severityRank(b.severity));
}

/** What a person has to act on. */
export function isToActOn({ severity }: { readonly severity: Severity }): boolean {
  return severity !== "note";
}

export function refusal(failed: { readonly revision: number; readonly reason: string }): string {
  return `revision ${failed.revision} refused: ${failed.reason}`;
}

export function lossText({ path, from, to, reason, at }: StatusLoss): string {
  const unknown = isDerivedPath(path) ? `from ${path}` : `what ${path} had behind byte ${from}, if anything`;
  const what = to === "unknown" ? unknown : `${to - from} bytes of ${path}`;
  return `lost ${what}: ${reason}, noticed ${at} (logagent audit tells all)`;
}

/** Why a topic waits is mostly said by its tasks, in a sentence: the flag has nothing to add then. */
function isToldByTasks(flag: string, { worst }: AgentStatus): boolean {
  const topic = /^topic-waiting:(.*)$/.exec(flag)?.[1];
  if (topic === undefined) return false;
  return worst.some(
    (task) =>
      task.state === "waiting" &&
      task.problems.some((problem) => task.topic === topic || problem.includes(topic)),
  );
}

function lossFinding(loss: StatusLoss, { asOf }: AgentStatus): Finding {
  const found = finding(lossText(loss));
  const isOld = asOf !== undefined && Date.parse(asOf) - Date.parse(loss.at) > LOSS_IS_NEWS_MS;
  return isOld ? { ...found, severity: "note" } : found;
}

function taskFindings({ worst }: AgentStatus): Finding[] {
  const paths = new Map<string, string[]>();
  for (const { path, problems } of worst) {
    for (const problem of new Set(problems)) paths.set(problem, [...(paths.get(problem) ?? []), path]);
  }
  return [...paths].map(([problem, among]) => {
    const isNamed = among.length === 1 && problem.includes(`${among[0]}`);
    return finding(problem, isNamed ? problem : `${pathsText(among)}: ${problem}`);
  });
}

function missingFiles({ worst }: AgentStatus): Finding[] {
  const paths = worst
    .filter((task) => task.state === "waiting for file" && task.problems.length === 0)
    .map((task) => task.path);
  return paths.length === 0 ? [] : [finding(`${pathsText(paths)}: waiting for file`)];
}

function pathsText(paths: readonly string[]): string {
  if (paths.length <= PATHS_SHOWN_MAX) return paths.join(", ");
  const shown = paths.slice(0, PATHS_SHOWN_MAX - 1);
  return `${shown.join(", ")} and ${paths.length - shown.length} more`;
}
