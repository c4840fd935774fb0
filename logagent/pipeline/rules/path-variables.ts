import { compileGroups, type GroupPattern } from "../../../base/patterns/linear-pattern.ts";
import { unambiguousActivePaths } from "../../../base/patterns/rotated-names.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { isPodPattern } from "../../../conf/collect/pod-variables.ts";
import { mapStrings } from "../../../conf/collect/static-fields.ts";
import { expectedOfTopic } from "../../../conf/collect/topic.ts";
import { interpolate, type Variables, variablesIn } from "../../../conf/collect/variables.ts";
import { shownValue } from "../../../conf/schema/field-issues.ts";

/** The settings of an entry that can contain variables from a file's path. */
export type FileTexts = Pick<Entry, "topic" | "fields">;

type Expansion = { readonly texts: FileTexts } | { readonly problem: string };
type TemplatedEntry = FileTexts & Partial<Pick<Entry, "pathPattern">>;

/** Cached paths per entry. The cache is cleared when it is full. */
const CACHE_SIZE_MAX = 10_000;

interface PathCache {
  readonly pattern: GroupPattern;
  readonly found: Map<string, Expansion>;
}

const caches = new WeakMap<TemplatedEntry, PathCache>();

/** Expands the variables that `pathPattern` captures from a path, or returns a clause that says why it can't. */
export function textsOfFile(entry: TemplatedEntry, path: string): Expansion {
  if (entry.pathPattern === undefined) return { texts: entry };
  const { pattern, found } = cacheOf(entry, entry.pathPattern);
  let result = found.get(path);
  if (result === undefined) {
    result = find(entry, pattern, path);
    if (found.size >= CACHE_SIZE_MAX) found.clear();
    found.set(path, result);
  }
  return result;
}

/** A file's expanded topic, or the entry's unexpanded one if expansion fails. */
export function topicOfFile(entry: TemplatedEntry, path: string): string {
  const found = textsOfFile(entry, path);
  return "texts" in found ? found.texts.topic : entry.topic;
}

/** The pattern's named groups as variables, matched against the path or else its name before rotation. */
export function pathVariables(pattern: GroupPattern, path: string): Variables | undefined {
  for (const one of [path, ...unambiguousActivePaths(path)]) {
    const groups = pattern.groupsIn(one);
    if (groups !== undefined) return new Map([...groups].map(([name, value]) => [name.toLowerCase(), value]));
  }
  return undefined;
}

function cacheOf(entry: TemplatedEntry, text: string): PathCache {
  let one = caches.get(entry);
  if (one === undefined) {
    one = { pattern: compileGroups(text), found: new Map() };
    caches.set(entry, one);
  }
  return one;
}

function find(entry: TemplatedEntry, pattern: GroupPattern, path: string): Expansion {
  const variables = pathVariables(pattern, path);
  if (variables !== undefined) return expand(entry, variables);
  if (!isPodPattern(entry.pathPattern ?? "")) return { problem: "pathPattern does not match its path" };
  // A stray file among pod logs is shipped if the topic has no variables. Those in its fields stay unexpanded.
  if (variablesIn(entry.topic).length === 0) return expand(entry, new Map());
  return { problem: "its topic uses pod metadata, but the path is not a pod log path" };
}

function expand(entry: TemplatedEntry, variables: Variables): Expansion {
  const topic = interpolate(entry.topic, variables);
  const expected = expectedOfTopic(topic);
  if (expected !== undefined)
    return { problem: `its topic would be ${shownValue(topic)}, expected ${expected}` };
  return { texts: { topic, fields: mapStrings(entry.fields, (text) => interpolate(text, variables)) } };
}
