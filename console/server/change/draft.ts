/** A key's value as a text for a person, and back. A list is YAML, as in a fleet.yaml; so JSON may be pasted too. */

import { readEntries } from "../../../conf/collect/parse-config.ts";
import { isSection, pathOf } from "../../../conf/collect/raw-entry.ts";
import { parseGroupNames } from "../../../conf/fleet/group-names.ts";
import { shownValue } from "../../../conf/schema/field-issues.ts";
import { readYaml } from "../../../conf/schema/yaml.ts";
import { orProblem } from "../../../ctl/fleet/lists/entries.ts";
import { flowYaml } from "../../../ctl/fleet/plan/flow-yaml.ts";
import type { SettingWish } from "../../../ctl/fleet/plan/plan-setting.ts";
import type { Draft, Finding, Target } from "../../protocol/change.ts";
import { settingOf } from "./target.ts";

/** A check holds the console's one thread, for longer the longer the draft is. This is room for a thousand entries. */
export const DRAFT_BYTES_MAX = 128 * 1024;
const TOO_LONG = `the text has more than ${DRAFT_BYTES_MAX / 1024} KiB: split the list into groups, or change it with logctl apply`;
/** With those that aliases repeat. */
const VALUES_MAX = 200_000;
const PLACE = /^line (\d+), column \d+: /;
const OWNER = /^(?:group|host) [^\s,]+, /;

/** A value that cannot be read is shown as it is, so that it can be mended. */
export function draftText({ kind }: Target, value: string | null): string {
  if (value === null) return "";
  const bytes = Buffer.from(value);
  const read = orProblem(() =>
    kind === "groups" ? parseGroupNames(bytes) : readEntries(bytes).map(entryText),
  );
  if ("problem" in read) return value;
  if (read.value.length === 0 && kind !== "groups") return "[]\n";
  return read.value.map((item) => `${item}\n`).join("");
}

/** What a draft says, or the mistake that keeps it from being read. */
export function readDraft({ target, text }: Draft): SettingWish | { readonly mistake: Finding } {
  const setting = settingOf(target);
  const mistake = (sentence: string) => ({ mistake: findingOf(sentence) });
  if (Buffer.byteLength(text) > DRAFT_BYTES_MAX) return mistake(TOO_LONG);
  if (target.kind === "groups") {
    const names = orProblem(() => parseGroupNames(Buffer.from(text)));
    return "problem" in names ? mistake(names.problem) : { setting, items: names.value, placeOf: () => "" };
  }
  const yaml = readYaml(text, { keepsSpelling: true, valuesMax: VALUES_MAX });
  if ("problem" in yaml) return mistake(yaml.problem);
  const placeOf = (path: readonly PropertyKey[]) => yaml.placeOf(path) ?? "line 1, column 1";
  if (Array.isArray(yaml.value)) return { setting, items: yaml.value, placeOf };
  if (yaml.value === null) return mistake("the text is empty: add an entry, or write [] to ship nothing");
  return mistake(`${placeOf([])}: this is no list: begin each entry with a dash, as in "- path: …"`);
}

/** A sentence of the plan, with the line that it is about. The editor has one list, so the sentence need not name it. */
export function findingOf(sentence: string, wish?: SettingWish): Finding {
  const text = sentence.replace(PLACE, "").replace(OWNER, "");
  const index = wish === undefined ? -1 : entryIn(text, wish.items);
  const place = index === -1 ? sentence : `${wish?.placeOf([index])}: `;
  const line = PLACE.exec(place)?.[1];
  return { line: line === undefined ? null : Number(line), text };
}

/** A mistake in a field has its own line. Other sentences name their entry: `entry 2 ("/a")`, or, of a host, `entry "/a"`. */
function entryIn(text: string, items: readonly unknown[]): number {
  const number = /^entry (\d+) \(/.exec(text)?.[1];
  if (number !== undefined) return Number(number) - 1;
  return items.findIndex((item) => text.includes(`, entry ${shownValue(pathOf(item))}: `));
}

/** A line for each field. */
function entryText(entry: unknown): string {
  const fields = Object.entries(isSection(entry) ? entry : {});
  const lines = fields.map(([name, value]) => flowYaml({ [name]: value }).slice(1, -1));
  return `- ${lines.length === 0 ? flowYaml(entry) : lines.join("\n  ")}`;
}
