import type { Abortable } from "../../base/async/abort.ts";
import type { Clock } from "../../base/async/clock.ts";
import { counted } from "../../base/text/format.ts";
import { isFileEntry } from "../../conf/collect/entry.ts";
import { definitionOf, severityRank } from "../../conf/diagnostics/problems.ts";
import { msOf } from "../files/times.ts";
import { listGenerations } from "../inputs/file/generations.ts";
import type { SourceContext } from "../inputs/file/public.ts";
import { isIgnoredByAge } from "../pipeline/rules/ignore-older.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import { isWrittenUnseen } from "../state/checkpoints/checkpoint.ts";
import { eachSegment } from "./delivered.ts";
import { messageEntries, startingEntries } from "./scope.ts";

/** A journal task learns of its backlog every 5 s, and syslog messages may still be in a socket's buffer. */
const MESSAGES_SEEN_MS = 6_000;

/** Why deleting this machine would lose lines. It stats the files, because an idle one is polled only every few seconds. */
export async function whyNotDrained(
  runtime: SinkRuntime,
  options: Abortable & { readonly clock: Clock },
): Promise<readonly string[]> {
  if (messageEntries(runtime).length > 0) await options.clock.sleep(MESSAGES_SEEN_MS, options);
  const reasons = startingEntries(runtime).map((path) => `${path}: its task is not running yet`);
  for (const context of [...runtime.scanned.values()]) reasons.push(...(await unseenFiles(context, options)));
  for (const { path, bytes } of runtime.bufferedWithoutTask())
    reasons.push(`${path}: ${counted(bytes, "byte")} in the disk buffer, and no entry ships them`);
  const entries = new Map(runtime.supervisor.tasks.map(({ entry }) => [entry.path, entry]));
  for (const { path, bytesBehind, oldestUnackedAgeMs, inputStats, problems, state } of runtime.supervisor
    .statuses) {
    const entry = entries.get(path);
    const why = problems[0] === undefined ? "" : ` (${problems[0].message})`;
    const error = problems.find(
      ({ code }) => severityRank(definitionOf(code).severity) <= severityRank("error"),
    );
    const messages = Math.ceil(inputStats?.entriesBehind ?? 0);
    if (bytesBehind > 0) reasons.push(`${path}: ${counted(bytesBehind, "byte")} not acknowledged${why}`);
    else if (messages > 0 || oldestUnackedAgeMs > 0)
      reasons.push(`${path}: messages are not acknowledged${why}`);
    // What the task cannot read is in no count.
    else if (error !== undefined) reasons.push(`${path}: ${error.message}`);
    else if (state === "starting" && entry !== undefined && !isFileEntry(entry))
      reasons.push(`${path}: its task is not running yet`);
  }
  return reasons;
}

/** The sampled and skipped lines of the files that have a checkpoint. */
export async function countWithheld(runtime: SinkRuntime, options: Abortable): Promise<number> {
  const checkpoints = [...runtime.checkpoints.all()];
  let lines = checkpoints.reduce((sum, { account }) => sum + account.linesSampled + account.linesSkipped, 0);
  // An account begins anew with each file ID.
  const formerIds = new Set(checkpoints.flatMap(({ formerIds = [] }) => formerIds.map(({ id }) => id)));
  const isWanted = (id: string) => formerIds.has(id) && runtime.checkpoints.get(id) === undefined;
  if (formerIds.size > 0)
    await eachSegment(runtime, { ...options, isWanted }, ({ sampled = 0, skipped = 0 }) => {
      lines += sampled + skipped;
    });
  return lines;
}

async function unseenFiles(context: SourceContext, options: Abortable): Promise<readonly string[]> {
  const { checkpoints, clock } = context.deps;
  const files = await listGenerations(context, [], options);
  return files.flatMap(({ path, stats, role }) => {
    const [checkpoint] = checkpoints.find(stats);
    const [size, mtimeMs] = [Number(stats.size), msOf(stats.mtimeNs)];
    const isUnseen =
      checkpoint === undefined
        ? role === "live" &&
          size > 0 &&
          !isIgnoredByAge(context.entry, { mtimeMs, nowMs: clock.wallMs(), isKnown: false })
        : checkpoint.isCompressed !== true &&
          size !== checkpoint.seen &&
          isWrittenUnseen(checkpoint, mtimeMs);
    return isUnseen ? `${path}: it has bytes that the agent has not read` : [];
  });
}
