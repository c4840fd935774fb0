/** The feed and actions of the Change view. */
import { z } from "zod";
import { QUESTION_ENTRIES_MAX } from "../../../conf/fleet/query.ts";
import { DEFAULT_SAMPLE, type QueriedEntry } from "../../../ctl/fleet/plan/choose-queries.ts";
import { identityField } from "../../../ctl/fleet/plan/fleet-file.ts";
import { queryHosts } from "../../../ctl/fleet/plan/query-hosts.ts";
import { pauseRollout, resumeRollout, undoRollout } from "../../../ctl/fleet/rollout/engine.ts";
import { MESSAGE_CHARACTERS_MAX } from "../../../ctl/fleet/rollout/history/history.ts";
import type { Draft, FileMatches, Review } from "../../protocol/change.ts";
import { ApiError } from "../http/api-error.ts";
import { action, type ConsoleModule, type RequestContext } from "../http/module.ts";
import { applyDraft } from "./apply-draft.ts";
import { changeFeed } from "./change-feed.ts";
import { inBackground, rightsOf, toTheEnd } from "./drive-rollout.ts";
import { targetSchema } from "./target.ts";
import { checkDraft, reviewDraft } from "./validate-draft.ts";
import { Breather } from "./work-throttle.ts";

const ASK_TIMEOUT_MS = 5_000;

const reasonField = z.string().trim().max(MESSAGE_CHARACTERS_MAX);
const draftSchema = z.object({ target: targetSchema, text: z.string() });
const applySchema = draftSchema.extend({
  seen: z.string().nullable(),
  reason: reasonField,
  pace: z.object({ steps: z.string(), bake: z.string() }).nullable(),
});
const questionSchema = z.object({
  entry: z.object({ path: z.string(), excludePaths: z.array(z.string()).optional() }),
  asked: z.array(identityField).max(DEFAULT_SAMPLE.hostsPerEntry),
});
const matchesSchema = z.object({ questions: z.array(questionSchema).max(QUESTION_ENTRIES_MAX) });
const rolloutSchema = z.object({ id: z.string() });

export function changeModule(): ConsoleModule {
  const [looking, checking, reviewing] = [new Breather(), new Breather(), new Breather()];
  return {
    feeds: { change: (context, params) => changeFeed(context, params, looking) },
    actions: {
      "change/rights": action(z.object({}), rightsOf),
      "change/check": action(draftSchema, async (context, draft) => {
        const live = await context.fleet();
        return checking.run(context, () => checkDraft(draft, live.current).checked);
      }),
      "change/review": action(draftSchema, (context, draft) => review(context, draft, reviewing)),
      "change/matches": action(matchesSchema, matches),
      "change/apply": action(applySchema, (context, apply) => applyDraft(context, apply, reviewing)),
      "change/pause": action(rolloutSchema, async (context, { id }) => {
        await toTheEnd(context, (ports) => pauseRollout(ports, id));
      }),
      "change/resume": action(rolloutSchema, (context, { id }) =>
        inBackground(context, (ports) => resumeRollout(ports, id)),
      ),
      "change/undo": action(
        rolloutSchema.extend({ reason: reasonField }),
        async (context, { id, reason }) => {
          const { outcome } = await toTheEnd(context, (ports) => undoRollout(ports, reason, id));
          if (outcome === "applied")
            throw new ApiError(
              "conflict",
              "It was too late: the change is applied. Undo it from the history.",
            );
        },
      ),
    },
  };
}

async function review(context: RequestContext, draft: Draft, breather: Breather): Promise<Review> {
  const live = await context.fleet();
  return breather.run(context, () => {
    const { sound } = checkDraft(draft, live.current);
    if (sound === undefined) throw new ApiError("conflict", "The draft has a mistake, or changes nothing.");
    const { questions, ...found } = reviewDraft(sound, live.current);
    return { ...found, questions: questions.slice(0, QUESTION_ENTRIES_MAX) };
  });
}

async function matches(
  context: RequestContext,
  { questions }: z.output<typeof matchesSchema>,
): Promise<FileMatches> {
  const subjects = questions.map((question): QueriedEntry => ({ ...question, group: undefined, hosts: 0 }));
  const hosts = new Set(subjects.flatMap(({ queriedHosts: asked }) => asked));
  const byHost = new Map(
    [...hosts].map((ip) => [ip, subjects.filter(({ queriedHosts: asked }) => asked.includes(ip))]),
  );
  const found = await queryHosts({ entries: subjects, byHost }, { ...context, timeoutMs: ASK_TIMEOUT_MS });
  const entries = found.entries.map(({ entry, responses: answers }) => ({ path: entry.path, answers }));
  return { entries, silent: found.silent, failure: found.failure ?? null };
}
