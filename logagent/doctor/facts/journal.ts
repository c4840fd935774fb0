import { errorCode, errorMessage } from "../../../base/errors.ts";
import { escapeGlob } from "../../../base/patterns/glob.ts";
import type { Journal, JournalEntry } from "../../../conf/collect/inputs/journal.ts";
import { compileAllowList } from "../../files/open.ts";
import { journalRoots, MACHINE_ID_FILE, machineIdIn } from "../../inputs/journal/journal-scanner.ts";
import type { JournalFacts } from "../checks/journal.ts";
import { collectFileFacts, type FileProbe } from "./files.ts";
import { outputOf, textOf } from "./system.ts";

/** A glob for a machine ID folder. */
const MACHINE_ID = "[0-9a-f]".repeat(32);

/** journalctl silently skips unreadable files, so each file is opened here. */
export async function collectJournalFacts(
  { path, journal }: JournalEntry,
  probe: FileProbe,
): Promise<JournalFacts> {
  const roots = journalRoots(journal.directory);
  // `allow` doesn't apply to the local journal, wherever journald stores it.
  const allow = journal.directory === undefined ? compileAllowList(["/**"]) : probe.limits.allow;
  const ofJournal = {
    ...probe,
    isJournal: true,
    seen: new Set<string>(),
    limits: { ...probe.limits, allow },
  };
  const ownId = machineIdIn(textOf(MACHINE_ID_FILE) ?? "") ?? "none";
  const files = await Promise.all(
    roots.map(({ folder, isOwnMachineOnly }) =>
      collectFileFacts(
        {
          path: `${escapeGlob(folder)}{,/${isOwnMachineOnly ? ownId : MACHINE_ID}}/*.journal*`,
          topic: "",
          fields: {},
          excludePaths: [],
        },
        ofJournal,
      ),
    ),
  );
  const args = ["--no-pager", "--lines=1", ...filtersOf(journal)];
  const result = await outputOf(
    "journalctl",
    [...args, "--quiet", "--output=json", "--output-fields=PRIORITY"],
    probe,
  ).then(
    (text) => ({ hasMessages: text.trim() !== "" }),
    (error: unknown) => ({
      isMissing: errorCode(error) === "ENOENT",
      message: errorMessage(error).trim().split("\n").at(-1) ?? "",
    }),
  );
  probe.signal.throwIfAborted();
  return { path, folders: roots.map(({ folder }) => folder), files, args, result };
}

function filtersOf({ units = [], identifiers = [], priority, directory }: Journal): readonly string[] {
  return [
    ...(directory === undefined ? [] : [`--directory=${directory}`]),
    ...units.map((unit) => `--unit=${unit}`),
    ...identifiers.map((identifier) => `--identifier=${identifier}`),
    ...(priority === undefined ? [] : [`--priority=${priority}`]),
  ];
}
