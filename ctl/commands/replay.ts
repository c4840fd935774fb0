import { type Command, InvalidArgumentError } from "commander";
import { addFlagRules, inheritFlags } from "../../base/flag-rules.ts";
import { counted, someOf } from "../../base/text/format.ts";
import { printable } from "../../base/text/printable.ts";
import { expectedOfTopic } from "../../conf/collect/topic.ts";
import { HISTORY_FEATURE, VOLUME_FEATURE } from "../../conf/diagnostics/agent-status.ts";
import type { Selection } from "../../conf/fleet/replay.ts";
import { isDenied } from "../../store/client/client-error.ts";
import { durationOption } from "../cli/flags.ts";
import { addDetails } from "../cli/help.ts";
import type { Session } from "../cli/session.ts";
import { CommandFailed, UsageError } from "../errors.ts";
import { agentQueries, noResponseReason } from "../fleet/queries/ask-agent.ts";
import {
  addTargetOptions,
  readTargets,
  selectionOf,
  type Target,
  type TargetFlags,
  UNAVAILABLE,
} from "../fleet/queries/targets.ts";
import { rangeText } from "../fleet/queries/time-range.ts";
import { rateOption } from "../fleet/replay/rate-option.ts";
import type { ReplayStatus } from "../fleet/replay/replay-status.ts";
import {
  cancelReplay,
  type ReplayRecord,
  readReplays,
  replaysPrefix,
  requiredPermission,
  startReplay,
} from "../fleet/replay/replay-store.ts";
import {
  type HostPlan,
  historyText,
  type Pace,
  paceLine,
  planText,
  statusText,
} from "../fleet/replay/replay-text.ts";
import { readStatus, waitForReplay } from "../fleet/replay/wait-for-replay.ts";
import { fleetVerb, type Run } from "../fleet/verb.ts";

const DEADLINE_MS = { default: 24 * 3_600_000, max: 30 * 24 * 3_600_000 } as const;
/** A dry run decompresses the archives that overlap the range. */
const DRY_RUN_TIMEOUT_MS = 10 * 60_000;
const TOPIC_CHECK = { hostsMax: 3, timeoutMs: 5_000 } as const;

interface Flags extends TargetFlags {
  readonly topic?: string | undefined;
  readonly rate?: number;
  readonly deadline?: number;
  readonly withheld: boolean;
  readonly dryRun: boolean;
  readonly wait: boolean;
  readonly id?: string | undefined;
}

const DETAILS = [
  "Line times follow the entry's `timeZone`, `timeField` and `timePattern`. A line without a time follows the line before it. Use `multiline` if stack traces contain dates. In a file above 1 MiB, a line that is over five minutes out of order can be missed.",
  "Only the files of running entries are read. An archive that would take over a quarter of the data directory's free space is reported, and not sent. Without `--withheld`, a part of the range that is no longer on disk doesn't make `--wait` fail. After a crash, an agent sends about a second of records twice, even for an exactly-once entry.",
  "A replay needs the operator role. Use `--host` for an offline host that joins its group only in its agent config.",
];

