import { compileGroups, type GroupPattern } from "../../../base/patterns/linear-pattern.ts";
import { clearPathsBefore } from "../../../base/patterns/rotated-names.ts";
import { expectedOfTopic } from "../../../conf/collect/common-fields.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { isPodPattern } from "../../../conf/collect/pod-variables.ts";
import { fillIn, type Variables, variablesIn } from "../../../conf/collect/variables.ts";
import { shownValue } from "../../../conf/schema/field-issues.ts";

/** What an entry says of the lines of one file. */
export type FileTexts = Pick<Entry, "topic" | "fields">;

type Found = { readonly texts: FileTexts } | { readonly problem: string };
type Asked = FileTexts & Partial<Pick<Entry, "pathPattern">>;

/** Paths of an entry of which the answer is kept; all are forgotten when there are more. */
const KEPT_MAX = 10_000;

interface Kept {
  readonly pattern: GroupPattern;
  readonly found: Map<string, Found>;
}

/** Compiled once an entry, and gone with it. */
const kept = new WeakMap<Asked, Kept>();

/** The texts of an entry with what its `pathPattern` finds in the path of a file, or a clause that says why there are none. */
export function textsOfFile(entry: Asked, path: string): Found {
  if (entry.pathPattern === undefined) return { texts: entry };
  const { pattern, found } = keptOf(entry, entry.pathPattern);
  let answer = found.get(path);
  if (answer === undefined) {
    answer = find(entry, pattern, path);
    if (found.size >= KEPT_MAX) found.clear();
    found.set(path, answer);
  }
  return answer;
}

/** The topic of a file's lines; where there is none, what the entry has in its place. */
export function topicOfFile(entry: Asked, path: string): string {
  const found = textsOfFile(entry, path);
  return "texts" in found ? found.texts.topic : entry.topic;
}

/** What the groups of a pattern hold in a path, or in the one that the file had before rotation, as variables. */
export function partsOfPath(pattern: GroupPattern, path: string): Variables | undefined {
  for (const one of [path, ...clearPathsBefore(path)]) {
    const groups = pattern.groupsIn(one);
    if (groups !== undefined) return new Map([...groups].map(([name, value]) => [name.toLowerCase(), value]));
  }
  return undefined;
}

function keptOf(entry: Asked, text: string): Kept {
  let one = kept.get(entry);
  if (one === undefined) {
    one = { pattern: compileGroups(text), found: new Map() };
    kept.set(entry, one);
  }
  return one;
}

function find(entry: Asked, pattern: GroupPattern, path: string): Found {
  const parts = partsOfPath(pattern, path);
  if (parts !== undefined) return filledWith(entry, parts);
  if (!isPodPattern(entry.pathPattern ?? "")) return { problem: "pathPattern does not match its path" };
  // A stray file among the logs of pods ships if it has a topic. Its variables stay as they are written, like all unknown ones.
  if (variablesIn(entry.topic).length === 0) return filledWith(entry, new Map());
  return { problem: "its topic needs the names of a pod, and its path is not that of a pod's log" };
}

function filledWith(entry: Asked, parts: Variables): Found {
  const topic = fillIn(entry.topic, parts);
  const expected = expectedOfTopic(topic);
  if (expected !== undefined)
    return { problem: `its topic would be ${shownValue(topic)}, expected ${expected}` };
  const fields = Object.entries(entry.fields).map(([name, text]) => [name, fillIn(text, parts)]);
  return { texts: { topic, fields: Object.fromEntries(fields) } };
}
