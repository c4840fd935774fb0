import process from "node:process";
import { type RunOptions, run } from "node:test";
import type { Pass } from "./plan.ts";
import { Report } from "./report.ts";

export interface PassOptions extends Pick<RunOptions, "concurrency" | "timeout" | "execArgv"> {
  readonly globalSetupPath?: string;
  readonly isVerbose: boolean;
  /** A test that blocks its event loop can't time out. So the files are killed if no test has ended for this long. */
  readonly stallMsMax: number;
}

/** Runs the passes in order, and prints one report. Paths are relative to the working directory. Returns whether all tests have passed. */
export async function runPasses(
  passes: readonly Pass[],
  { isVerbose, stallMsMax, ...options }: PassOptions,
): Promise<boolean> {
  const report = new Report({ cwd: process.cwd(), isVerbose, write: (text) => process.stdout.write(text) });
  for (const { groups, filter } of passes) {
    const stop = new AbortController();
    const stall = setTimeout(
      () => stop.abort(new Error(`No test has ended for ${stallMsMax} ms`)),
      stallMsMax,
    );
    const interrupt = (signal: NodeJS.Signals): void => {
      process.stdout.write(`\nInterrupted by ${signal}\n`);
      report.finish();
      stop.abort();
      process.exit(1);
    };
    process.on("SIGINT", interrupt).on("SIGTERM", interrupt);
    const events = run({
      ...options,
      ...filter,
      files: groups.flatMap(({ files }) => files),
      signal: stop.signal,
    });
    events.on("test:complete", () => stall.refresh());
    await report.follow(groups, events);
    clearTimeout(stall);
    process.off("SIGINT", interrupt).off("SIGTERM", interrupt);
  }
  return report.finish();
}
