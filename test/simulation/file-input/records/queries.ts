// The wiring of the real `logctl replay --withheld` and `logctl verify` to a simulated agent. The store between them is left out.
import assert from "node:assert/strict";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Clock } from "../../../../base/async/clock.ts";
import { CodedError, errorCode, errorMessage } from "../../../../base/errors.ts";
import { HISTORY_RESULTS } from "../../../../conf/fleet/history-query.ts";
import { NOT_STARTED, type ReplayProgress, type ReplayRequest } from "../../../../conf/fleet/replay.ts";
import type { AskAgent } from "../../../../ctl/fleet/queries/ask-agent.ts";
import { planRepair } from "../../../../ctl/fleet/verify/plan-repair.ts";
import type { HostReport } from "../../../../ctl/fleet/verify/report.ts";
import { verify } from "../../../../ctl/fleet/verify/verify.ts";
import { pollLostSkips } from "../../../../logagent/history/lost-skips.ts";
import { respondToHistoryQuery } from "../../../../logagent/history/respond.ts";
import { runReplay } from "../../../../logagent/history/run-replay.ts";
import type { Delivery } from "../../../../logagent/outputs/output.ts";
import type { SinkRuntime } from "../../../../logagent/runtime/sink-runtime.ts";
import type { AgentLife } from "../agent-life.ts";
import type { TimeRange } from "./events.ts";
import { consumerOf, type KafkaRecord, recordsOf } from "./topics.ts";

/** Longer than any run, whatever its clock does. */
const RANGE_MS = 10 * 86_400_000;
const TARGET = { agent: "agent", state: "online", knowsTopics: true } as const;
const { signal } = new AbortController();

export interface Replayed extends Pick<ReplayProgress, "problems" | "notes"> {
  readonly records: readonly KafkaRecord[];
}

/** Replays the withheld lines of a time range, or of the whole run. A problem makes `logctl` fail. */
export function replayWithheld(life: AgentLife, range: TimeRange | undefined): Promise<Replayed> {
  return replay(life, { ...range, isWithheld: true });
}

/** The part of `logctl verify --repair` that sends the rejected records of a report. */
export function repairRejected(life: AgentLife, host: HostReport): Promise<Replayed> {
  const files = host.files.map((file) => ({ ...file, missing: [] }));
  const plan = planRepair([{ ...host, files }], {
    targets: [TARGET],
    allowsDuplicates: false,
    isFirstRound: true,
  });
  return replay(life, { files: [...plan.files.values()].flat(), allowsDuplicates: false });
}

async function replay(life: AgentLife, wanted: Partial<ReplayRequest>): Promise<Replayed> {
  const records: KafkaRecord[] = [];
  const runtime = runtimeOf(life, (delivery) => records.push(...recordsOf(delivery)));
  const { clock } = runtime.sink.deps;
  const progress = structuredClone(NOT_STARTED);
  const request = { ...selectionOf(clock), ...wanted, deadlineMs: Number.POSITIVE_INFINITY };
  const ignored = { isResumed: false, missingTopics: async () => [], onTopics: () => undefined };
  try {
    await runReplay({ id: "replay", request, runtime, clock, progress, signal, ...ignored });
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    progress.problems.push(errorMessage(error));
  }
  return { records, problems: progress.problems, notes: progress.notes };
}

/** The number of skipped lines that the agent reports as lost. */
export async function countLostSkips(life: AgentLife): Promise<number> {
  const runtime = runtimeOf(life, () => undefined);
  const { skips } = runtime.checkpoints;
  const before = skips.linesLost;
  await pollLostSkips(runtime, { signal });
  await pollLostSkips(runtime, { signal });
  return skips.linesLost - before;
}

/** Verifies the whole run against these records. */
export async function verifyAgainst(life: AgentLife, records: readonly KafkaRecord[]): Promise<HostReport> {
  const runtime = runtimeOf(life, () => undefined);
  const { clock, logger: log } = runtime.sink.deps;
  const ask: AskAgent = async (_agent, query) => {
    const { run } = respondToHistoryQuery(query, {
      sinks: [runtime],
      watermarks: {
        hurry: () => assert.fail("not simulated"),
        measure: () => assert.fail("not simulated"),
        unscannedSince: () => assert.fail("not simulated"),
      },
      clock,
      log,
    });
    const { result, error } = JSON.parse((await run(signal)) ?? "{}");
    if (error !== undefined) throw new CodedError("ENORESPONSE", error);
    return HISTORY_RESULTS[query.kind].parse(result) as never;
  };
  const deps = { ask, topics: consumerOf(records), nowMs: () => clock.wallMs() };
  const { hosts } = await verify([TARGET], selectionOf(clock), deps);
  return hosts[0] as HostReport;
}

function selectionOf(clock: Clock) {
  return { sink: "default", sinceMs: clock.wallMs() - RANGE_MS, untilMs: clock.wallMs() + RANGE_MS };
}

/** No simulated time passes during a query, and its records are acknowledged at once. */
function runtimeOf({ runtime }: AgentLife, take: (delivery: Delivery) => void): SinkRuntime {
  const { deps } = runtime.sink;
  const clock: Clock = {
    monotonicMs: () => deps.clock.monotonicMs(),
    wallMs: () => deps.clock.wallMs(),
    sleep: () => nextTurn(),
  };
  const deliver = async (delivery: Delivery) => {
    take(delivery);
    delivery.file.acked(delivery.spans.from, delivery.spans.to, delivery.spans.count);
  };
  return { ...runtime, sink: { ...runtime.sink, deliver, deps: { ...deps, clock, flush: undefined } } };
}
