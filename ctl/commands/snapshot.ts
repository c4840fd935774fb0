import { type Command, InvalidArgumentError } from "commander";
import { countOption } from "../cli/flags.ts";
import type { Session } from "../cli/session.ts";
import { UsageError } from "../errors.ts";
import type { RestoreFlags } from "../maintenance/snapshot/restore.ts";

const DEFAULT_PEER_URL = "http://localhost:2380";

/** etcdctl's `snapshot save`, and etcdutl's `snapshot status | restore`. Each is imported on demand. */
export function addSnapshot(program: Command, session: Session): void {
  const snapshot = program.command("snapshot").description("Saves, checks and restores backups");
  snapshot
    .command("save")
    // etcdctl has no `snapshot status`, so `s` is unambiguous there.
    .alias("s")
    .description("Saves the state of one member into a file")
    .usage("<filename>")
    .argument("[filename...]")
    .action(async (words: readonly string[]) => {
      const path = onlyFile(words, "snapshot save expects one argument <filename>");
      const { save } = await import("../maintenance/snapshot/save.ts");
      // A large snapshot is slow, so only an explicit --command-timeout applies.
      const hasDeadline = () => program.getOptionValueSource("commandTimeout") !== "default";
      await save(session, { path, hasDeadline });
    });
  snapshot
    .command("status")
    .description("Checks a snapshot, and prints its hash, revision, number of keys, size and version")
    .usage("<filename>")
    .argument("[filename...]")
    .action(async (words: readonly string[]) => {
      const path = onlyFile(words, "snapshot status requires exactly one argument");
      await (await import("../maintenance/snapshot/status.ts")).status(session, path);
    });
  snapshot
    .command("restore")
    .description("Makes the data folder for one member of a new cluster from a snapshot")
    .usage("<filename> --data-dir <folder> [options]")
    .argument("[filename...]")
    .option("--data-dir <folder>", "the new data folder, absent or empty (default: <name>.etcd)", "")
    .option("--name <name>", "the name of this member", "default")
    .option("--initial-cluster <list>", "all members of the new cluster", `default=${DEFAULT_PEER_URL}`)
    .option("--initial-cluster-token <token>", "goes into the ids of the new cluster", "etcd-cluster")
    .option("--initial-advertise-peer-urls <list>", "where the others reach this member", DEFAULT_PEER_URL)
    .option("--skip-hash-check", "ignore the SHA-256, which a file from a data folder does not have", false)
    .option(
      "--bump-revision <number>",
      "raise the revision by this much; needs --mark-compacted",
      unsigned,
      0,
    )
    .option("--mark-compacted", "refuse reads and watches below the raised revision", false)
    .option("--wal-dir <folder>", "folder for the write-ahead log; default: in the data folder", "")
    .option(
      "--initial-memory-map-size <bytes>",
      "has no effect; for scripts that were written for etcdutl",
      unsigned,
    )
    .action(async (words: readonly string[], flags: RestoreFlags) => {
      const path = onlyFile(words, "snapshot restore requires exactly one argument");
      await (await import("../maintenance/snapshot/restore.ts")).restore(session, path, flags);
    });
}

function onlyFile([path, ...more]: readonly string[], usageMessage: string): string {
  if (path === undefined || more.length > 0) throw new UsageError(usageMessage);
  return path;
}

function unsigned(text: string): number {
  const number = countOption(text);
  if (number < 0) throw new InvalidArgumentError("expected 0 or more");
  return number;
}
