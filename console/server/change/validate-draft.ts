/** Validates a draft with the checks of `logctl plan`. */
import type { FleetKeys } from "../../../ctl/fleet/fleet-keys.ts";
import type { Change } from "../../../ctl/fleet/plan/changes.ts";
import type { Findings as Sentences } from "../../../ctl/fleet/plan/check-changes.ts";
import { chooseQueries, DEFAULT_SAMPLE } from "../../../ctl/fleet/plan/choose-queries.ts";
import { checkSetting, evaluateSetting, type SettingRequest } from "../../../ctl/fleet/plan/plan-setting.ts";
import { diffLines } from "../../../ctl/fleet/plan/plan-text.ts";
import type { CheckResult, Draft, Findings, Review } from "../../protocol/change.ts";
import { findingOf, readDraft } from "./draft.ts";
import { truncateLines } from "./format.ts";
import { summarizeHosts } from "./target.ts";

/** A draft that passes `checkDraft()` and changes its key. */
export interface ValidDraft {
  readonly request: SettingRequest;
  readonly change: Change;
}

/** The checks whose cost doesn't grow with the fleet. */
export function checkDraft(draft: Draft, fleet: FleetKeys): { checked: CheckResult; valid?: ValidDraft } {
  const request = readDraft(draft);
  if ("error" in request) return { checked: { mistakes: [request.error], warnings: [], difference: null } };
  const { change, ...sentences } = checkSetting(request, fleet);
  const difference = change === undefined ? [] : truncateLines(diffLines(change));
  const checked = { ...findingsOf(sentences, request), difference };
  return change === undefined || checked.mistakes.length > 0
    ? { checked }
    : { checked, valid: { request, change } };
}

/** The per-host checks. */
export function reviewDraft({ request, change }: ValidDraft, fleet: FleetKeys): Review {
  const { total, affected, ...sentences } = evaluateSetting(request, change, fleet);
  const { entries } = chooseQueries(affected, DEFAULT_SAMPLE);
  return {
    ...findingsOf(sentences, request),
    alive: summarizeHosts(total.alive),
    away: summarizeHosts(total.away),
    tooOld: summarizeHosts(total.tooOld),
    questions: entries.flatMap(({ entry, asked }) => (asked.length === 0 ? [] : { entry, asked })),
  };
}

function findingsOf({ refusals, warnings }: Sentences, request: SettingRequest): Findings {
  const placed = (sentence: string) => findingOf(sentence, request);
  return { mistakes: refusals.map(placed), warnings: warnings.map(placed) };
}
