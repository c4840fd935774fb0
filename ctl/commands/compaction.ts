import type { Command } from "commander";
import type { Session } from "../cli/session.ts";
import { verbWithArguments } from "../cli/verbs.ts";
import { parseCount } from "../format/go-text.ts";

/** `compaction [options] <revision>` */
export function addCompaction(program: Command, session: Session): void {
  const command = verbWithArguments(program, {
    name: "compaction",
    description: "Discard the key history before a revision",
    takes: ["revision"],
    usageMessage: "compaction command needs 1 argument",
  }).option("--physical", "wait until the old revisions are removed from the database", false);
  command.action(async (text: string) => {
    const revision = parseCount(text);
    const client = await session.client();
    const { physical } = command.opts<{ readonly physical: boolean }>();
    await client.compact(revision, { physical, signal: session.signal });
    session.io.out(`compacted revision ${revision}\n`);
  });
}
