import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { isFileEntry } from "../../../conf/collect/entry.ts";
import { interpolateEntry } from "../../../conf/collect/interpolate.ts";
import { POD_PLACEHOLDERS } from "../../../conf/collect/pod-variables.ts";
import { PodCache } from "../../../logagent/inputs/file/metadata/pod-cache.ts";
import { openMetadataSource } from "../../../logagent/inputs/file/metadata/sources.ts";
import { HeldFiles } from "../../../logagent/inputs/file/registry/held-files.ts";
import { tailStatus } from "../../../logagent/inputs/file/status.ts";
import { TailSource } from "../../../logagent/inputs/file/tail-source.ts";
import { SourceContext } from "../../../logagent/inputs/file/task/context.ts";
import type { StopGoal } from "../../../logagent/inputs/stop-goal.ts";
import type { LossRecord } from "../../../logagent/state/losses/loss.ts";
import { criLines, podLog } from "../../support/fakes/api-pod.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";
import { type FixtureOptions, type Running, SourceFixture } from "../../support/source-fixture.ts";
import { ApiServer } from "./api-server.ts";

/** Runs the real file input, disk buffer, pod cache and watch on real files. The caller plays the kubelet. */
export async function startNode(fields: object, options: FixtureOptions = {}) {
  const fixture = await SourceFixture.open({ bufferBytesMax: 1024 ** 2, ...options });
  const api = new ApiServer(fixture.clock);
  const random = seededRandom(options.seed ?? 1);
  const path = fixture.path("var/log/pods/*/*/*.log");
  const logOf = (pod: string) => fixture.path(podLog(pod));
  const held = new HeldFiles();
  let goal: StopGoal | undefined;
  let rotations = 0;
  fixture.clock.wallOffsetMs = Date.now();
  fixture.owners.add(path);

  async function start(changes: object): Promise<Running> {
    const written = fixture.entry({ path, container: "cri", ...fields, ...changes });
    const { entry, refusal } = interpolateEntry(written, POD_PLACEHOLDERS);
    assert.ok(isFileEntry(entry) && refusal === undefined, refusal);
    const cache = await PodCache.open({
      ...fixture.deps,
      disk: fixture.disk,
      path: join(fixture.folder, "pods.json"),
      nodeName: "node1",
      random,
      client: (...request) => api.request(...request),
    });
    const context = new SourceContext(entry, {
      ...fixture.deps,
      held: held.size > 0 ? held : undefined,
      stopGoal: () => goal,
      openMetadata: (one) => openMetadataSource(one, cache),
    });
    await nextTurn();
    return { context, source: new TailSource(context) };
  }

  async function stop(): Promise<void> {
    await fixture.stop(running);
    await running.context.metadata?.close?.();
    await fixture.registry.shutDown();
  }

  let running = await start({});
  return {
    api,
    fixture,
    logOf,
    /** What a standby hands to the next agent. */
    held,
    write(pod: string, line: string): void {
      mkdirSync(dirname(logOf(pod)), { recursive: true });
      appendFileSync(logOf(pod), criLines(line));
    },
    /** Returns the path of the rotated file. */
    rotate(pod: string): string {
      const rotated = `${logOf(pod)}.20261201-0900${String(rotations++).padStart(2, "0")}`;
      renameSync(logOf(pod), rotated);
      appendFileSync(logOf(pod), "");
      return rotated;
    },
    deletePod(pod: string): void {
      api.delete(pod);
      rmSync(dirname(dirname(logOf(pod))), { recursive: true });
    },
    async run(ms: number, stepMs = 1_000): Promise<void> {
      for (let passedMs = 0; passedMs < ms; passedMs += stepMs) {
        fixture.clock.advance(stepMs);
        await nextTurn();
        await fixture.step(running);
      }
    },
    async restart(changes: object = {}, whileStopped?: () => unknown): Promise<void> {
      await stop();
      await fixture.checkpoints.close();
      await whileStopped?.();
      await fixture.openCheckpoints();
      running = await start(changes);
    },
    catchUp(kind: StopGoal["kind"]) {
      goal ??= { kind, untilMs: Number.POSITIVE_INFINITY };
      return running.source.catchUp();
    },
    records: () => fixture.sink.lines(),
    losses: () => fixture.logged.flatMap(({ loss }) => (loss as LossRecord | undefined) ?? []),
    problems: () => tailStatus("running", running.context, running.source).problems,
    async [Symbol.asyncDispose](): Promise<void> {
      await stop();
      await fixture[Symbol.asyncDispose]();
    },
  };
}
