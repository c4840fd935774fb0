import type { TestContext } from "node:test";
import { Tally } from "../../../../ctl/fleet/verify/tally.ts";
import { LineSearch } from "../../../../logagent/history/line-search.ts";
import { WithheldRecords } from "../../../../logagent/history/withheld-records.ts";
import { Redactor } from "../../../../logagent/pipeline/redact/redactor.ts";
import { ContainerPipeline } from "../../../../logagent/pipeline/rules/container-pipeline.ts";
import { LinePipeline } from "../../../../logagent/pipeline/rules/line-pipeline.ts";
import { RecordPipeline } from "../../../../logagent/pipeline/rules/record-pipeline.ts";
import type { Checkpoint } from "../../../../logagent/state/checkpoints/checkpoint.ts";
import { CheckpointStore } from "../../../../logagent/state/checkpoints/checkpoint-store.ts";
import { SkipJournal } from "../../../../logagent/state/checkpoints/skip-journal.ts";
import { DeliveryLog } from "../../../../logagent/state/deliveries/delivery-log.ts";
import { SelectionLog } from "../../../../logagent/state/deliveries/selection-log.ts";
import { DyingDisk } from "../dying-disk.ts";
import type { Fault } from "../faults.ts";

type Mock = TestContext["mock"];

const LF = 10;
const BUFFER_FOLDER = /\/disk-buffer$/;

/** Deliberate bugs in the rules, the queries, the new file IDs and the syncs, by name. */
export const FAULTS: Readonly<Record<string, Fault>> = {
  "container rows that are not joined": (mock) =>
    mock.method(ContainerPipeline.prototype, "formatOf", () => "none"),
  "a stack trace that is cut off": (mock) => {
    const { run } = LinePipeline.prototype;
    mock.method(
      LinePipeline.prototype,
      "run",
      function (this: LinePipeline, ...args: Parameters<typeof run>) {
        const output = run.apply(this, args);
        const { bytes, count, starts, ends } = output.spans;
        for (const [record, start] of starts.subarray(0, count).entries()) {
          const length = bytes.subarray(start, ends[record]).indexOf(LF);
          if (length !== -1) ends[record] = start + length;
        }
        return output;
      },
    );
  },
  "lines that are not parsed": (mock) => mock.method(RecordPipeline.prototype, "select", () => true),
  "a filter that drops nothing": (mock) =>
    mock.method(RecordPipeline.prototype, "textFilterOf", () => undefined),
  "a filter that drops everything": (mock) =>
    mock.method(RecordPipeline.prototype, "fieldFilterOf", () => "excludeWhen"),
  "a route that is not taken": (mock) => mock.method(RecordPipeline.prototype, "route", () => undefined),
  "a secret that is not masked": (mock) => mock.method(Redactor.prototype, "redact", () => true),
  "a former sample rate that is forgotten": (mock) =>
    mock.method(SelectionLog.prototype, "get", () => undefined),
  "a skipped range that is forgotten": (mock) =>
    mock.method(SkipJournal.prototype, "skipsOf", async () => []),
  "a replay that leaves out withheld lines": (mock) =>
    mock.method(WithheldRecords.prototype, "has", () => false),
  "a replay that repeats shipped lines": (mock) => mock.method(WithheldRecords.prototype, "has", () => true),
  "a replay that ignores the timestamps of lines": (mock) =>
    mock.method(LineSearch.prototype, "firstMs", () => undefined),
  "a delivery that is not logged": (mock) => mock.method(DeliveryLog.prototype, "add", () => undefined),
  "a verification that confirms any count": (mock) => mock.getter(Tally.prototype, "matches", () => true),
  "a new file ID that orphans the disk buffer": (mock) => forgetAtRenewal(mock, "streamId"),
  "a new file ID that orphans the delivery log": (mock) => forgetAtRenewal(mock, "formerIds"),

  "a copy in the disk buffer that is not synced": (mock) => skipSync(mock, /\/disk-buffer\/\w+$/),
  "a disk buffer whose folder is not synced": (mock) => skipFolderSync(mock, BUFFER_FOLDER),
  "a skip journal that is not synced": (mock) => skipSync(mock, /\/skipped\/\w+$/),
  "a skip journal whose folder is not synced": (mock) => skipFolderSync(mock, /\/skipped$/),
  "a delivery log that is not synced": (mock) => skipSync(mock, /\/deliveries\.jsonl$/),
  "recent deliveries that are not synced": (mock) => skipSync(mock, /\/deliveries\.recent\./),
  "former rules that are not synced": (mock) => skipSync(mock, /\/selections\./),
  "a loss journal that is not synced": (mock) => skipSync(mock, /\/losses\.jsonl$/),
};

function forgetAtRenewal(mock: Mock, field: keyof Checkpoint): void {
  const { renewIds } = CheckpointStore.prototype;
  mock.method(CheckpointStore.prototype, "renewIds", function (this: CheckpointStore) {
    renewIds.call(this);
    for (const checkpoint of this.all()) Reflect.deleteProperty(checkpoint, field);
  });
}

export function skipSync(mock: Mock, paths: RegExp): void {
  const { open } = DyingDisk.prototype;
  mock.method(
    DyingDisk.prototype,
    "open",
    async function (this: DyingDisk, ...args: Parameters<typeof open>) {
      const file = await open.apply(this, args);
      return paths.test(args[0]) ? { ...file, sync: async () => undefined } : file;
    },
  );
}

function skipFolderSync(mock: Mock, folders: RegExp): void {
  const { syncFolder } = DyingDisk.prototype;
  mock.method(DyingDisk.prototype, "syncFolder", async function (this: DyingDisk, folder: string) {
    if (!folders.test(folder)) await syncFolder.call(this, folder);
  });
}
