import { counted, someOf } from "../../../base/text/format.ts";
import { printable } from "../../../base/text/printable.ts";
import type { EntryDiff, FieldDiff } from "../lists/diff-entries.ts";
import type { Change, GroupsDiff } from "./changes.ts";
import { nameOf } from "./check-changes.ts";
import type { Reach } from "./effects.ts";
import type { Plan, PlannedChange } from "./make-plan.ts";

const SIGNS = { add: "+", change: "~", remove: "-" } as const;

/** Renders a plan with its warnings and refusals. The paragraphs of `more` follow the changes. */
export function planText(plan: Plan, ...more: readonly (readonly string[] | undefined)[]): string {
  const paragraphs = [
    ...changeParagraphs(plan.changes),
    ...more.map((lines = []) => lines),
    plan.warnings.map((warning) => `Warning: ${warning}`),
    plan.refusals.map((refusal) => `Error: ${refusal}`),
    [...offlineLines(plan), ...unnamedLines(plan), summary(plan)],
  ];
  return paragraphs
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.map((line) => `${printable(line)}\n`).join(""))
    .join("\n");
}

export function actionOf({ before, after }: PlannedChange): EntryDiff["action"] {
  if (after === undefined) return "remove";
  return before === undefined ? "add" : "change";
}

/** Hosts with the same change share a paragraph, so a thousand that join a group take only a few lines. */
function changeParagraphs(changes: readonly PlannedChange[]): readonly (readonly string[])[] {
  const described = changes.map((change) => ({ change, lines: diffLines(change) }));
  const alike = Map.groupBy(described, ({ change, lines }) =>
    change.setting.kind === "group list"
      ? change.key
      : JSON.stringify([change.setting.kind, actionOf(change), lines]),
  );
  return [...alike.values()].flatMap(([first, ...others]) => {
    if (first === undefined) return [];
    const same = [first, ...others].map(({ change }) => change);
    return [[heading(first.change, same), ...first.lines.map((line) => `    ${line}`)]];
  });
}

function heading(first: PlannedChange, same: readonly PlannedChange[]): string {
  const queried = { "group list": "group", "host list": "collect config of", "host groups": "groups of" };
  const all = (state: keyof Reach) => same.flatMap(({ reach }) => reach[state]);
  const reach = reachText({ alive: all("alive"), away: all("away"), tooOld: all("tooOld") });
  const keys = same.length === 1 ? first.key : `${same.length} keys`;
  return `${SIGNS[actionOf(first)]} ${queried[first.setting.kind]} ${someOf(same.map(nameOf))} (${keys}), on ${reach}`;
}

export function diffLines({ diff, unreadable }: Pick<Change, "diff" | "unreadable">): readonly string[] {
  const lost = unreadable === undefined ? [] : [`- an invalid value: ${unreadable}`];
  if ("groupsAfter" in diff) return [...lost, ...groupLines(diff)];
  const order = diff.isReordered ? ["~ the order of the entries"] : [];
  const lines = [...lost, ...diff.entries.flatMap(entryLines), ...order];
  return lines.length === 0 ? ["an empty collect config"] : lines;
}

function groupLines({ groupsBefore, groupsAfter }: GroupsDiff): readonly string[] {
  const joined = groupsAfter.filter((name) => !groupsBefore.includes(name));
  const left = groupsBefore.filter((name) => !groupsAfter.includes(name));
  const usual = [...groupsBefore.filter((name) => !left.includes(name)), ...joined];
  const isUsual = usual.every((name, index) => groupsAfter[index] === name);
  return [
    ...joined.map((name) => `+ ${name}`),
    ...left.map((name) => `- ${name}`),
    ...(isUsual ? [] : [`~ order: ${groupsBefore.join(", ")} → ${groupsAfter.join(", ")}`]),
  ];
}

function entryLines({ action, path, fields }: EntryDiff): readonly string[] {
  return [`${SIGNS[action]} ${path}`, ...fields.map((field) => `    ${fieldLine(field)}`)];
}

function fieldLine({ field, before, after }: FieldDiff): string {
  if (before === undefined) return `+ ${field}: ${JSON.stringify(after)}`;
  if (after === undefined) return `- ${field}: ${JSON.stringify(before)}`;
  return `~ ${field}: ${JSON.stringify(before)} → ${JSON.stringify(after)}`;
}

/** `5 hosts: 3 online, 2 offline` */
function reachText({ alive, away, tooOld }: Reach): string {
  const states = Object.entries({ online: alive, offline: away, "without group support": tooOld })
    .filter(([, ips]) => ips.length > 0)
    .map(([state, ips]) => `${ips.length} ${state}`);
  const count = alive.length + away.length + tooOld.length;
  return count === 0 ? "no hosts" : `${counted(count, "host")}: ${states.join(", ")}`;
}

/** Names offline hosts, because a mistyped member that was applied once shows up as one. */
function offlineLines({ reach: { away } }: Plan): readonly string[] {
  return away.length === 0 ? [] : [`Offline, so not validated against their agent configs: ${someOf(away)}.`];
}

function unnamedLines({ unnamed: { groups, hostLists } }: Plan): readonly string[] {
  const parts = [
    groups.length === 0 ? [] : `${counted(groups.length, "group")} (${someOf(groups)})`,
    hostLists.length === 0
      ? []
      : `${counted(hostLists.length, "host collect config")} (${someOf(hostLists)})`,
  ].flat();
  return parts.length === 0 ? [] : [`Not in the file, and kept unless you use --prune: ${parts.join(", ")}.`];
}

function summary({ changes, reach, refusals }: Plan): string {
  const refused = refusals.length > 0 ? " The plan has errors." : "";
  if (changes.length === 0) return `Plan: no changes.${refused}`;
  const count = (action: string) => changes.filter((change) => actionOf(change) === action).length;
  const keys = `${counted(count("add"), "key")} to add, ${count("change")} to change, ${count("remove")} to delete`;
  return `Plan: ${keys}, on ${reachText(reach)}.${refused}`;
}
