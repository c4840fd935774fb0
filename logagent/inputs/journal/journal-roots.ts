import { JOURNAL_DIRECTORY_DEFAULT } from "../../../conf/collect/inputs/journal.ts";

/** Where journald keeps what ends with the boot. */
const VOLATILE_DIRECTORY = "/run/log/journal";
export const MACHINE_ID_FILE = "/etc/machine-id";

/** A folder that holds a journal, or folders of machines that do. */
export interface JournalRoot {
  readonly folder: string;
  /** True: the folders of other machines in it do not belong to the journal. */
  readonly isOwnMachineOnly: boolean;
}

/** Without a directory it is the journal of this machine. */
export function journalRoots(directory: string | undefined): readonly JournalRoot[] {
  if (directory !== undefined) return [{ folder: directory, isOwnMachineOnly: false }];
  return [
    { folder: JOURNAL_DIRECTORY_DEFAULT, isOwnMachineOnly: true },
    { folder: VOLATILE_DIRECTORY, isOwnMachineOnly: false },
  ];
}

/** The name of this machine's folder, from the text of {@link MACHINE_ID_FILE}. Undefined: the machine has no id yet. */
export function machineIdIn(text: string): string | undefined {
  return /^[0-9a-f]{32}$/.exec(text.trim())?.[0];
}
