import type { Command } from "commander";
import type { Session } from "../cli/session.ts";
import type { CheckFlags } from "../maintenance/check/check-run.ts";
import { loadOf } from "../maintenance/check/loads.ts";

type Flags = CheckFlags & { readonly load: string };

/** `check perf | datascale`. Both are imported on demand. */
export function addCheck(program: Command, session: Session): void {
  const check = program.command("check").description("Puts load on the store, and tells how it fares");
  const verb = (name: string, description: string): Command =>
    check
      .command(name)
      .description(description)
      .option("--load <size>", "s (small), m (medium), l (large) or xl (xLarge)", "s")
      .option(
        "--prefix <key>",
        "its keys begin with this; it deletes them at the end",
        `/etcdctl-check-${name}/`,
      )
      .option("--auto-compact", "compact the whole history at the end", false)
      .option("--auto-defrag", "defragment each endpoint at the end", false);
  verb("perf", "Writes for a minute, and evaluates throughput and latency").action(async (flags: Flags) => {
    const load = loadOf(flags.load);
    await (await import("../maintenance/check/perf.ts")).checkPerf(session, load, flags);
  });
  verb("datascale", "Writes many keys, and tells how much memory the first endpoint needs for them").action(
    async (flags: Flags) => {
      const load = loadOf(flags.load);
      await (await import("../maintenance/check/datascale.ts")).checkDatascale(session, load, flags);
    },
  );
}
