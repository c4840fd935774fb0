/** Turns the problems in an agent's status into findings: a severity, a message and advice, all chosen by the problem's code. */

import { isDerivedPath } from "../../../conf/collect/entry.ts";
import {
  type AgentStatus,
  LOSS_RECENT_MS,
  STATUS_AGE_MAX_MS,
  type StatusLoss,
} from "../../../conf/diagnostics/agent-status.ts";
import { describeLossReason } from "../../../conf/diagnostics/loss-reasons.ts";
import {
  definitionOf,
  isProblemCode,
  type Problem,
  type ProblemDefinition,
  problem,
  type Severity,
  severityRank,
} from "../../../conf/diagnostics/problems.ts";
import {
  type ProblemDetail,
  type ReportedProblems,
  reportedParams,
} from "../../../conf/diagnostics/reported-problems.ts";
import { formatBytes, formatSeconds } from "../../format/go-text.ts";
import { legacyDetail } from "./legacy-problems.ts";

export interface Finding {
  /** A code from conf/diagnostics/problems.ts, or an unknown one from a newer agent. */
  readonly code: string;
  readonly params: ProblemDetail["params"];
  readonly severity: Severity;
  /** The message. For a flag without one, the flag itself: people get the result of `readableFindings`. */
  readonly problem: string;
  /** The advice. */
  readonly next: string;
  readonly isInputDown: boolean;
  /** Paths of the affected entries. */
  readonly paths?: readonly string[];
  /** The message in the console, where it differs. */
  readonly consoleText?: string;
}

/** Limit on the paths listed for one shared problem. */
const PATHS_SHOWN_MAX = 3;
/** Loss reasons are stored names. These are expected with logrotate's copytruncate. */
const TRUNCATION_REASONS = [
  "truncated below what was read",
  "shortened before it was read",
  "rewritten in place",
];

export function finding({ code, params, message }: Problem): Finding {
  return reportedFinding({ code, params: reportedParams(params) }, message);
}

/** A flag is a code, for some codes followed by a colon and a topic or a count. */
export function flagFinding(flag: string, { details }: Pick<AgentStatus, "details">): Finding {
  const [code = "", value] = flag.split(":");
  const params =
    value === undefined ? {} : code.startsWith("topic-") ? { topic: value } : { count: Number(value) };
  const message = details !== undefined && Object.hasOwn(details, flag) ? details[flag] : undefined;
  return reportedFinding({ code, params }, message ?? flag);
}

/** The problems of one task. Only the messages of an agent that sends no codes are classified by their text. */
export function taskFindings({ problems, problemDetails }: ReportedProblems): Finding[] {
  return problems.map((message, index) =>
    reportedFinding(problemDetails?.[index] ?? legacyDetail(message), message),
  );
}

/** The finding's row in conf/diagnostics/problems.ts. */
export function definitionFor({ code }: Pick<Finding, "code">): ProblemDefinition {
  return definitionOf(isProblemCode(code) ? code : "unclassified");
}

/** Findings for an agent that is offline or whose status is stale. */
export function livenessFindings(agent: {
  readonly state: "alive" | "absent" | "duplicate";
  readonly ageMs: number | undefined;
  readonly hasGroupsKey: boolean;
}): Finding[] {
  if (agent.state === "absent") {
    const consoleText = "agent is offline: it has stopped, has never run, or cannot reach the store";
    return [{ ...finding(problem("agent-offline", { hasGroups: agent.hasGroupsKey })), consoleText }];
  }
  const { ageMs } = agent;
  if (ageMs === undefined || ageMs <= STATUS_AGE_MAX_MS) return [];
  const [age, limit] = [formatSeconds(ageMs), formatSeconds(STATUS_AGE_MAX_MS)];
  return [finding(problem("status-stale", { age, limit }))];
}

/** Only a warning, because no setting says that this host should exist. */
export function awaitedFinding(id: string): Finding {
  return {
    ...finding(problem("agent-offline", { hasGroups: false })),
    severity: "warning",
    problem: "agent is offline, and logctl watermark waits for it",
    next: `start the agent; if the host is gone permanently, run logctl watermark --dismiss --host ${id}`,
  };
}

