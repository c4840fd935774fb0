import { JOURNAL_DIRECTORY_DEFAULT, type JournalEntry } from "../../../../conf/collect/inputs/journal.ts";
import type { InputCommands } from "../../input.ts";
import { auditJournals } from "./audit.ts";
import { checkJournal } from "./doctor-checks.ts";
import { collectJournalFacts } from "./doctor-facts.ts";

export const JOURNAL_COMMANDS: InputCommands<JournalEntry> = {
  explain: journalText,
  readsPath: ({ journal: { directory = JOURNAL_DIRECTORY_DEFAULT } }, path) =>
    `${path}/`.startsWith(directory.replace(/\/*$/, "/")),
  preview: async (entry, context) => (await import("./preview.ts")).previewJournal(entry, context),
  previewUsage: `for the journal write: logagent preview journal --entry '{"journal": {"units": […]}}'`,
  diagnose: async (entry, context) => ({
    findings: checkJournal(await collectJournalFacts(entry, context), context.target),
  }),
  audit: auditJournals,
};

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
