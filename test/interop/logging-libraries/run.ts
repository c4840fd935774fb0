import path from "node:path";
import { parseArgs } from "node:util";
import { DependencyError } from "../../../scripts/build/dependency-cache.js";
import { openClient } from "../../support/harness.ts";
import { freePort, spawnBin, temporaryFolder } from "../../support/process.ts";
import { describe, HEADING, isPassing } from "./report.ts";
import { commandOf } from "./runtimes.ts";
import { type TrialContext, tryWriter } from "./trial.ts";
import { WRITERS } from "./writers.ts";

/**
 * Runs logging libraries that rotate their own files against a real agent, which is stopped and killed meanwhile. Exits
 * with 1 if a line is missing, duplicated or out of order, if the agent reports a false problem, or if a writer cannot
 * run.
 *
 *   node test/interop/logging-libraries/run.ts                         all writers
 *   node test/interop/logging-libraries/run.ts --only logback,pino     writers with these name prefixes
 *   node test/interop/logging-libraries/run.ts --list
 */
const ONLY = "only";
const { values } = parseArgs({
  options: {
    [ONLY]: { type: "string" },
    list: { type: "boolean", default: false },
    /** Keeps logs, output and data folders here. */
    keep: { type: "string" },
    /** The first of three consecutive ports on 127.0.0.1. Defaults to free ports. */
    port: { type: "string" },
  },
});

const names = values[ONLY]?.split(",");
const chosen = WRITERS.filter(({ name }) => names?.some((start) => name.startsWith(start)) ?? true);
if (chosen.length === 0) throw new Error(`No writer's name begins with ${values[ONLY]}: see --list`);

if (values.list) for (const { name, live, pattern } of chosen) console.log(`${name}: ${live}, ${pattern}`);
else process.exitCode = await runAll();

async function runAll(): Promise<number> {
  const folder = values.keep === undefined ? temporaryFolder("writers") : path.resolve(values.keep);
  const port = async (index: number) =>
    values.port === undefined ? freePort() : Number(values.port) + index;
  const endpoint = `http://127.0.0.1:${await port(0)}`;
  const ports = [await port(1), await port(2)];
  const storeArgs = ["--data-dir", path.join(folder, "store"), "--listen-peer-urls", "http://127.0.0.1:0"];
  storeArgs.push("--listen-client-urls", endpoint, "--advertise-client-urls", endpoint);
  await using _store = await spawnBin("logstore", storeArgs, { readyLine: "ready to serve client requests" });
  const client = openClient(endpoint);
  const counts = { right: 0, wrong: 0, notRun: 0 };
  try {
    console.log(HEADING);
    for (const writer of chosen) {
      const context: TrialContext = { folder: path.join(folder, writer.name), client, endpoint, ports };
      try {
        for (const outcome of await tryWriter(writer, await commandOf(writer), context)) {
          counts[isPassing(outcome) ? "right" : "wrong"] += 1;
          console.log(describe(outcome));
        }
      } catch (error) {
        counts.notRun += 1;
        const reason = error instanceof Error ? error.message : String(error);
        const printed = error instanceof DependencyError ? error.output : "";
        console.log(`${writer.name} was not run: ${reason}\n${printed}`.trimEnd());
      }
    }
  } finally {
    client.close();
  }
  console.log(`${counts.right} entries right, ${counts.wrong} wrong; ${counts.notRun} writers not run`);
  return counts.wrong + counts.notRun === 0 ? 0 : 1;
}
