/** An entry as JSON or YAML has it, before anybody has checked it. */
import { journalField, journalPath } from "./inputs/journal.ts";
import { syslogField, syslogPath } from "./inputs/syslog.ts";

/** The fields that stand in place of `path`, in an entry that ships messages. */
export const MESSAGE_SOURCES = ["journal", "syslog"] as const;

export type MessageSource = (typeof MESSAGE_SOURCES)[number];

export function isSection(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Undefined: it is about files, if about anything. */
export function messageSourceOf(written: unknown): MessageSource | undefined {
  return isSection(written) ? MESSAGE_SOURCES.find((name) => name in written) : undefined;
}

export function isAboutFiles(written: unknown): boolean {
  return messageSourceOf(written) === undefined;
}

/** What it is known by: its `path`, or the one that is derived. Undefined: it has none, or a mistake in the field that would give it. */
export function pathOf(written: unknown): string | undefined {
  if (!isSection(written)) return undefined;
  if (typeof written.path === "string") return written.path;
  switch (messageSourceOf(written)) {
    case "journal": {
      const { data } = journalField.safeParse(written.journal);
      return data && journalPath(data);
    }
    case "syslog": {
      const { data } = syslogField.safeParse(written.syslog);
      return data && syslogPath(data);
    }
    case undefined:
      return undefined;
  }
}

/** Whether a text has the form of a derived path. That of files begins with a slash or a variable. */
export function isDerivedPath(path: string): boolean {
  return MESSAGE_SOURCES.some((name) => path.startsWith(`${name}:`));
}

/** Its texts whose variables decide whether an agent takes it. */
export function decidingTexts(entry: unknown): readonly string[] {
  if (!isSection(entry)) return [];
  const ofSource = MESSAGE_SOURCES.map((name) => entry[name]).flatMap((source) =>
    isSection(source) ? Object.values(source) : [],
  );
  return [entry.path, entry.topic, entry.excludePaths, ...ofSource]
    .flat()
    .filter((text) => typeof text === "string");
}
