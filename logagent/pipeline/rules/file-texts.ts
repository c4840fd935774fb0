import { compileGroups, type GroupPattern } from "../../../base/patterns/linear-pattern.ts";
import { unambiguousLivePaths } from "../../../base/patterns/rotated-names.ts";
import { expectedOfTopic } from "../../../conf/collect/common-fields.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { isPodPattern } from "../../../conf/collect/pod-variables.ts";
import { interpolate, type Variables, variablesIn } from "../../../conf/collect/variables.ts";
import { shownValue } from "../../../conf/schema/field-issues.ts";

/** The settings of an entry that can contain variables from a file's path. */
export type FileTexts = Pick<Entry, "topic" | "fields">;

type Found = { readonly texts: FileTexts } | { readonly problem: string };
type Asked = FileTexts & Partial<Pick<Entry, "pathPattern">>;

/** Cached paths per entry. The cache is cleared when it is full. */
const KEPT_MAX = 10_000;

interface Kept {
  readonly pattern: GroupPattern;
  readonly found: Map<string, Found>;
}

const kept = new WeakMap<Asked, Kept>();

/** Expands the variables that `pathPattern` captures from a path, or returns a clause that says why it can't. */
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

/** A file's expanded topic, or the entry's unexpanded one if expansion fails. */
export function topicOfFile(entry: Asked, path: string): string {
  const found = textsOfFile(entry, path);
  return "texts" in found ? found.texts.topic : entry.topic;
}

/** The pattern's named groups as variables, matched against the path or else its name before rotation. */
export function partsOfPath(pattern: GroupPattern, path: string): Variables | undefined {
  for (const one of [path, ...unambiguousLivePaths(path)]) {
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
  // A stray file among pod logs is shipped if the topic has no variables. Those in its fields stay unexpanded.
  if (variablesIn(entry.topic).length === 0) return filledWith(entry, new Map());
  return { problem: "its topic needs the names of a pod, and its path is not that of a pod's log" };
}

function filledWith(entry: Asked, parts: Variables): Found {
  const topic = interpolate(entry.topic, parts);
  const expected = expectedOfTopic(topic);
  if (expected !== undefined)
    return { problem: `its topic would be ${shownValue(topic)}, expected ${expected}` };
  const fields = Object.entries(entry.fields).map(([name, text]) => [name, interpolate(text, parts)]);
  return { texts: { topic, fields: Object.fromEntries(fields) } };
}
