import { writeFileSync } from "node:fs";
import path from "node:path";
import { ensureGoProgram } from "../../support/deps/language-packages.js";
import { type RunningProcess, startProcess, temporaryFolder } from "../../support/process.ts";
import { here } from "./programs.ts";
import { pointedAt, snippet, type TopicRef } from "./snippets.ts";
import { LONG_WAIT } from "./topics.ts";

/** Starts the OpenTelemetry Collector with the config under `heading` in the docs, exporting to local `port`. */
export async function startCollector(
  heading: string,
  place: TopicRef,
  port: number,
): Promise<RunningProcess> {
  const folder = temporaryFolder("collector");
  const config = pointedAt(snippet(heading), place).replace(
    /(?<=http:\/\/)localhost:\d+/,
    `127.0.0.1:${port}`,
  );
  writeFileSync(path.join(folder, "read.yaml"), config);
  // The Collector's own metrics would bind a fixed port.
  writeFileSync(path.join(folder, "no-metrics.yaml"), "service: { telemetry: { metrics: { level: none } } }");
  return startProcess(
    await ensureGoProgram(here("collector")),
    ["--config=read.yaml", "--config=no-metrics.yaml"],
    {
      cwd: folder,
      readyLine: "Everything is ready",
      readyTimeoutMs: LONG_WAIT.timeoutMs,
    },
  );
}
