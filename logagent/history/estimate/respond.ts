/** Responds to the query of `logctl plan --against`. A response has counts, topics and fixed texts, and never an error's message. */
import type { Abortable } from "../../../base/async/abort.ts";
import { errorCode } from "../../../base/errors.ts";
import {
  type EstimateDraft,
  type HostEstimate,
  type PeriodVolume,
  readEstimateDraft,
  roundedJson,
  sumVolumes,
} from "../../../conf/fleet/estimate-query.ts";
import { PAGE_BYTES, WORKING } from "../../../conf/fleet/history-query.ts";
import { draftKey } from "../../../conf/fleet/keys.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { hostOf } from "../../control/control-deps.ts";
import type { QueryResponse } from "../../control/queries/responder.ts";
import type { DraftDeps } from "./draft-config.ts";
import { estimateEntries } from "./estimate-entries.ts";

/** Including the one that runs. */
const QUEUED_MAX = 4;
/** An estimate that has not ended this long after its sampling time is abandoned. One pattern or archive can take that long. */
const OVERTIME_MS = 10_000;
/** Per entry. */
const TOPICS_MAX = 64;
/** No topic can have this name. */
const OTHER_TOPICS = "(other topics)";

const ERRORS = {
  noDraft: "the draft is missing or invalid",
  busy: "it is busy with other estimates",
  rejected: "it rejects the draft or its current collect config",
  late: "its files or the draft's rules took too long",
  failed: "the estimate failed: see the agent's log",
} as const;

export interface EstimateDeps extends DraftDeps {
  readonly store: Pick<StoreClient, "range">;
}

/** Estimates run one at a time. */
let queue: Promise<unknown> = Promise.resolve();
let queued = 0;

/** Rejects with the store's errors, and with the signal's reason. */
export async function respondToEstimate(
  draftId: string,
  deps: EstimateDeps & Abortable,
): Promise<QueryResponse> {
  const { store, ip, signal } = deps;
  const [stored] = (await store.range(draftKey(hostOf(ip, deps).keys, draftId), { signal })).kvs;
  const draft = stored && readEstimateDraft(stored.value);
  if (draft === undefined) return errorText("noDraft");
  const run = async (wanted: AbortSignal) => {
    if (queued >= QUEUED_MAX) return errorText("busy");
    queued += 1;
    const response = queue.then(() => respond(draft, { ...deps, signal: wanted }));
    queue = response;
    return await response.finally(() => (queued -= 1));
  };
  return { text: WORKING, run };
}

/** Never rejects. Undefined if the query is gone. */
async function respond(draft: EstimateDraft, deps: EstimateDeps & Abortable): Promise<string | undefined> {
  const overtime = AbortSignal.timeout(Math.ceil(draft.samplingMs) + OVERTIME_MS);
  try {
    deps.signal.throwIfAborted();
    return resultText(
      await estimateEntries(draft, { ...deps, signal: AbortSignal.any([deps.signal, overtime]) }),
    );
  } catch (error) {
    if (deps.signal.aborted) return undefined;
    if (overtime.aborted) return errorText("late");
    if (errorCode(error) === "EBADCONFIG") return errorText("rejected");
    deps.log.error({ err: error }, "cannot estimate the volume of a draft");
    return errorText("failed");
  }
}

function errorText(name: keyof typeof ERRORS): string {
  return JSON.stringify({ error: ERRORS[name] });
}

/** Merges the smallest topics until the response fits. */
function resultText(estimates: readonly HostEstimate[], topicsMax = TOPICS_MAX): string {
  const shortened = (volume: PeriodVolume) => {
    const topics = volume.topics.map((one, index) =>
      index < topicsMax ? one : { ...one, topic: OTHER_TOPICS },
    );
    return sumVolumes([{ ...volume, topics }]);
  };
  const result = estimates.map((one) => ({
    ...one,
    before: shortened(one.before),
    after: shortened(one.after),
  }));
  const text = roundedJson({ result });
  return text.length <= PAGE_BYTES || topicsMax === 0 ? text : resultText(estimates, topicsMax >> 1);
}