/** `replay [status|cancel|history]` */
export function addReplay(program: Command, session: Session): void {
  const replay = program
    .command("replay")
    .description("Send the lines of a time range again, from the files on the hosts");
  addDetails(replay, DETAILS);
  addTargetOptions(replay)
    .option(
      "--withheld",
      "send only the lines that sampling, a rate limit or, with replayFiltered, a filter has kept back",
      false,
    )
    .option("--topic <name>", "send to this topic instead of the entries' topics", topicOption)
    .option(
      "--rate <bytes>",
      "bytes per second for all hosts together, such as 20MB (default: no limit)",
      rateOption,
    )
    .option(
      "--deadline <duration>",
      "how long the hosts have, including those that are offline now (default: 24h0m0s)",
      durationOption,
    )
    .option("--dry-run", "show what each host would send, and what is no longer on its disk", false)
    .option(
      "--wait",
      "show the progress until the replay ends; exit with 1 unless every host has sent everything",
      false,
    )
    .action(() => fleetVerb(session, replay.opts<Flags>(), start));
  addFlagRules(replay, { flags: ["--wait"], without: "--dry-run" });
  const add = (usage: string, description: string, verb: (run: Run, flags: Flags) => Promise<void>) => {
    const command = inheritFlags(replay.command(usage).description(description), "--prefix");
    const explained = (run: Run, flags: Flags) =>
      verb(run, flags).catch((error) => {
        if (!isDenied(error)) throw error;
        const { prefix } = run.context;
        throw new CommandFailed(
          `permission denied: viewing replays requires read permission on ${replaysPrefix(prefix)} and ${prefix}/<agent-id>/questions/`,
        );
      });
    return command.action(() =>
      fleetVerb(session, { ...replay.opts<Flags>(), id: command.args[0] }, explained),
    );
  };
  const showing = add(
    "status [id]",
    "Show the progress of a replay, by default the newest; with --wait, until it ends",
    status,
  );
  inheritFlags(showing, "--wait");
  add("cancel <id>", "Stop a replay on all hosts", cancel);
  add("history", "List the replays and repairs of the last week", history);
}

async function start(run: Run, flags: Flags): Promise<void> {
  const { context, io } = run;
  const nowMs = context.clock.wallMs();
  const selection = { ...selectionOf(flags, nowMs), ...(flags.withheld && { isWithheld: true }) };
  const { topic, rate: bytesPerSecond, deadline = DEADLINE_MS.default } = flags;
  if (deadline <= 0 || deadline > DEADLINE_MS.max)
    throw new UsageError("--deadline must be between 1s and 720h");
  const { targets } = await readTargets(context, flags, flags.withheld ? VOLUME_FEATURE : HISTORY_FEATURE);
  if (flags.dryRun) return await dryRun(run, targets, { ...selection, topic, bytesPerSecond, deadline });
  const agents = (state: Target["state"]) => targets.flatMap((one) => (one.state === state ? one.agent : []));
  const warn = (text: string, some: readonly string[]) =>
    some.length > 0 && io.err(printable(`Warning: ${text}: ${someOf(some)}`).concat("\n"));
  if (agents("too old").length === targets.length)
    throw new CommandFailed(
      printable(`these agents are too old to replay, so upgrade them: ${someOf(agents("too old"))}`),
    );
  if (topic !== undefined) await rejectMissingTopic(run, targets, { sink: selection.sink, topic });
  warn("these agents are too old to replay, and are left out", agents("too old"));
  warn("these agents are offline, and join if they return before the deadline", agents("offline"));
  const earlier = flags.withheld ? await readReplays(context) : [];
  const record = await startReplay(context, {
    ...selection,
    targets,
    topic,
    bytesPerSecond,
    deadlineMs: nowMs + deadline,
  });
  context.report(
    `Replay ${record.id} started on ${counted(record.agents.length, "host")}: ${rangeText(selection)}`,
  );
  warn(
    "these replays may have sent the same withheld lines already",
    await overlapping(run, record, earlier),
  );
  if (flags.wait || run.session.formatName === "json") await show(run, record, flags);
  else context.report(`To follow it, run logctl replay status ${record.id} --wait`);
}

/** The IDs of the replays that have sent withheld lines of the same hosts and times, or may still do so. */
async function overlapping(
  { context }: Run,
  next: ReplayRecord,
  earlier: readonly { readonly record: ReplayRecord }[],
): Promise<string[]> {
  const ids: string[] = [];
  for (const { record } of earlier) {
    const isAlike = record.isWithheld && record.sink === next.sink && record.topic === next.topic;
    if (!isAlike || record.sinceMs >= next.untilMs || next.sinceMs >= record.untilMs) continue;
    const agents = [...new Set(record.agents).intersection(new Set(next.agents))];
    const { state, records } = await readStatus(context, { ...record, agents });
    if (state === "running" || records > 0) ids.push(record.id);
  }
  return ids;
}

