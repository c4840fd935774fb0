// The options of the entry, and what the manual says that they do to an event.
import { entrySchema, type FileEntry } from "../../../../conf/collect/entry.ts";
import type { Rules, Settings } from "../scenario.ts";
import type { LogEvent } from "./events.ts";

export interface ModelEntry
  extends Pick<FileEntry, "path" | "topic" | "from">,
    Partial<
      Pick<
        Settings,
        | "format"
        | "isContainer"
        | "rules"
        | "archives"
        | "ignoreOlderThanSeconds"
        | "excludePaths"
        | "rotated"
      >
    > {}

const ERRORS_TOPIC = "errors";
const TEXT_PATTERN = "^(?P<time>\\S+) (?P<level>\\w+) (?P<message>(?s:.*))$";
/** The smallest backlog that a config may have. */
const LIMIT = { bytesPerSecond: 20_000, maxBacklogBytes: 64 * 1024 };

export function configOf(entry: ModelEntry, delivery?: Settings["delivery"]): FileEntry {
  const { path, topic, from, format = "plain", isContainer = false, rules = {} } = entry;
  const isParsed = parses(rules);
  const oneIn = rules.oneIn ?? 1;
  const redactsField = isParsed && format === "json";
  return entrySchema.parse({
    ...{ path, topic, from },
    ...(delivery && { delivery }),
    ...(entry.archives && { archives: true }),
    ...(entry.ignoreOlderThanSeconds && { ignoreOlderThanSeconds: entry.ignoreOlderThanSeconds }),
    ...(entry.rotated && { rotated: entry.rotated }),
    ...(entry.excludePaths && { excludePaths: entry.excludePaths }),
    ...(isContainer && { container: "cri" }),
    ...(format === "multiline" && { multiline: { continuation: "^ " } }),
    ...(isParsed && { parse: format === "json" ? { preset: "json" } : { pattern: TEXT_PATTERN } }),
    ...(rules.filter === "exclude" && { exclude: ["\\bdebug\\b"] }),
    ...(rules.filter === "excludeWhen" && { excludeWhen: [{ level: "debug" }] }),
    ...(oneIn > 1 && { sample: [...(isParsed ? [{ when: { level: "error" }, oneIn: 1 }] : []), { oneIn }] }),
    ...(rules.limit && { rateLimit: LIMIT }),
    ...(rules.routes && { routes: [{ topic: ERRORS_TOPIC, when: { level: "error" } }] }),
    ...(rules.redact && { redact: [redactsField ? { fields: ["password"] } : { pattern: "hunter\\d+z" }] }),
    ...(rules.replayFiltered && { replayFiltered: true }),
  });
}

export function isFiltered({ level }: LogEvent, { rules }: ModelEntry): boolean {
  return rules?.filter !== undefined && level === "debug";
}

export function mayBeSampled({ level }: LogEvent, { rules = {} }: ModelEntry): boolean {
  return (rules.oneIn ?? 1) > 1 && !(parses(rules) && level === "error");
}

export function topicOf({ level }: LogEvent, { topic, rules }: ModelEntry): string {
  return rules?.routes === true && level === "error" ? ERRORS_TOPIC : topic;
}

function parses({ parse, filter, routes }: Rules): boolean {
  return parse === true || routes === true || filter === "excludeWhen";
}
