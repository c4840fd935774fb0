import { type Command, InvalidArgumentError } from "commander";
import { countOption } from "../cli/flags.ts";
import type { Session } from "../cli/session.ts";
import { UsageError } from "../errors.ts";
import type { RestoreFlags } from "../maintenance/snapshot/restore.ts";

const DEFAULT_PEER_URL = "http://localhost:2380";

/** etcdctl's `snapshot save`, and etcdutl's `snapshot status | restore`. Each is imported on demand. */
export function addSnapshot(program: Command, session: Session): void {
  const snapshot = program.command("snapshot").description("Save, verify and restore backups");
  snapshot
    .command("save")
    // etcdctl has no `snapshot status`, so `s` is unambiguous there.
    .alias("s")
    .description("Save a snapshot of one member to a file")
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
    .description("Verify a snapshot, and print its hash, revision, key count, size and version")
    .usage("<filename>")
    .argument("[filename...]")
    .action(async (words: readonly string[]) => {
      const path = onlyFile(words, "snapshot status requires exactly one argument");
      await (await import("../maintenance/snapshot/status.ts")).status(session, path);
    });
  snapshot
    .command("restore")
    .description("Restore a snapshot into the data directory of one member of a new cluster")
    .usage("<filename> --data-dir <dir> [options]")
    .argument("[filename...]")
    .option(
      "--data-dir <dir>",
      "new data directory, which must be empty or not exist (default: <name>.etcd)",
      "",
    )
    .option("--name <name>", "name of this member", "default")
    .option(
      "--initial-cluster <list>",
      "all members of the new cluster, as <name>=<peer URL>,…",
      `default=${DEFAULT_PEER_URL}`,
    )
    .option(
      "--initial-cluster-token <token>",
      "token that the new cluster and member IDs are derived from",
      "etcd-cluster",
    )
    .option(
      "--initial-advertise-peer-urls <list>",
      "URLs that other members use to reach this member",
      DEFAULT_PEER_URL,
    )
    .option(
      "--skip-hash-check",
      "skip the SHA-256 check; required for a file copied from a data directory",
      false,
    )
    .option(
      "--bump-revision <number>",
      "increase the revision by this amount (requires --mark-compacted)",
      unsigned,
      0,
    )
    .option(
      "--mark-compacted",
      "mark the new revision as compacted, so that reads and watches of earlier revisions fail",
      false,
    )
    .option("--wal-dir <dir>", "directory for the write-ahead log (default: in the data directory)", "")
    .option("--initial-memory-map-size <bytes>", "ignored; accepted for compatibility with etcdutl", unsigned)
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
