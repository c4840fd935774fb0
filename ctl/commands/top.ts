import { type Command, InvalidArgumentError, Option } from "commander";
import { printable } from "../../base/text/printable.ts";
import { TOP_DIMENSIONS, TOP_ORDERS, TOP_ROWS_MAX, TOP_WINDOW_MS } from "../../conf/fleet/top-query.ts";
import { ClientError } from "../../store/client/client-error.ts";
import { addPrefixOption, countOption, durationOption } from "../cli/flags.ts";
import { canRedraw, Screen } from "../cli/screen.ts";
import type { Session } from "../cli/session.ts";
import { CommandFailed, printedError } from "../errors.ts";
import { isTransient } from "../fleet/context.ts";
import { namesOption } from "../fleet/queries/targets.ts";
import { COMPACTION_ADVICE, quotaShareInUse, REFRESH_QUOTA_SHARE_MAX } from "../fleet/quota-share.ts";
import {
  measureFleet,
  type SelectedHosts,
  selectHosts,
  type TopRequest,
} from "../fleet/top/measure-fleet.ts";
import { TOP_LIMIT, type TopReport, withRowsMax } from "../fleet/top/top-report.ts";
import { topNotes, topTable } from "../fleet/top/top-text.ts";
import { type Run, runOf } from "../fleet/verb.ts";
import { goJson } from "../format/go-json.ts";
import { formatDuration, formatSeconds } from "../format/go-text.ts";

interface TopFlags extends Omit<TopRequest, "windowMs"> {
  readonly prefix: string;
  readonly window?: number;
  readonly watch?: true;
}

const RETRY_MS = 5_000;
/** The heading, `other` and the total. */
const TABLE_FRAME_LINES = 3;

/** `top [options]` */
export function addTop(program: Command, session: Session): void {
  const command = addPrefixOption(program.command("top"))
    .description("Show which files, hosts, entries, topics, namespaces or pods have the most log volume")
    .addOption(
      new Option("--by <source>", "what a row stands for; a route's topic shows only what is shipped")
        .choices(TOP_DIMENSIONS)
        .default("file"),
    )
    .addOption(
      new Option("--sort <column>", "largest first; volume is the highest rate, or the backlog per minute")
        .choices(TOP_ORDERS)
        .default("volume"),
    )
    .option("--group <names>", "select the hosts of these groups (default: all hosts)", namesOption)
    .option(
      "--host <agent-ids>",
      "select these hosts, besides those of --group; use this if you may not read the whole prefix",
      namesOption,
    )
    .option("--limit <rows>", "number of rows; the rest is summed up in one", limitOption, TOP_LIMIT)
    .option(
      "--window <duration>",
      `how long the agents measure (default: ${formatDuration(TOP_WINDOW_MS.default)}, or ${formatDuration(TOP_WINDOW_MS.min)} for a large fleet)`,
      windowOption,
    )
    .option(
      "--watch",
      "keep measuring until interrupted, or until the store has used half of its quota; fewer hosts refresh faster",
    );
  command.action(async () => {
    const { prefix, window: windowMs, watch, ...rest } = command.opts<TopFlags>();
    const run = await runOf(session, prefix);
    const request = { ...rest, windowMs };
    if (watch) return await watchTop(run, request);
    const { report } = await measureFleet(run.context, request);
    print(session, report);
    if (report.hosts.responded === 0) throw new CommandFailed("no host has reported its volume");
  });
}

function print({ io, formatName }: Session, report: TopReport): void {
  if (formatName === "json") io.out(`${goJson(report)}\n`);
  else if (report.hosts.responded > 0) io.out(`${topTable(report).join("\n")}\n`);
  for (const note of topNotes(report)) io.err(`${printable(note)}\n`);
}

async function watchTop(run: Run, request: TopRequest): Promise<never> {
  const { session, context } = run;
  const { clock, signal } = context;
  const screen = canRedraw(run.io) ? new Screen(run.io) : undefined;
  session.runsUntilStopped = true;
  screen?.draw(["Measuring…"]);
  let selected: SelectedHosts | undefined;
  for (let isFirst = true; ; isFirst = false) {
    let dueAtMs = clock.monotonicMs();
    try {
      if (!isFirst) await checkQuota(run);
      selected = await selectHosts(context, request, selected);
      const { report, loadMs } = await measureFleet(context, request, selected);
      const intervalMs = Math.max(report.windowMs, loadMs);
      dueAtMs += intervalMs;
      const status = `${report.time}, every ${formatSeconds(intervalMs)}`;
      if (screen !== undefined) draw(screen, report, status);
      else {
        if (session.formatName !== "json") session.io.out(`${isFirst ? "" : "\n"}${status}\n`);
        print(session, report);
      }
    } catch (error) {
      // A failover can expire the lease of the queries.
      const mayPass = error instanceof ClientError && (isTransient(error) || error.code === "LeaseNotFound");
      if (isFirst || !mayPass || signal.aborted) throw error;
      const message = `The store is not responding, retrying: ${printedError(error)}`;
      if (screen === undefined) session.io.err(`${printable(message)}\n`);
      else screen.draw([message]);
      dueAtMs = clock.monotonicMs() + RETRY_MS;
    }
    await clock.sleep(Math.max(0, dueAtMs - clock.monotonicMs()), { signal });
  }
}

/** The rows that don't fit the screen are added to `other`. */
function draw(screen: Screen, report: TopReport, status: string): void {
  const notes = topNotes(report);
  const rowsMax = Math.max(1, screen.rows - notes.length - TABLE_FRAME_LINES - 1);
  screen.draw([status, ...topTable(withRowsMax(report, rowsMax), screen.columns), ...notes]);
}

/** A store that does not tell its size to this user is assumed to have room. */
async function checkQuota({ session, context }: Run): Promise<void> {
  const { endpoints } = await session.clientOptions();
  const share = await quotaShareInUse({ ...context, endpoints }).catch((error: unknown) => {
    if (!(error instanceof AggregateError)) throw error;
    return 0;
  });
  if (share >= REFRESH_QUOTA_SHARE_MAX)
    throw new CommandFailed(
      `the store is at ${Math.floor(share * 100)}% of its quota, and --watch adds to its history. ${COMPACTION_ADVICE}`,
    );
}

function limitOption(text: string): number {
  const rows = countOption(text);
  if (rows < 1 || rows > TOP_ROWS_MAX) throw new InvalidArgumentError(`expected 1 to ${TOP_ROWS_MAX}`);
  return rows;
}

function windowOption(text: string): number {
  const ms = Math.round(durationOption(text));
  const { min, max } = TOP_WINDOW_MS;
  if (ms < min || ms > max)
    throw new InvalidArgumentError(`expected ${formatDuration(min)} to ${formatDuration(max)}`);
  return ms;
}
