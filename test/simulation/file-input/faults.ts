import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import type { TestContext } from "node:test";
import { hashHead } from "../../../logagent/files/hash.ts";
import { MountTable } from "../../../logagent/files/mounts.ts";
import { WrittenEnd } from "../../../logagent/files/zero-padding.ts";
import type { Hint } from "../../../logagent/inputs/file/discovery/hints.ts";
import { NameLog } from "../../../logagent/inputs/file/discovery/name-log.ts";
import { OpenFile } from "../../../logagent/inputs/file/registry/open-file.ts";
import { DirectoryView } from "../../../logagent/inputs/file/rotation/directory-view.ts";
import { Cursor, LogPath, Stream } from "../../../logagent/inputs/file/stream/stream.ts";
import type { StreamEvent } from "../../../logagent/inputs/file/stream/transitions.ts";
import { Streams } from "../../../logagent/inputs/file/task/streams.ts";
import { AckedRanges } from "../../../logagent/inputs/shared/acked-ranges.ts";
import { NO_BYTES } from "../../../logagent/state/checkpoints/checkpoint.ts";
import {
  CheckpointStore,
  type CheckpointStoreOptions,
} from "../../../logagent/state/checkpoints/checkpoint-store.ts";

type Mock = TestContext["mock"];

/** A deliberate bug. It replaces a method of the agent for the time of one test. */
export type Fault = (mock: Mock) => void;

export const FAULTS: Readonly<Record<string, Fault>> = {
  "an offset that moves before the acknowledgement": (mock) => {
    const { advance } = Cursor.prototype;
    mock.method(Cursor.prototype, "advance", function (this: Cursor, ...args: Parameters<typeof advance>) {
      advance.apply(this, args);
      Object.assign(this.acks.checkpoint, { offset: this.offset, tail: this.tail });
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
    const { moveTo } = Stream.prototype;
    mock.method(Stream.prototype, "moveTo", function (this: Stream, ...args: Parameters<typeof moveTo>) {
      moveTo.apply(this, args);
      this.isLeaving ||= this.isOpen && !this.isActive;
    });
  },

  "a checkpoint that moves over a gap": (mock) => {
    const { add } = AckedRanges.prototype;
    mock.method(AckedRanges.prototype, "add", function (this: AckedRanges, _from: number, to: number) {
      add.call(this, 0, to);
    });
  },
  "a truncation that is not reported": (mock) =>
    changeEvents(mock, (event) => (event.kind === "truncated" ? { ...event, isComplete: true } : event)),
  "a successor that ships before its turn": (mock) => mock.method(LogPath.prototype, "mayRead", () => true),

  "a deleted file that gives way before it is read": (mock) => {
    const closeCost = Object.getOwnPropertyDescriptor(OpenFile.prototype, "closeCost")?.get;
    mock.getter(OpenFile.prototype, "closeCost", function (this: OpenFile) {
      return this.isDeleted ? { kind: "lingering", sinceMs: 0 } : closeCost?.call(this);
    });
  },
  "unread bytes that are seen and forgotten": (mock) =>
    changeEvents(mock, (event) => (event.kind === "observed" ? { ...event, furthest: undefined } : event)),
  "a file that is read again before it is acknowledged": (mock) => {
    const { close } = Streams.prototype;
    mock.method(Streams.prototype, "close", function (this: Streams, file: OpenFile) {
      const settled = mock.getter(file.cursor.acks, "isSettled", () => true);
      close.call(this, file);
      settled.mock.restore();
    });
  },
  "a file that gets no next look": (mock) => {
    const { pollAt } = OpenFile.prototype;
    mock.method(OpenFile.prototype, "pollAt", function (this: OpenFile, dueMs: number) {
      pollAt.call(this, dueMs > 0 ? Number.POSITIVE_INFINITY : 0);
    });
  },
  "an id that is used before it is on disk": (mock) =>
    mock.method(CheckpointStore.prototype, "isDurable", () => true),
  "a file that is not held because it can't be read": (mock) => {
    const { open } = Streams.prototype;
    mock.method(Streams.prototype, "open", function (this: Streams, ...args: Parameters<typeof open>) {
      hashHead(args[1].probe.fd);
      return open.apply(this, args);
    });
  },
  "a sibling that is taken for a generation by its name": (mock) => {
    const { namedAfter } = DirectoryView.prototype;
    mock.method(
      DirectoryView.prototype,
      "namedAfter",
      async function (this: DirectoryView, ...args: Parameters<typeof namedAfter>) {
        return (await namedAfter.apply(this, args)).map((one) => ({
          ...one,
          name: { ...one.name, isAppended: true },
        }));
      },
    );
  },
  "noise that is not passed over": (mock) =>
    changeEvents(mock, (event) => (event.kind === "skipped" ? { kind: "ended" } : event)),
  "a copy-up that is taken for a new file": (mock) =>
    mock.method(MountTable.prototype, "mountOf", () => undefined),
  "preallocated zeros that count as written": (mock) =>
    mock.method(WrittenEnd.prototype, "find", (_fd: number, size: number) => size),
};

/** Only an agent with inotify can have these. */
export const WATCHED_FAULTS: Readonly<Record<string, Fault>> = {
  "a rename whose halves are not paired": (mock) =>
    changeHints(mock, (hint) =>
      hint.kind === "name" && hint.change === "moved-to" ? { ...hint, cookie: 0 } : hint,
    ),
  "a short-lived file that is not reported": (mock) =>
    changeEvents(mock, (event) =>
      event.kind === "streamsMissed" && event.reason === "gone before it was opened"
        ? { kind: "ended" }
        : event,
    ),
};

function changeHints(mock: Mock, change: (hint: Hint) => Hint): void {
  const { add } = NameLog.prototype;
  mock.method(NameLog.prototype, "add", function (this: NameLog, hint: Hint) {
    add.call(this, change(hint));
  });
}

/** Changes each event on its way to the state machine. */
export function changeEvents(mock: Mock, change: (event: StreamEvent) => StreamEvent): void {
  const { dispatch } = Streams.prototype;
  mock.method(
    Streams.prototype,
    "dispatch",
    function (this: Streams, ...[checkpoint, event]: Parameters<typeof dispatch>) {
      dispatch.call(this, checkpoint, change(event));
    },
  );
}
