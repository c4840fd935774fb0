import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import type { TestContext } from "node:test";
import { AckedRanges } from "../../../logagent/inputs/file/context/acked-ranges.ts";
import { SourceContext } from "../../../logagent/inputs/file/context/source-context.ts";
import { MountTable } from "../../../logagent/inputs/file/disk/mount-table.ts";
import { FolderView } from "../../../logagent/inputs/file/finding/folder-view.ts";
import { Cursor } from "../../../logagent/inputs/file/held/cursor.ts";
import { HeldFiles } from "../../../logagent/inputs/file/held/held-files.ts";
import { TailedFile } from "../../../logagent/inputs/file/held/tailed-file.ts";
import { hashHead } from "../../../logagent/inputs/file/identity/file-hash.ts";
import { WrittenEnd } from "../../../logagent/inputs/file/identity/written-end.ts";
import { Lane } from "../../../logagent/inputs/file/lanes/lane.ts";
import { Lanes } from "../../../logagent/inputs/file/lanes/lanes.ts";
import { NO_BYTES } from "../../../logagent/state/checkpoints/checkpoint.ts";
import type { CheckpointStoreOptions } from "../../../logagent/state/checkpoints/checkpoint-store.ts";
import { CheckpointStore } from "../../../logagent/state/checkpoints/checkpoint-store.ts";
import type { Operation } from "./scenario.ts";

type Mock = TestContext["mock"];

/** Deliberate bugs, by name. Each replaces a method of the agent for the time of one test. */
export const FAULTS: Readonly<Record<string, (mock: Mock) => void>> = {
  "an offset that moves before the acknowledgement": (mock) => {
    const { advance } = Cursor.prototype;
    mock.method(Cursor.prototype, "advance", function (this: Cursor, ...args: Parameters<typeof advance>) {
      advance.apply(this, args);
      Object.assign(this.ledger.record, { offset: this.offset, tail: this.tail });
    });
  },
  "hashes that tell no bytes apart": (mock) => {
    mock.method(crypto, "hash", () => "0".repeat(64));
    syncBuiltinESMExports();
  },
  "hashes that are forgotten at a restart": (mock) => {
    const { open } = CheckpointStore;
    mock.method(CheckpointStore, "open", async (options: CheckpointStoreOptions) => {
      const store = await open(options);
      for (const record of store.all())
        Object.assign(record, { fingerprint: NO_BYTES, tail: NO_BYTES, furthest: undefined });
      return store;
    });
  },
  "a descriptor that is dropped on rename": (mock) => {
    const { lostSight } = Lanes.prototype;
    mock.method(Lanes.prototype, "lostSight", function (this: Lanes, ...args: Parameters<typeof lostSight>) {
      lostSight.apply(this, args);
      args[0].isLeaving = true;
    });
  },
  "a checkpoint that moves over a gap": (mock) => {
    const { add } = AckedRanges.prototype;
    mock.method(AckedRanges.prototype, "add", function (this: AckedRanges, _from: number, to: number) {
      add.call(this, 0, to);
    });
  },
  "a truncation that is not reported": (mock) =>
    mock.method(SourceContext.prototype, "lostRest", SourceContext.prototype.lostSeen),
  "a successor that ships before its turn": (mock) => mock.method(Lane.prototype, "mayShip", () => true),

  "a deleted file that gives way before it is read": (mock) => {
    const closeCost = Object.getOwnPropertyDescriptor(TailedFile.prototype, "closeCost")?.get;
    mock.getter(TailedFile.prototype, "closeCost", function (this: TailedFile) {
      return this.isDeleted ? { kind: "lingering", sinceMs: 0 } : closeCost?.call(this);
    });
  },
  "unread bytes that are seen and forgotten": (mock) =>
    mock.method(CheckpointStore.prototype, "advanceFurthest", () => undefined),
  "a file that is read again before it is acknowledged": (mock) =>
    mock.method(HeldFiles.prototype, "isInFlight", () => false),
  "a file that gets no next look": (mock) => {
    const { lookAt } = TailedFile.prototype;
    mock.method(TailedFile.prototype, "lookAt", function (this: TailedFile, dueMs: number) {
      lookAt.call(this, dueMs > 0 ? Number.POSITIVE_INFINITY : 0);
    });
  },
  "an id that is used before it is on disk": (mock) =>
    mock.method(CheckpointStore.prototype, "isDurable", () => true),
  "a file that is not held because it can't be read": (mock) => {
    const { hold } = HeldFiles.prototype;
    mock.method(HeldFiles.prototype, "hold", function (this: HeldFiles, ...args: Parameters<typeof hold>) {
      hashHead(args[2].probe.fd);
      return hold.apply(this, args);
    });
  },
  "a sibling that is taken for a generation by its name": (mock) => {
    const { namesakes } = FolderView.prototype;
    mock.method(
      FolderView.prototype,
      "namesakes",
      async function (this: FolderView, ...args: Parameters<typeof namesakes>) {
        return (await namesakes.apply(this, args)).map((one) => ({
          ...one,
          name: { ...one.name, isAppended: true },
        }));
      },
    );
  },
  "noise that is not passed over": (mock) =>
    mock.method(CheckpointStore.prototype, "skipSeen", () => undefined),
  "a copy-up that is taken for a new file": (mock) =>
    mock.method(MountTable.prototype, "mountOf", () => undefined),
  "preallocated zeros that count as written": (mock) =>
    mock.method(WrittenEnd.prototype, "look", (_fd: number, size: number) => size),
};

/** Some faults show only in sequences with a rare operation. The others need not be played. */
export const NEEDED_OPS: Readonly<Record<string, Operation["op"]>> = {
  "a file that is not held because it can't be read": "fail reads",
  "a copy-up that is taken for a new file": "copy up",
};

/** The search for a fault begins at the seed that showed it last, which saves time. If that shows it no more, all others are tried. */
export const FIRST_SEEDS: Readonly<Record<string, number>> = {
  "hashes that are forgotten at a restart": 66,
  "a successor that ships before its turn": 138,
  "a deleted file that gives way before it is read": 47,
  "unread bytes that are seen and forgotten": 664,
  "an id that is used before it is on disk": 184,
  "a file that is not held because it can't be read": 2987,
  "a copy-up that is taken for a new file": 256,
  "noise that is not passed over": 62,
  "preallocated zeros that count as written": 44,
};