/** Everything in a status, worst first. A problem that several tasks share appears once. */
export function statusFindings(status: AgentStatus): Finding[] {
  const { applied, failed, warnings = [] } = status.config;
  return worstFirst([
    ...(failed === undefined ? [] : [refusalFinding(failed)]),
    ...warnings.map((reason) => finding(problem("config-warning", { revision: applied, reason }))),
    ...status.flags.map((flag) => flagFinding(flag, status)).filter((flag) => !isRedundant(flag, status)),
    ...lossFindings(status),
    ...sharedTaskFindings(status),
    ...volumeFindings(status),
    ...missingFiles(
      status.worst
        .filter((task) => task.state === "waiting for file" && task.problems.length === 0)
        .map((task) => task.path),
    ),
  ]);
}

/** One finding for all these entries, or none if there are no entries. */
export function missingFiles(paths: readonly string[]): Finding[] {
  return paths.length === 0 ? [] : [aboutEntries(finding(problem("no-matching-file", {})), paths)];
}

export function worstFirst(findings: readonly Finding[]): Finding[] {
  return findings.toSorted((a, b) => severityRank(a.severity) - severityRank(b.severity));
}

export function isActionable({ severity }: { readonly severity: Severity }): boolean {
  return severity !== "note";
}

export function refusal({
  revision,
  reason,
}: {
  readonly revision: number;
  readonly reason: string;
}): string {
  return problem("config-refused", { revision, reason }).message;
}

/** A loss of unknown size counts as zero. */
export function lostBytes(losses: readonly StatusLoss[]): number {
  return losses.reduce((sum, { from, to }) => sum + (to === "unknown" ? 0 : to - from), 0);
}

export function lossProblem({
  path,
  from,
  to,
  reason,
  at,
}: StatusLoss): Problem<"data-lost" | "file-truncated"> {
  const bytes = to === "unknown" ? undefined : to - from;
  const code = bytes === undefined && TRUNCATION_REASONS.includes(reason) ? "file-truncated" : "data-lost";
  return problem(code, { path, from, bytes, isFile: !isDerivedPath(path), reason, at });
}

/** Trusts the agent's classification only for unknown codes, and never lets it claim `critical`. */
function reportedFinding(
  {
    code,
    params,
    severity: reported,
    isInputDown,
  }: Pick<ProblemDetail, "code" | "params"> & Partial<ProblemDetail>,
  message: string,
): Finding {
  const definition = definitionFor({ code });
  const isUnknown = definition === definitionOf("unclassified");
  const severity =
    isUnknown && (reported === "error" || reported === "note") ? reported : definition.severity;
  return {
    code,
    params,
    severity,
    problem: message,
    next: definition.advice,
    isInputDown: (isUnknown ? isInputDown : definition.isInputDown) === true,
  };
}

function refusalFinding({
  revision,
  reason,
}: {
  readonly revision: number;
  readonly reason: string;
}): Finding {
  // A row of the console has little room.
  const consoleText = refusal({ revision, reason: reason.replace("Cannot use collect config: ", "") });
  return { ...finding(problem("config-refused", { revision, reason })), consoleText };
}

/** Another finding says the same in more detail. */
function isRedundant({ code, params }: Finding, { flags, worst }: AgentStatus): boolean {
  if (code === "config-from-disk") return flags.includes("store-older-than-config");
  if (code !== "topic-waiting") return false;
  return worst.some(
    (task) =>
      task.state === "waiting" &&
      taskFindings(task).some((found) =>
        [task.topic, found.params.topic].some((topic) => topic === params.topic),
      ),
  );
}

/** A loss of unknown size in a file may be none. Messages of the journal and syslog never have a size. */
export function isPossibleLoss({ path, to }: StatusLoss): boolean {
  return to === "unknown" && !isDerivedPath(path);
}

/** The worst loss. If that is a certain one, also a possible loss of another file. */
function lossFindings(status: AgentStatus): Finding[] {
  const { losses = [] } = status;
  const worst = worstFirst(certainFirst(losses).map((loss) => lossFinding(loss, status))).slice(0, 1);
  const certainPaths = losses.flatMap((loss) => (isPossibleLoss(loss) ? [] : loss.path));
  if (!certainPaths.some((path) => path === worst[0]?.params.path)) return worst;
  const possible = losses
    .filter(({ path }) => !certainPaths.includes(path))
    .map((loss) => lossFinding(loss, { ...status, recentBytesLost: 0 }));
  return [...worst, ...possible.filter(isActionable).slice(0, 1)];
}