/** Hosts may ship to different clusters, so this fails only if all that are asked agree. Each agent also checks for itself. */
async function rejectMissingTopic(
  { context }: Run,
  targets: readonly Target[],
  query: { readonly sink: string; readonly topic: string },
): Promise<void> {
  const ask = agentQueries(context, TOPIC_CHECK.timeoutMs);
  const asked = targets.filter(({ knowsTopics }) => knowsTopics).slice(0, TOPIC_CHECK.hostsMax);
  const problems = await Promise.all(
    asked.map(({ agent }) =>
      ask(agent, { kind: "topic", ...query }).then(
        ({ problem }) => problem,
        (error) => void noResponseReason(error),
      ),
    ),
  );
  if (problems[0] !== undefined && !problems.includes(undefined))
    throw new CommandFailed(printable(`no replay was started. ${problems[0]}: create it first`));
}

async function dryRun(
  { session, context }: Run,
  targets: readonly Target[],
  { bytesPerSecond, deadline, ...selection }: Selection & Pick<Flags, "topic"> & Pace,
): Promise<void> {
  const ask = agentQueries(context, DRY_RUN_TIMEOUT_MS);
  const planOf = async ({ agent, state }: Target): Promise<HostPlan> => {
    if (state !== "online") return { agent, unknown: UNAVAILABLE[state] };
    const plan = await ask(agent, { kind: "plan", ...selection }).catch((error) => ({
      unknown: noResponseReason(error),
    }));
    return { agent, ...plan };
  };
  const plans = await Promise.all(targets.map(planOf));
  if (plans.every((plan) => "unknown" in plan)) session.exitCode = 1;
  if (session.formatName === "json") session.io.out(`${JSON.stringify(plans)}\n`);
  else session.io.out(`A replay of ${rangeText(selection)} would send:\n${planText(plans)}`);
  context.report(paceLine(plans, { bytesPerSecond, deadline }));
}

async function status(run: Run, flags: Flags): Promise<void> {
  await show(run, await findReplay(run, flags.id), flags);
}

async function cancel(run: Run, { id }: Flags): Promise<void> {
  const record = await findReplay(run, id);
  const { state } = await readStatus(run.context, record);
  if (state !== "running" && state !== "canceled")
    throw new CommandFailed(`replay ${record.id} has already ended`);
  const canceled = await cancelReplay(run.context, record).catch((error) => {
    if (!isDenied(error)) throw error;
    throw new CommandFailed(
      `permission denied: canceling a replay requires ${requiredPermission(run.context.prefix)}`,
    );
  });
  await show(run, canceled, { wait: false });
}

async function history({ session, context }: Run): Promise<void> {
  const replays: ReplayStatus[] = [];
  for (const { record } of await readReplays(context)) replays.push(await readStatus(context, record));
  if (session.formatName === "json") session.io.out(`${JSON.stringify(replays)}\n`);
  else session.io.out(replays.length === 0 ? "There are no replays\n" : historyText(replays));
}

async function show(
  { session, context, io }: Run,
  record: ReplayRecord,
  { wait }: Pick<Flags, "wait">,
): Promise<void> {
  const found = wait ? await waitForReplay(context, record, io) : await readStatus(context, record);
  session.io.out(session.formatName === "json" ? `${JSON.stringify(found)}\n` : statusText(found));
  if (found.state === "done" && found.records === 0)
    io.err("Warning: no host had a matching line in this range\n");
  if (wait && found.state !== "done") session.exitCode = 1;
}

/** `id` may be abbreviated. Without one, finds the newest replay. */
async function findReplay({ context }: Run, id: string | undefined): Promise<ReplayRecord> {
  if (id === "") throw new UsageError("the replay ID is empty");
  const matching = (await readReplays(context)).filter(({ record }) => record.id.startsWith(id ?? ""));
  const last = matching.at(-1);
  if (id !== undefined && matching.length > 1)
    throw new CommandFailed(printable(`several replays start with ${id}`));
  if (last === undefined)
    throw new CommandFailed(
      id === undefined
        ? "there are no replays"
        : printable(`there is no replay ${id}: see logctl replay history`),
    );
  return last.record;
}

function topicOption(text: string): string {
  const expected = expectedOfTopic(text);
  if (expected !== undefined) throw new InvalidArgumentError(`expected ${expected}`);
  return text;
}
