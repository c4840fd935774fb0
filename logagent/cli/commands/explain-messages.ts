/** The part of `logagent explain` for journal and syslog entries. */

import type { MessageEntry } from "../../../conf/collect/entry.ts";
import { isFileEntry, isOfKind } from "../../../conf/collect/entry.ts";
import type { JournalEntry } from "../../../conf/collect/inputs/journal.ts";
import { JOURNAL_DIRECTORY_DEFAULT } from "../../../conf/collect/inputs/journal.ts";
import { MESSAGE_SOURCES } from "../../../conf/collect/inputs/kinds.ts";
import { isDerivedPath } from "../../../conf/collect/raw-entry.ts";
import { interpolate } from "../../../conf/collect/variables.ts";
import { statOf } from "../../inputs/file/disk/stat-of.ts";
import type { AgentOnDisk } from "./dry-run.ts";
import { offText, originNotes } from "./explain-origins.ts";

/** Matches `journal:nginx.service` or a kind like `journal`. An existing file wins, since /var/log has a `syslog`. */
export function isAboutMessages(typed: string): boolean {
  const isName = isDerivedPath(typed) || MESSAGE_SOURCES.some((name) => name === typed);
  return isName && statOf(typed)?.isFile() !== true;
}

/** Describes the matching entries, including disabled ones. */
export function messageBlocks(typed: string, agent: AgentOnDisk): readonly string[] {
  const isSelected = (path: string) =>
    path === typed || (!isDerivedPath(typed) && path.startsWith(`${typed}:`));
  const all = messageEntries(agent);
  const blocks = [
    ...all.filter(({ path }) => isSelected(path)).flatMap((entry) => entryBlocks(entry, agent)),
    ...agent.merged.off.flatMap((off) => {
      const path = interpolate(off.path ?? "", agent.variables);
      return isSelected(path) ? offText(path, off) : [];
    }),
  ];
  if (blocks.length > 0) return blocks;
  const others = all.length === 0 ? "" : ` It has ${all.map(({ path }) => path).join(" and ")}.`;
  return [`${typed} is not shipped: the agent has no such entry.${others}`];
}

/** Describes the entries that read the journal to which this file or folder belongs. */
export function journalBlocks(path: string, agent: AgentOnDisk): readonly string[] {
  const isRead = (entry: MessageEntry) =>
    isOfKind(entry, "journal") &&
    `${path}/`.startsWith((entry.journal.directory ?? JOURNAL_DIRECTORY_DEFAULT).replace(/\/*$/, "/"));
  return messageEntries(agent)
    .filter(isRead)
    .flatMap((entry) => entryBlocks(entry, agent));
}

function messageEntries({ entries }: AgentOnDisk): readonly MessageEntry[] {
  return entries.filter((entry) => !isFileEntry(entry));
}

function entryBlocks(entry: MessageEntry, agent: AgentOnDisk): readonly string[] {
  const what = isOfKind(entry, "syslog")
    ? `the messages that arrive at ${entry.syslog.listen}`
    : journalText(entry);
  return [`The entry ${entry.path} ships to topic ${entry.topic}: ${what}.`, ...originNotes(entry, agent)];
}

function journalText({ journal: { directory, units, identifiers, priority } }: JournalEntry): string {
  const filters = [
    ...(units === undefined ? [] : [`unit ${units.join(" or ")}`]),
    ...(identifiers === undefined ? [] : [`identifier ${identifiers.join(" or ")}`]),
    ...(priority === undefined ? [] : [`priority ${priority} or a more severe one`]),
  ];
  const journal = directory === undefined ? "this machine's journal" : `the journal in ${directory}`;
  return filters.length === 0
    ? `all messages of ${journal}`
    : `the messages of ${journal} that have ${filters.join(", and ")}`;
}
