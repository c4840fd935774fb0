import { type Command, InvalidArgumentError } from "commander";
import { addFlagRules } from "../../base/flag-rules.ts";
import { PERIOD_MS } from "../../conf/fleet/estimate-query.ts";
import { parseGoDuration } from "../../conf/schema/go-parse.ts";
import { addDetails } from "../cli/help.ts";
import type { Session } from "../cli/session.ts";
import { chooseQueries, DEFAULT_SAMPLE, type Sample } from "../fleet/plan/choose-queries.ts";
import { estimateLines } from "../fleet/plan/estimate/estimate-text.ts";
import { ESTIMATE_TIMEOUT_MS, estimateVolume } from "../fleet/plan/estimate/estimate-volume.ts";
import { matchLines } from "../fleet/plan/matches-text.ts";
import { planJson } from "../fleet/plan/plan-json.ts";
import { planText } from "../fleet/plan/plan-text.ts";
import { queryHosts } from "../fleet/plan/query-hosts.ts";
import { readPlan } from "../fleet/plan/read-plan.ts";
import { addFileOptions, type FileFlags } from "../fleet/rollout/cli/options.ts";
import { preflight } from "../fleet/rollout/cli/preflight.ts";
import { fleetVerb, type Run } from "../fleet/verb.ts";

interface Options extends FileFlags {
  readonly exitCode: boolean;
  readonly ask?: Sample;
  readonly askTimeout?: number;
  readonly against?: number;
}

const ASK_TIMEOUT_DEFAULT_MS = 5_000;
const ASK_TIMEOUT_MAX_MS = 600_000;

const DETAILS = [
  "Asking hosts for matching files needs write permission on `<agent-id>/questions/`. They skip network mounts, and include files that another entry already ships.",
  "`--against` runs both configs over up to 8 MiB of each entry's logs on a few hosts, for at most 15 s, and scales the counts. It counts record values before compression, without deleted logs, pod volumes, the journal or syslog. For a flood, choose a period no longer than the flood. Counts can reveal a secret, so it also needs write permission on `<agent-id>/collect_config*`.",
];

/** `plan -f FILE`: shows what `apply` would do. Changes no setting. */
export function addPlan(program: Command, session: Session): void {
  const command = program
    .command("plan")
    .description("Preview a fleet file: its changes, the affected hosts, the matching files and any errors");
  addDetails(command, DETAILS);
  addFileOptions(command)
    .option("--exit-code", "exit with 1 if there are changes, as git diff does", false)
    .option(
      "--against <period>",
      "estimate the volume before and after the change from the hosts' logs of this last period, such as 1h",
      periodOption,
    )
    .option(
      "--ask <hosts>",
      `number of hosts to query about each changed entry, or "all" (default: ${DEFAULT_SAMPLE.hostsPerEntry})`,
      sampleOption,
    )
    .option(
      "--ask-timeout <duration>",
      `how long to wait for the hosts to respond (default: ${ASK_TIMEOUT_DEFAULT_MS / 1000}s, and ${ESTIMATE_TIMEOUT_MS / 1000}s for --against)`,
      timeoutOption,
    );
  addFlagRules(command, {
    flags: ["--ask-timeout", "--against"],
    text: "cannot be used with --ask 0",
    holds: () => command.opts<Options>().ask?.hostsPerEntry !== 0,
  });
  command.action(() => fleetVerb(session, command.opts<Options>(), showPlan));
}

async function showPlan({ session, context }: Run, options: Options): Promise<void> {
  const { io, formatName } = session;
  const { file, prune, ask = DEFAULT_SAMPLE, askTimeout, against: periodMs } = options;
  // Use the shared input, because a password may precede the file on stdin.
  const read = await readPlan({ ...context, file, prune, io: { input: session.input } });
  const { refusals, warnings } = await preflight(context, read, options);
  const plan = {
    ...read,
    refusals: [...read.refusals, ...refusals],
    warnings: [...read.warnings, ...warnings],
  };
  const queryOptions = { ...context, timeoutMs: askTimeout ?? ASK_TIMEOUT_DEFAULT_MS };
  const results =
    ask.hostsPerEntry === 0 ? undefined : await queryHosts(chooseQueries(plan.affected, ask), queryOptions);
  const estimate =
    periodMs === undefined
      ? undefined
      : await estimateVolume(plan.affected, {
          ...context,
          periodMs,
          sample: ask,
          timeoutMs: askTimeout ?? ESTIMATE_TIMEOUT_MS,
        });
  io.out(
    formatName === "json"
      ? `${JSON.stringify({ ...planJson(plan, results), estimate })}\n`
      : planText(plan, results && matchLines(results), estimate && estimateLines(estimate)),
  );
  const hasFailed = plan.refusals.length > 0 || estimate?.failure !== undefined;
  if (hasFailed || (options.exitCode && plan.changes.length > 0)) session.exitCode = 1;
}

/** An explicit number applies to each entry, with no limit on the total number of hosts. */
function sampleOption(text: string): Sample {
  if (!/^(?:\d+|all)$/.test(text)) throw new InvalidArgumentError('expected a number of hosts, or "all"');
  const every = Number.POSITIVE_INFINITY;
  return { hostsPerEntry: text === "all" ? every : Number(text), hostsMax: every };
}

function periodOption(text: string): number {
  const ms = parseGoDuration(text);
  if (ms !== undefined && ms >= PERIOD_MS.min && ms <= PERIOD_MS.max) return Math.round(ms);
  throw new InvalidArgumentError(
    `expected a duration such as 15m or 1h, from ${PERIOD_MS.min / 1000}s to ${PERIOD_MS.max / 3_600_000}h`,
  );
}

function timeoutOption(text: string): number {
  const ms = parseGoDuration(text);
  if (ms !== undefined && ms > 0 && ms <= ASK_TIMEOUT_MAX_MS) return ms;
  throw new InvalidArgumentError(
    `expected a duration such as 10s, of at most ${ASK_TIMEOUT_MAX_MS / 60_000}m`,
  );
}
