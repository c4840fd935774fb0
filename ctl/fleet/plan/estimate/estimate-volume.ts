/** Asks a few hosts what a change would ship, for `plan --against` and the console's editor. */
import {
  DRAFT_BYTES_MAX,
  type EstimateDraft,
  type EstimateResponse,
  estimateQueryText,
  readEstimateResponse,
  roundedJson,
  SAMPLING_MS_MAX,
} from "../../../../conf/fleet/estimate-query.ts";
import type { HostLists } from "../../../../conf/fleet/host-lists.ts";
import { draftKey, hostKeys } from "../../../../conf/fleet/keys.ts";
import type { Sample } from "../choose-queries.ts";
import type { AffectedHost } from "../effects.ts";
import { type QueryOptions, sendQueries } from "../query-hosts.ts";
import { chooseEstimates } from "./changed-entries.ts";
import { extrapolate, type VolumeEstimate } from "./extrapolate.ts";

/** Twice the time for which an agent samples. */
export const ESTIMATE_TIMEOUT_MS = 2 * SAMPLING_MS_MAX;
/** For all hosts together. Drafts stay in the store's history until compaction. */
const DRAFTS_BYTES_MAX = 16 * DRAFT_BYTES_MAX;

export interface EstimateOptions extends QueryOptions {
  readonly periodMs: number;
  readonly sample: Sample;
}

/** A store error is returned in the result. Rejects with the signal's reason. */
export async function estimateVolume(
  affected: readonly AffectedHost[],
  options: EstimateOptions,
): Promise<VolumeEstimate> {
  const { prefix, periodMs, timeoutMs } = options;
  const chosen = chooseEstimates(affected, options.sample);
  const samplingMs = Math.min(SAMPLING_MS_MAX, timeoutMs / 2);
  const unsent = new Map<string, EstimateResponse>();
  const leaveOut = (ip: string, error: string) => {
    unsent.set(ip, { error });
    return [];
  };
  const overBudget = `not asked, because the drafts for all hosts would exceed ${DRAFTS_BYTES_MAX / 2 ** 20} MiB`;
  let leftBytes = DRAFTS_BYTES_MAX;
  const queries = [...chosen.byHost].flatMap(([{ ip, lists }, entries]) => {
    if (leftBytes < 0) return leaveOut(ip, overBudget);
    const paths = entries.map(({ path }) => path);
    const draft: EstimateDraft = {
      periodMs,
      samplingMs,
      before: textsOf(lists.before),
      after: textsOf(lists.after),
      paths,
    };
    const value = JSON.stringify(draft);
    const queryOf = (id: string) => ({
      query: estimateQueryText(id),
      attachment: { key: draftKey(hostKeys(prefix, ip), id), value },
    });
    const bytes = Buffer.byteLength(value);
    if (bytes > DRAFT_BYTES_MAX)
      return leaveOut(
        ip,
        `its collect configs before and after the change exceed ${DRAFT_BYTES_MAX / 2 ** 20} MiB`,
      );
    leftBytes -= bytes;
    return leftBytes < 0 ? leaveOut(ip, overBudget) : [[ip, queryOf] as const];
  });
  const denied = `this user has no permission to change the hosts' collect configs. It needs write permission on ${prefix}/<agent-id>/collect_config* and ${prefix}/<agent-id>/questions/*`;
  const { responses, failure } = await sendQueries(new Map(queries), {
    ...options,
    read: readEstimateResponse,
    denied,
  });
  const estimate = extrapolate(chosen, { periodMs, responses: new Map([...unsent, ...responses]), failure });
  return JSON.parse(roundedJson(estimate));
}

function textsOf({ lists }: HostLists): EstimateDraft["after"] {
  return lists.map(({ group, value }) => ({ group, value: Buffer.from(value).toString("utf8") }));
}
