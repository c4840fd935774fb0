/** Responds to the queries of `logctl verify` and `logctl replay --dry-run`. */

import { stat } from "node:fs/promises";
import type { Abortable } from "../../base/async/abort.ts";
import { CodedError, errorCode, errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/log/logger.ts";
import { encodeOffsets } from "../../base/offset-list.ts";
import { compileGlob } from "../../base/patterns/glob.ts";
import {
  type DeliveredFile,
  type HistoryKind,
  type HistoryQuery,
  PAGE_BYTES,
  pageOf,
  type QueryOf,
  type ResultOf,
  shortened,
  WORKING,
} from "../../conf/fleet/history-query.ts";
import { mayOverlap } from "../../conf/fleet/replay.ts";
import { UNTRUSTED_CHARACTERS_MAX } from "../../conf/fleet/untrusted-json.ts";
import { pinFile, pinnedId } from "../../kafka/cluster/cluster-pin.ts";
import type { LongRunningResponse } from "../control/queries/responder.ts";
import { PathSelection } from "../files/path-selection.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import { dataPath } from "../state/data-files.ts";
import { countWithheld, type DrainDeps, whyNotDrained } from "./backlog.ts";
import { deliveredFiles, segmentsIn, withGapsCounted } from "./delivered.ts";
import { missingTopicsOf } from "./missing-topics.ts";
import { recordKeys } from "./read-records.ts";
import { planReplay } from "./run-replay.ts";
import { leftOut, sinkNamed, startingEntries } from "./scope.ts";
import { contextOfFile, findStored } from "./stored-files.ts";

/** How long a query waits for tasks that are starting. */
const START = { waitMs: 10_000, pollMs: 100 } as const;
/** The share of a response that segments fill before their gaps are counted, which makes them longer. */
const GROWTH_SHARE = 0.8;

export interface HistoryDeps extends DrainDeps {
  readonly log: Logger;
}

/** These queries read files, so they run one at a time. */
let queue: Promise<unknown> = Promise.resolve();

export function respondToHistoryQuery(query: HistoryQuery, deps: HistoryDeps): LongRunningResponse {
  const respond = async (signal: AbortSignal) => {
    try {
      signal.throwIfAborted();
      return JSON.stringify({ result: await resultOf(query, { ...deps, signal }) });
    } catch (error) {
      if (signal.aborted) return undefined;
      if (errorCode(error) === undefined) deps.log.error({ err: error }, "cannot respond to a query");
      return JSON.stringify({ error: errorMessage(error) });
    }
  };
  const run = (signal: AbortSignal) => {
    const response = queue.then(() => respond(signal));
    queue = response;
    return response;
  };
  // A shutdown hook, or the start of a replay, must not wait for another user's dry run.
  return { text: WORKING, run: query.kind === "backlog" || query.kind === "topic" ? respond : run };
}

async function resultOf(query: HistoryQuery, deps: HistoryDeps & Abortable): Promise<ResultOf<HistoryKind>> {
  if (query.kind === "backlog") {
    const reasons = await whyNotDrained(deps);
    let withheldLines = 0;
    for (const runtime of deps.sinks) withheldLines += await countWithheld(runtime, deps);
    return { reasons: shortened(reasons), ...(withheldLines > 0 && { withheldLines }) };
  }
  const runtime = sinkNamed(deps.sinks, query.sink);
  const missingTopics = missingTopicsOf(runtime, deps);
  if (query.kind === "topic") return { problem: (await missingTopics([query.topic]))[0] };
  for (let ms = 0; ms < START.waitMs && startingEntries(runtime).length > 0; ms += START.pollMs)
    await deps.clock.sleep(START.pollMs, deps);
  switch (query.kind) {
    case "deliveries":
      return await deliveries(runtime, query, deps);
    case "segments": {
      const all = await segmentsIn(runtime, query, deps);
      const page = { id: query.file, path: query.path, segments: pageOf(all, PAGE_BYTES * GROWTH_SHARE) };
      const segments = pageOf(await withGapsCounted(runtime, page, deps));
      return { segments, hasMore: segments.length < all.length };
    }
    case "offsets": {
      using file = await findStored(runtime, { id: query.file, path: query.path }, deps);
      const offsets = file && (await recordKeys(file, query, deps));
      const encoded = offsets && encodeOffsets(offsets, UNTRUSTED_CHARACTERS_MAX);
      return encoded !== undefined && pageOf(encoded).length === encoded.length ? { encoded } : {};
    }
    case "plan": {
      const plan = await planReplay(runtime, query, { ...deps, missingTopics });
      const starting = startingEntries(runtime).map((path) => `${path}: its task is not running yet`);
      const problems = shortened([...starting, ...plan.problems]);
      return {
        ...plan,
        files: pageOf(plan.files),
        problems,
        notes: shortened([...leftOut(deps.sinks, query), ...plan.notes]),
      };
    }
    default:
      return query satisfies never;
  }
}

async function deliveries(
  runtime: SinkRuntime,
  query: QueryOf<"deliveries">,
  deps: HistoryDeps & Abortable,
): Promise<ResultOf<"deliveries">> {
  const { type } = runtime.config.sink;
  if (type !== "kafka" && type !== "kafkajs")
    throw new CodedError("ENOLOG", `its sink is ${type}, not Kafka`);
  const { files: all, coveredSinceMs } = await deliveredFiles(runtime, query, deps);
  const counted: DeliveredFile[] = [];
  for (const file of pageOf(all, PAGE_BYTES * GROWTH_SHARE)) {
    const isExactlyOnce = contextOfFile(runtime, file)?.entry.delivery === "exactly-once";
    counted.push({ ...file, isExactlyOnce, segments: await withGapsCounted(runtime, file, deps) });
  }
  const files = pageOf(counted);
  if (files.length === 0 && all[0] !== undefined)
    throw new CodedError(
      "ETOOMANY",
      `${all[0].path} has too many gaps or losses to report: use a shorter range`,
    );
  return {
    nowMs: deps.clock.wallMs(),
    coveredSinceMs,
    clusterId: await clusterIdOf(runtime),
    files,
    hasMore: files.length < all.length,
    ...(query.path !== undefined && !mayHaveLogAt(runtime, query.path) && { hasNoSuchLog: true }),
    notes: shortened([...leftOut(deps.sinks, query), ...(await limitsOf(runtime, query))]),
  };
}

/** Whether a selection's `path` fits a known log, or one that an entry may yet find. */
function mayHaveLogAt(runtime: SinkRuntime, path: string): boolean {
  const { checkpoints, scanned } = runtime;
  const wanted = new PathSelection(path, runtime);
  const isLiteral = compileGlob(path, { dot: true }).every((glob) => glob.isLiteral);
  const mayMatch = (entry: string) => wanted.matches(entry) || (!isLiteral && mayOverlap(entry, path));
  return (
    scanned.values().some((context) => context.matches(path) || mayMatch(context.entry.path)) ||
    Iterator.from(checkpoints.all()).some((one) => wanted.has(one))
  );
}

/** Why a result may say less than it seems to. */
async function limitsOf(
  { checkpoints, supervisor }: SinkRuntime,
  { sinceMs }: QueryOf<"deliveries">,
): Promise<string[]> {
  const { birthtimeMs } = await stat(checkpoints.folder);
  const created = `its data directory was created at ${new Date(birthtimeMs).toISOString()}, so it knows of no earlier delivery`;
  const blocked = supervisor.statuses.flatMap(({ path, bytesBehind, problems: [problem] }) =>
    bytesBehind > 0 && problem !== undefined ? `${path} is behind: ${problem.message}` : [],
  );
  return birthtimeMs > sinceMs ? [created, ...blocked] : blocked;
}

async function clusterIdOf({ config: { sink, dataDir } }: SinkRuntime): Promise<string | undefined> {
  if (sink.type !== "kafka" || sink.clusterId === "any") return undefined;
  if (sink.clusterId !== "auto") return sink.clusterId;
  return pinnedId(await pinFile(dataPath(dataDir, "kafkaCluster")).read(), sink.brokers);
}
