import type { Command } from "commander";
import type { DowngradeAction } from "../../store/client/types.ts";
import type { Session } from "../cli/session.ts";
import { UsageError } from "../errors.ts";

/** `downgrade validate | enable | cancel`. Useful only with etcd: `logstore` rejects every version. */
export function addDowngrade(program: Command, session: Session): void {
  const downgrade = program
    .command("downgrade")
    .description("Downgrade an etcd cluster to the previous version (etcd only)");
  const request = async (action: DowngradeAction, version: string): Promise<void> => {
    const write = session.writer("downgrade");
    const { cluster } = await session.client();
    write(action, await cluster.downgrade(action, { version, signal: session.signal }));
  };
  for (const [action, description] of [
    ["validate", "Check whether the cluster can be downgraded to a version"],
    ["enable", "Start a downgrade, so that members of the older version can join"],
  ] as const) {
    downgrade
      .command(action)
      .description(description)
      .usage("<TARGET_VERSION>")
      .argument("[version...]")
      .action((words: readonly string[]) => request(action, onlyVersion(words)));
  }
  downgrade
    .command("cancel")
    .description("Cancel a downgrade that is in progress")
    .action(() => request("cancel", ""));
}

function onlyVersion([version, ...more]: readonly string[]): string {
  if (version === undefined) throw new UsageError("TARGET_VERSION not provided");
  if (more.length > 0) throw new UsageError("too many arguments");
  if (version === "") throw new UsageError("target version not provided");
  return version;
}
