import type { Command } from "commander";
import type { Session } from "../cli/session.ts";
import type { CheckFlags } from "../maintenance/check/check-run.ts";
import { loadOf } from "../maintenance/check/loads.ts";

type Flags = CheckFlags & { readonly load: string };

/** `check perf | datascale`. Both are imported on demand. */
export function addCheck(program: Command, session: Session): void {
  const check = program.command("check").description("Run a load test against the store");
  const verb = (name: string, description: string): Command =>
    check
      .command(name)
      .description(description)
      .option("--load <size>", "workload size: s (small), m (medium), l (large) or xl (xLarge)", "s")
      .option(
        "--prefix <key>",
        "prefix for the test keys, which are deleted afterwards",
        `/etcdctl-check-${name}/`,
      )
      .option("--auto-compact", "compact the entire key history after the test", false)
      .option("--auto-defrag", "defragment each endpoint after the test", false);
  verb("perf", "Write keys for one minute, and check throughput and latency").action(async (flags: Flags) => {
    const load = loadOf(flags.load);
    await (await import("../maintenance/check/perf.ts")).checkPerf(session, load, flags);
  });
  verb("datascale", "Write many keys, and report how much memory they use on the first endpoint").action(
    async (flags: Flags) => {
      const load = loadOf(flags.load);
      await (await import("../maintenance/check/datascale.ts")).checkDatascale(session, load, flags);
    },
  );
}
