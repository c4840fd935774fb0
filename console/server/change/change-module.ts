/** The feed and actions of the Change view. */
import { z } from "zod";
import { PERIOD_MS } from "../../../conf/fleet/estimate-query.ts";
import { QUERY_ENTRIES_MAX } from "../../../conf/fleet/query.ts";
import type { FleetKeys } from "../../../ctl/fleet/fleet-keys.ts";
import { DEFAULT_SAMPLE, type QueriedEntry } from "../../../ctl/fleet/plan/choose-queries.ts";
import { estimateReport } from "../../../ctl/fleet/plan/estimate/estimate-text.ts";
import { ESTIMATE_TIMEOUT_MS, estimateVolume } from "../../../ctl/fleet/plan/estimate/estimate-volume.ts";
import { identityField } from "../../../ctl/fleet/plan/fleet-file.ts";
import { evaluateSetting } from "../../../ctl/fleet/plan/plan-setting.ts";
import { queryHosts } from "../../../ctl/fleet/plan/query-hosts.ts";
import { pauseRollout, resumeRollout, undoRollout } from "../../../ctl/fleet/rollout/engine.ts";
import { MESSAGE_CHARACTERS_MAX } from "../../../ctl/fleet/rollout/history/history.ts";
import {
  type Draft,
  type EstimateRequest,
  type FileMatches,
  type Review,
  SAMPLE_CHARACTERS_MAX,
  type VolumeReport,
} from "../../protocol/change.ts";
import { ApiError } from "../http/api-error.ts";
import { action, type ConsoleModule, type RequestContext } from "../http/module.ts";
import { checkQuota } from "../http/store-quota.ts";
import { applyDraft } from "./apply-draft.ts";
import { changeFeed } from "./change-feed.ts";
import { checkApplyPermission, runEngine, startEngine } from "./drive-rollout.ts";
import { targetSchema } from "./target.ts";
import { tryDraft } from "./try-draft.ts";
import { checkDraft, reviewDraft, type ValidDraft } from "./validate-draft.ts";
import { WorkThrottle } from "./work-throttle.ts";

const QUERY_TIMEOUT_MS = 5_000;

const reasonField = z.string().trim().max(MESSAGE_CHARACTERS_MAX);
const draftSchema = z.object({ target: targetSchema, text: z.string() });
const applySchema = draftSchema.extend({
  seen: z.string().nullable(),
  reason: reasonField,
  pace: z.object({ steps: z.string(), bake: z.string() }).nullable(),
});
const trySchema = draftSchema.extend({
  path: z.string().nullable(),
  lines: z.string().max(SAMPLE_CHARACTERS_MAX),
});
const estimateSchema = draftSchema.extend({ periodMs: z.int().min(PERIOD_MS.min).max(PERIOD_MS.max) });
const querySchema = z.object({
  entry: z.object({ path: z.string(), excludePaths: z.array(z.string()).optional() }),
  asked: z.array(identityField).max(DEFAULT_SAMPLE.hostsPerEntry),
});
const matchesSchema = z.object({ questions: z.array(querySchema).max(QUERY_ENTRIES_MAX) });
const rolloutSchema = z.object({ id: z.string() });

export function changeModule(): ConsoleModule {
  const feedThrottle = new WorkThrottle();
  const checkThrottle = new WorkThrottle();
  const reviewThrottle = new WorkThrottle();
  const tryThrottle = new WorkThrottle();
  return {
    feeds: { change: (context, params) => changeFeed(context, params, feedThrottle) },
    actions: {
      "change/rights": action(z.object({}), checkApplyPermission),
      "change/check": action(draftSchema, async (context, draft) => {
        const live = await context.fleet();
        return checkThrottle.run(context, () => checkDraft(draft, live.current).checked);
      }),
      "change/review": action(draftSchema, (context, draft) => review(context, draft, reviewThrottle)),
      "change/try": action(trySchema, (context, request) =>
        tryThrottle.run(context, () => tryDraft(request, context.clock.wallMs())),
      ),
      "change/matches": action(matchesSchema, matches),
      "change/estimate": action(estimateSchema, (context, request) =>
        estimate(context, request, reviewThrottle),
      ),
      "change/apply": action(applySchema, (context, apply) => applyDraft(context, apply, reviewThrottle)),
      "change/pause": action(rolloutSchema, async (context, { id }) => {
        await runEngine(context, (engine) => pauseRollout(engine, id));
      }),
      "change/resume": action(rolloutSchema, (context, { id }) =>
        startEngine(context, (engine) => resumeRollout(engine, id)),
      ),
      "change/undo": action(
        rolloutSchema.extend({ reason: reasonField }),
        async (context, { id, reason }) => {
          const { outcome } = await runEngine(context, (engine) => undoRollout(engine, reason, id));
          if (outcome === "applied")
            throw new ApiError(
              "conflict",
              "The rollout has already finished. To revert the change, select it under History.",
            );
        },
      ),
    },
  };
}

async function review(context: RequestContext, draft: Draft, throttle: WorkThrottle): Promise<Review> {
  const live = await context.fleet();
  return throttle.run(context, () => {
    const { questions, ...found } = reviewDraft(validDraft(draft, live.current), live.current);
    return { ...found, questions: questions.slice(0, QUERY_ENTRIES_MAX) };
  });
}

/** The store checks the user's permission, as it does for `logctl plan --against`. */
async function estimate(
  context: RequestContext,
  { periodMs, ...draft }: EstimateRequest,
  throttle: WorkThrottle,
): Promise<VolumeReport> {
  const quotaError = checkQuota(context, "lines");
  if (quotaError !== undefined) throw new ApiError("conflict", `${quotaError}.`);
  const live = await context.fleet();
  const { affected } = await throttle.run(context, () => {
    const { request, change } = validDraft(draft, live.current);
    return evaluateSetting(request, change, live.current);
  });
  const options = { ...context, periodMs, sample: DEFAULT_SAMPLE, timeoutMs: ESTIMATE_TIMEOUT_MS };
  return estimateReport(await estimateVolume(affected, options));
}

function validDraft(draft: Draft, fleet: FleetKeys): ValidDraft {
  const { valid } = checkDraft(draft, fleet);
  if (valid === undefined)
    throw new ApiError("conflict", "The draft has errors, or is identical to the stored config.");
  return valid;
}

async function matches(
  context: RequestContext,
  { questions }: z.output<typeof matchesSchema>,
): Promise<FileMatches> {
  const queried = questions.map((query): QueriedEntry => ({ ...query, group: undefined, hosts: 0 }));
  const hosts = new Set(queried.flatMap(({ asked }) => asked));
  const byHost = new Map([...hosts].map((ip) => [ip, queried.filter(({ asked }) => asked.includes(ip))]));
  const found = await queryHosts({ entries: queried, byHost }, { ...context, timeoutMs: QUERY_TIMEOUT_MS });
  const entries = found.entries.map(({ entry, responses: answers }) => ({ path: entry.path, answers }));
  return { entries, silent: found.silent, failure: found.failure ?? null };
}
