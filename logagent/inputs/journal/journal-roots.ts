import { JOURNAL_DIRECTORY_DEFAULT } from "../../../conf/collect/inputs/journal.ts";

/** journald's volatile storage, which is lost at reboot. */
const VOLATILE_DIRECTORY = "/run/log/journal";
export const MACHINE_ID_FILE = "/etc/machine-id";

/** A folder that contains journal files, or machine ID subfolders that do. */
export interface JournalRoot {
  readonly folder: string;
  /** Whether the subfolders of other machines are ignored. */
  readonly isOwnMachineOnly: boolean;
}

/** Without a directory, this is the local journal. */
export function journalRoots(directory: string | undefined): readonly JournalRoot[] {
  if (directory !== undefined) return [{ folder: directory, isOwnMachineOnly: false }];
  return [
    { folder: JOURNAL_DIRECTORY_DEFAULT, isOwnMachineOnly: true },
    { folder: VOLATILE_DIRECTORY, isOwnMachineOnly: false },
  ];
}

/** Parses the contents of {@link MACHINE_ID_FILE}. Returns undefined if the machine has no ID yet. */
export function machineIdIn(text: string): string | undefined {
  return /^[0-9a-f]{32}$/.exec(text.trim())?.[0];
}
