import { compilePattern, rangeOf } from "../../../base/patterns/linear-pattern.ts";
import { GENERATED } from "../../../base/patterns/pattern-set.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { droppedWithSources, normalizedSources } from "../../../conf/collect/normalized-names.ts";
import { namesPattern } from "./field-names.ts";

/**
 * Redaction precedes `normalize`, so a rule that names `source.ip` must also name the parser's `client`. A normalized
 * name counts only from its start: a rule for `name` does not mean `process.thread.name`.
 */
export function withNormalizedSources(entry: Entry): Entry {
  if (entry.normalize !== true) return entry;
  const redact = entry.redact.map((rule) => {
    if (rule.fields === undefined) return rule;
    const names = compilePattern(String.raw`^${namesPattern(rule.fields)}(?:$|\.)`, GENERATED);
    const sources = normalizedSources(entry, (name) => names.test(rangeOf(name)));
    return { ...rule, fields: [...rule.fields, ...sources] };
  });
  return { ...entry, redact, dropFields: entry.dropFields && [...droppedWithSources(entry)] };
}
