import { invariant } from "../../base/invariant.ts";
import { type Entry, type EntryOf, kindOf } from "../../conf/collect/entry.ts";
import { KINDS, type Kind } from "../../conf/collect/inputs/kinds.ts";
import { openFileInput } from "./file/input.ts";
import type { InputCommands, InputDeps, InputKind } from "./input.ts";
import { openJournalInput } from "./journal/lazy-journal.ts";
import { openSyslogInput } from "./syslog/lazy-syslog.ts";
import type { DetachedWork, Sender, StartTask } from "./task.ts";

/** One row for each kind in conf/collect/inputs/kinds.ts. Only the file input is loaded with the agent. */
const INPUT_KINDS: { readonly [K in Kind]: InputKind<EntryOf<K>> } = {
  file: {
    open: openFileInput,
    commands: async () => (await import("./file/commands/commands.ts")).FILE_COMMANDS,
  },
  journal: {
    open: openJournalInput,
    commands: async () => (await import("./journal/commands/commands.ts")).JOURNAL_COMMANDS,
  },
  syslog: {
    open: openSyslogInput,
    commands: async () => (await import("./syslog/commands/commands.ts")).SYSLOG_COMMANDS,
  },
};

export function openInputs(deps: InputDeps): {
  readonly startTask: StartTask<Entry, Sender>;
  readonly detachedWork: readonly DetachedWork[];
} {
  const inputs = new Map(KINDS.map((kind) => [kind, inputKind(kind).open(deps)]));
  return {
    startTask(entry, sender) {
      const input = inputs.get(kindOf(entry));
      invariant(input !== undefined, "every kind has an input");
      return input.start(entry, sender);
    },
    detachedWork: [...inputs.values()].flatMap((input) => input.detachedWork ?? []),
  };
}

export async function commandsOf(kind: Kind): Promise<InputCommands<Entry>> {
  return (await inputKind(kind).commands?.()) ?? {};
}

export async function allCommands(): Promise<ReadonlyMap<Kind, InputCommands<Entry>>> {
  return new Map(await Promise.all(KINDS.map(async (kind) => [kind, await commandsOf(kind)] as const)));
}

/** Pass a row's methods only entries of the same kind: the compiler does not check that. */
function inputKind(kind: Kind): InputKind<Entry> {
  return INPUT_KINDS[kind];
}
