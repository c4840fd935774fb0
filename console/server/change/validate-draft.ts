/** Validates a draft with the checks of `logctl plan`. */
import type { FleetKeys } from "../../../ctl/fleet/fleet-keys.ts";
import type { Change } from "../../../ctl/fleet/plan/changes.ts";
import type { Findings as Sentences } from "../../../ctl/fleet/plan/check-changes.ts";
import { chooseQueries, DEFAULT_SAMPLE } from "../../../ctl/fleet/plan/choose-queries.ts";
import { checkSetting, evaluateSetting, type SettingRequest } from "../../../ctl/fleet/plan/plan-setting.ts";
import { diffLines } from "../../../ctl/fleet/plan/plan-text.ts";
import type { Checked, Draft, Findings, Review } from "../../protocol/change.ts";
import { findingOf, readDraft } from "./draft.ts";
import { someLines } from "./format.ts";
import { someHosts } from "./target.ts";

/** A draft that passes `checkDraft()` and changes its key. */
export interface Sound {
  readonly wish: SettingRequest;
  readonly change: Change;
}

/** The checks whose cost doesn't grow with the fleet. */
export function checkDraft(draft: Draft, fleet: FleetKeys): { checked: Checked; sound?: Sound } {
  const wish = readDraft(draft);
  if ("mistake" in wish) return { checked: { mistakes: [wish.mistake], warnings: [], difference: null } };
  const { change, ...sentences } = checkSetting(wish, fleet);
  const difference = change === undefined ? [] : someLines(diffLines(change));
  const checked = { ...findingsOf(sentences, wish), difference };
  return change === undefined || checked.mistakes.length > 0
    ? { checked }
    : { checked, sound: { wish, change } };
}

/** The per-host checks. */
export function reviewDraft({ wish, change }: Sound, fleet: FleetKeys): Review {
  const { total, affected, ...sentences } = evaluateSetting(wish, change, fleet);
  const { entries: subjects } = chooseQueries(affected, DEFAULT_SAMPLE);
  return {
    ...findingsOf(sentences, wish),
    alive: someHosts(total.alive),
    away: someHosts(total.away),
    tooOld: someHosts(total.tooOld),
    questions: subjects.flatMap(({ entry, queriedHosts: asked }) =>
      asked.length === 0 ? [] : { entry, asked },
    ),
  };
}

function findingsOf({ refusals, warnings }: Sentences, wish: SettingRequest): Findings {
  const placed = (sentence: string) => findingOf(sentence, wish);
  return { mistakes: refusals.map(placed), warnings: warnings.map(placed) };
}
