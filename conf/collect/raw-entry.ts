/** Helpers for raw entries: parsed from JSON or YAML, but not validated. */
import { schemaOf } from "./entry.ts";
import { MESSAGE_SOURCES, type MessageSource } from "./inputs/kinds.ts";

export function isSection(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Undefined for a file entry, or for a value that is not an entry. */
export function messageSourceOf(written: unknown): MessageSource | undefined {
  return isSection(written) ? MESSAGE_SOURCES.find((name) => name in written) : undefined;
}

export function isAboutFiles(written: unknown): boolean {
  return messageSourceOf(written) === undefined;
}

/** The entry's `path`, given or derived. Undefined if it is missing, or if the field it derives from is invalid. */
export function pathOf(written: unknown): string | undefined {
  if (!isSection(written)) return undefined;
  if (typeof written.path === "string") return written.path;
  const kind = messageSourceOf(written);
  if (kind === undefined) return undefined;
  const schema = schemaOf(kind);
  const { data } = schema.source.safeParse(written);
  return data && schema.path(data);
}

/** Whether this is a derived path. File paths begin with a slash or a variable. */
export function isDerivedPath(path: string): boolean {
  return MESSAGE_SOURCES.some((name) => path.startsWith(`${name}:`));
}

/** The strings whose variables determine whether an agent accepts the entry. */
export function decidingTexts(entry: unknown): readonly string[] {
  if (!isSection(entry)) return [];
  const ofSource = MESSAGE_SOURCES.map((name) => entry[name]).flatMap((source) =>
    isSection(source) ? Object.values(source) : [],
  );
  return [entry.path, entry.topic, entry.excludePaths, ...ofSource]
    .flat()
    .filter((text) => typeof text === "string");
}
