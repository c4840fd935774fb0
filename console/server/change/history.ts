import { keyOfSetting, settingOfKey } from "../../../conf/fleet/keys.ts";
import type { FleetKeys } from "../../../ctl/fleet/fleet-keys.ts";
import type { History } from "../../../ctl/fleet/rollout/history/history.ts";
import { factsOf } from "../../../ctl/fleet/rollout/history/history-text.ts";
import {
  type ManualEdit,
  type TimelineItem as Past,
  timelineFor,
  timelineOf,
} from "../../../ctl/fleet/rollout/history/timeline.ts";
import { ROLLED_BACK } from "../../../ctl/fleet/rollout/storage/schema.ts";
import type { ChangeMessage, HistoryEntry, Target } from "../../protocol/change.ts";
import { draftText } from "./draft.ts";
import { formatDiff, reformatDurations } from "./format.ts";
import { settingOf, targetOf } from "./target.ts";

const HISTORY_ENTRIES_MAX = 30;
/** The largest old value that is sent with a history entry. `logctl rollout undo` can restore larger ones. */
const DRAFT_CHARACTERS_MAX = 64 * 1024;

/** The history of the target's group or host, or of the whole fleet. */
export function historyOf(
  history: History,
  { fleet, target }: { readonly fleet: FleetKeys; readonly target: Target | undefined },
): NonNullable<ChangeMessage["history"]> {
  const { prefix } = fleet;
  const timeline = timelineOf(history, fleet);
  const owner = target && (target.kind === "group" ? { group: target.name } : { host: target.name });
  const all = owner === undefined ? timeline : timelineFor(prefix, timeline, owner);
  const moments = all.slice(-HISTORY_ENTRIES_MAX).map((past) => {
    const facts = factsOf(prefix, past);
    return {
      ...facts,
      why: facts.why && reformatDurations(facts.why),
      difference: formatDiff(prefix, past.edits),
      target: onlyTarget(prefix, past),
      draft: target === undefined ? null : draftOf(past, { prefix, target }),
    };
  });
  return { moments: moments.reverse(), older: all.length - moments.length };
}

function onlyTarget(prefix: string, { edits }: Past): HistoryEntry["target"] {
  const [first] = edits;
  const setting = first && edits.length === 1 ? settingOfKey(prefix, first.key) : undefined;
  return setting === undefined ? null : targetOf(setting);
}

function draftOf(past: Past, { prefix, target }: { readonly prefix: string; readonly target: Target }) {
  const key = keyOfSetting(prefix, settingOf(target));
  const edit: ManualEdit | undefined = past.edits.find((one) => one.key === key);
  if (edit === undefined || edit.isBeforeUnknown) return null;
  const value = (past.outcome === ROLLED_BACK ? edit.after : edit.before) ?? "[]";
  return value.length > DRAFT_CHARACTERS_MAX ? null : draftText(target, value);
}