/** A deleted file has two records: the bytes that were seen, and whatever followed them. */
function certainFirst(losses: readonly StatusLoss[]): StatusLoss[] {
  return losses.toSorted(
    (a, b) =>
      Number(a.to === "unknown") - Number(b.to === "unknown") ||
      Number(isPossibleLoss(a)) - Number(isPossibleLoss(b)),
  );
}

/** The finding stands for all losses, so it starts with their total if that is more than this one. */
function lossFinding(loss: StatusLoss, status: AgentStatus): Finding {
  const lost = lossProblem(loss);
  const { bytes, path, reason, at } = lost.params;
  const unknown = `${lost.params.isFile ? "possibly lost data" : "lost messages"} from ${path}`;
  const what = bytes === undefined ? unknown : `lost ${formatBytes(bytes)} of ${path}`;
  const consoleText = `${what}: ${describeLossReason(reason)}, detected ${at.slice(0, 16).replace("T", " ")} UTC`;
  if (!isRecent(loss, status)) return { ...finding(lost), consoleText, severity: "note" };
  const { totalBytes, total } = lossTotal(status);
  const isKnownRecent = lost.code === "data-lost" || status.recentBytesLost !== undefined;
  if (totalBytes <= (bytes ?? 0) || !isKnownRecent) return { ...finding(lost), consoleText };
  // Later truncations may have pushed the records with a size out of the status.
  const found = finding(problem("data-lost", lost.params));
  return {
    ...found,
    params: { ...found.params, totalBytes },
    problem: `${total}; most recently ${lost.message}`,
    consoleText: `${total}; most recently ${consoleText}`,
  };
}

function isRecent({ at }: StatusLoss, { asOf }: AgentStatus): boolean {
  return asOf === undefined || Date.parse(asOf) - Date.parse(at) <= LOSS_RECENT_MS;
}

/** An agent before 0.4.0 has only a counter that starts with its tasks, and its newest records. */
function lossTotal(status: AgentStatus): { readonly totalBytes: number; readonly total: string } {
  const { recentBytesLost, totals, losses = [], startedAt } = status;
  if (recentBytesLost !== undefined)
    return {
      totalBytes: recentBytesLost,
      total: `lost ${formatBytes(recentBytesLost)} in the last 24 hours`,
    };
  const recent = losses.filter((loss) => isRecent(loss, status));
  const earlier = recent.filter(({ at }) => Date.parse(at) < Date.parse(startedAt));
  // If a listed record is old, the list has all recent ones.
  const totalBytes = Math.max(
    lostBytes(recent),
    recent.length < losses.length ? 0 : totals.bytesLost + lostBytes(earlier),
  );
  return { totalBytes, total: `lost at least ${formatBytes(totalBytes)}` };
}

function volumeFindings({ worst, totals }: AgentStatus): Finding[] {
  const { linesSampled: sampled = 0, linesSkipped: skipped = 0 } = totals;
  const held = worst.flatMap(({ path, heldBy }) => {
    if (heldBy === undefined) return [];
    const params = {
      path: heldBy.path,
      limit: heldBy.limit,
      backlog: formatBytes(heldBy.bytes),
      ...heldBy.topSender,
    };
    return { ...finding(problem("held-by-limit", params)), paths: [path] };
  });
  return sampled + skipped === 0 ? held : [...held, finding(problem("lines-withheld", { sampled, skipped }))];
}

function sharedTaskFindings({ worst }: AgentStatus): Finding[] {
  const byMessage = new Map<string, { readonly found: Finding; readonly paths: Set<string> }>();
  for (const task of worst) {
    for (const found of taskFindings(task))
      byMessage.set(found.problem, {
        found,
        paths: (byMessage.get(found.problem)?.paths ?? new Set<string>()).add(task.path),
      });
  }
  return [...byMessage.values()].map(({ found, paths }) => aboutEntries(found, [...paths]));
}

/** Puts the paths before the message, unless that would repeat the only one. */
function aboutEntries(found: Finding, paths: readonly string[]): Finding {
  const isNamed = paths.length === 1 && found.problem.includes(`${paths[0]}`);
  return { ...found, paths, problem: isNamed ? found.problem : `${pathsText(paths)}: ${found.problem}` };
}

function pathsText(paths: readonly string[]): string {
  if (paths.length <= PATHS_SHOWN_MAX) return paths.join(", ");
  const shown = paths.slice(0, PATHS_SHOWN_MAX - 1);
  return `${shown.join(", ")} and ${paths.length - shown.length} more`;
}
