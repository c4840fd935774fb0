import { hash } from "node:crypto";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { systemClock } from "../../../../base/async/clock.ts";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { countWithheld } from "../../../../logagent/history/backlog.ts";
import { pollLostSkips } from "../../../../logagent/history/lost-skips.ts";
import { runReplay } from "../../../../logagent/history/run-replay.ts";
import type { Sending } from "../../../../logagent/history/send-source.ts";
import { selectionOf } from "../../../../logagent/pipeline/rules/selection.ts";
import type { SinkRuntime } from "../../../../logagent/runtime/sink-runtime.ts";
import { SkipJournal } from "../../../../logagent/state/checkpoints/skip-journal.ts";
import { DeliveryLog } from "../../../../logagent/state/deliveries/delivery-log.ts";
import { Ledger } from "../../../../logagent/state/losses/ledger.ts";
import { MemorySink } from "../../../support/fakes/memory-sink.ts";
import type { Running } from "../../../support/source-fixture.ts";
import { openFixture } from "../../../support/ticking-fixture.ts";

const HOUR_MS = 3_600_000;

/** One log with numbered lines of 100 bytes. The clock starts `agoMs` before the kernel's. */
export async function openLog(agoMs = 0) {
  const fixture = await openFixture();
  const { clock, checkpoints, logger } = fixture;
  clock.wallOffsetMs -= agoMs;
  const path = fixture.path("a.log");
  const openDeliveries = (hasCheckpoints: boolean) =>
    DeliveryLog.open({
      folder: checkpoints.folder,
      disk: checkpoints.disk,
      hasCheckpoints,
      offsetOf: (id) => checkpoints.get(id)?.offset,
      clock,
      logger,
    });
  let deliveries = await openDeliveries(false);
  let running: Running | undefined;
  const written: string[] = [];
  const tick = (ms: number) => fixture.tick(running!, ms);
  return {
    fixture,
    path,
    tick,
    /** Makes the delivery log name these rules, as 0.4.0 stored them, whatever the entry has. */
    async logRulesAs(rules: Partial<FileEntry>) {
      const text = JSON.stringify(selectionOf(fixture.entry({ ...rules, path })));
      writeFileSync(
        join(checkpoints.folder, "selections.json"),
        JSON.stringify({ version: 1, selections: [text] }),
      );
      deliveries = await openDeliveries(false);
      deliveries.selections.idOf = () => hash("sha256", text, "base64url").slice(0, 12);
    },
    write(count: number, start = new Date(clock.wallMs()).toISOString(), file = path) {
      const lines = Array.from({ length: count }, (_, n) =>
        `${start} n=${written.length + n} `.padEnd(99, "."),
      );
      written.push(...lines);
      appendFileSync(file, `${lines.join("\n")}\n`);
    },
    async collect(rules: Partial<FileEntry>) {
      if (running !== undefined) await fixture.stop(running);
      running = fixture.start({ path, ...rules }, { deliveries });
      await tick(1000);
    },
    async saveDeliveryLog() {
      deliveries.closeSegments();
      await deliveries.flush();
    },
    /** Without `beginsNow`, the lost segments are a gap. */
    async loseDeliveryLog({ beginsNow }: { beginsNow: boolean }) {
      deliveries = await openDeliveries(beginsNow);
      return deliveries;
    },
    /** The withheld lines among the first `count`. */
    withheld: (count?: number) => [
      ...new Set(written.slice(0, count)).difference(new Set(fixture.sink.lines())),
    ],
    countWithheld: () =>
      countWithheld({ checkpoints, deliveries } as SinkRuntime, { signal: new AbortController().signal }),
    /** The skipped lines that are reported as lost, after more polls. */
    async lost({ polls = 3, hasEntry = true } = {}) {
      const { context } = running!;
      const runtime = {
        checkpoints,
        scanned: new Map(hasEntry ? [[context.entry.path, context]] : []),
        folders: context.deps.scans.folders,
        sink: { deps: { logger } },
        supervisor: { tasks: [] },
      } as unknown as SinkRuntime;
      for (let poll = 0; poll < polls; poll += 1) {
        await tick(2000);
        await pollLostSkips(runtime, { signal: new AbortController().signal });
      }
      return checkpoints.skips.linesLost;
    },
    /** The skip journal as a new process finds it, if the checkpoints are gone. */
    async reloadSkips() {
      await checkpoints.persisted();
      const { folder, disk } = checkpoints;
      const skips = new SkipJournal({
        folder,
        disk,
        clock,
        offsetOf: () => undefined,
        streamsInUse: () => new Set(["other"]),
      });
      await skips.load();
      return skips;
    },
    /** `known` is the progress to start from, and is updated. */
    async replay(
      more = {},
      known = {},
      { sink = new MemorySink(), signal = new AbortController().signal } = {},
    ) {
      Object.assign(sink, {
        deps: { clock: systemClock },
        abandon: () => undefined,
      });
      const progress = Object.assign(known, {
        bytes: 0,
        records: 0,
        notes: [],
        problems: [],
        finished: [],
        ...known,
      });
      const scanned = new Map([[running!.context.entry.path, running!.context]]);
      await runReplay({
        id: "r",
        request: {
          sinceMs: clock.wallMs() - HOUR_MS,
          untilMs: clock.wallMs() + 1,
          isWithheld: true,
          ...more,
        },
        runtime: {
          ledger: new Ledger(),
          name: "default",
          mounts: fixture.deps.scans.mounts,
          scanned,
          checkpoints,
          deliveries,
          sink,
          supervisor: { tasks: [] },
        },
        clock: systemClock,
        progress,
        signal,
        missingTopics: async () => [],
        onTopics: () => undefined,
      } as unknown as Sending).catch((error) => {
        if (!signal.aborted) throw error;
      });
      return {
        lines: sink.lines(),
        notes: progress.notes.join("\n"),
        problems: progress.problems.join("\n"),
      };
    },
    async [Symbol.asyncDispose]() {
      await fixture.stop(running!);
      await fixture[Symbol.asyncDispose]();
    },
  };
}
