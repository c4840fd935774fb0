import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { hashOf } from "../../../../../logagent/files/hash.ts";
import { compare } from "../../../../../logagent/inputs/file/stream/compare.ts";
import {
  type StreamEvent,
  type StreamState,
  transition,
} from "../../../../../logagent/inputs/file/stream/transitions.ts";
import { LINE_START } from "../../../../../logagent/pipeline/framing/types.ts";
import { newAccount } from "../../../../../logagent/state/checkpoints/account.ts";
import {
  applyChanges,
  type BytesHash,
  NEW_STREAM,
} from "../../../../../logagent/state/checkpoints/checkpoint.ts";

const hash = (text: string) => hashOf(Buffer.from(text));
const TRUNCATED = "truncated below what was read";
const ARCHIVE = { dev: 1n, ino: 9n, birthtimeNs: 9_000_000n };

/** An active stream of 100 bytes, of which 40 are acknowledged. */
const ACTIVE: StreamState = {
  location: "active",
  checkpoint: {
    ...NEW_STREAM,
    id: "a",
    path: "/log/app.log",
    entry: "/log/app.log",
    topic: "t",
    dev: 1n,
    ino: 2n,
    birthtimeNs: 1_000_000n,
    fingerprint: hash("head"),
    offset: 40,
    tail: hash("tail"),
    seen: 100,
    seenAtMs: 5,
    account: { ...newAccount(100, 0), read: 40, framed: 40, acked: 40 },
  },
};

/** Applies events in order. Checks that no state is mutated, and that the account always adds up. */
function run(...events: readonly StreamEvent[]) {
  let state = { ...ACTIVE, isRemoved: false };
  const losses = [];
  const locations = [];
  for (const event of events) {
    const before = structuredClone(state);
    const next = transition(state, event);
    assert.deepEqual(state, before);
    const checkpoint = { ...state.checkpoint };
    applyChanges(checkpoint, next.changes);
    const { account, seen, offset } = checkpoint;
    assert.equal(account.seen, account.acked + account.lost + seen - offset, event.kind);
    losses.push(...next.losses.map(({ from, to }) => [from, to]));
    locations.push(next.location);
    state = { ...next, checkpoint };
  }
  return { ...state, losses, locations };
}

const truncated = (isComplete = false): StreamEvent => ({
  kind: "truncated",
  reason: TRUNCATED,
  isComplete,
  size: 0,
});
const acknowledged = (to: number): StreamEvent => ({
  kind: "acknowledged",
  to,
  tail: hash("x"),
  position: LINE_START,
});
const copyFound = (size: number): StreamEvent => ({
  kind: "copyFound",
  end: { size, tail: hash("end") },
  file: { dev: 1n, ino: 3n, birthtimeNs: 7_000_000n, mtimeMs: 7 },
  atMs: 8,
});

suite("transition()", () => {
  test("follows copytruncate and gzip without a loss", () => {
    const end = { size: 120, tail: hash("end") };
    const { locations, losses, checkpoint } = run(
      truncated(),
      copyFound(120),
      { kind: "archiveFound", archive: ARCHIVE, end, hasFile: false, isNewest: true, sentTo: 40 },
      acknowledged(120),
      { kind: "closed", atPathMs: undefined, isDeletedAndShipped: false },
    );
    assert.deepEqual(locations, ["missing", "rotated", "archived", "archived", "done"]);
    assert.deepEqual([losses, checkpoint.id, checkpoint.offset], [[], "a", 120]);
  });

  test("a file that was reported as gone is accounted for only by a newer archive with all the lost bytes", () => {
    const presenceAfter = (size: number, isNewest: boolean) => {
      const found = {
        archive: ARCHIVE,
        end: { size, tail: hash("end") },
        hasFile: false,
        sentTo: 40,
        isNewest,
      };
      const gone = [{ kind: "vanished" }, { kind: "searchEnded", sentTo: 40 }] as const;
      return run(...gone, { kind: "archiveFound", ...found }).checkpoint.presence;
    };
    assert.equal(presenceAfter(100, true), "deleted");
    assert.equal(presenceAfter(99, true), "missing");
    assert.equal(presenceAfter(100, false), "missing");
  });

  test("reports the bytes written during an unmount as one possible loss, unless the volume is destroyed", () => {
    const unmounted = { kind: "unmounted", savedTo: 80, sizeWhenDue: 70, mayReturn: true } as const;
    assert.deepEqual(run(unmounted).losses, [[80, "unknown"]]);
    assert.deepEqual(run({ ...unmounted, isReported: true }).losses, []);
    assert.deepEqual(run({ ...unmounted, isReported: true, savedTo: 50 }).losses, [[50, 70]]);
    assert.deepEqual(run({ ...unmounted, mayReturn: false }).losses, [[80, 100]]);
  });

  test("reports the seen bytes that a copy lacks, and that more may have followed", () => {
    assert.deepEqual(run(truncated(), copyFound(70)).losses, [
      [100, "unknown"],
      [70, 100],
    ]);
  });

  test("reports the rest of a truncated stream without a copy, and removes its checkpoint", () => {
    const { losses, isRemoved } = run(truncated(), { kind: "searchEnded", sentTo: 40 });
    assert.deepEqual(losses, [
      [40, 100],
      [100, "unknown"],
    ]);
    assert.ok(isRemoved);
  });

  test("reports no loss of unknown size if the end of the stream is known", () => {
    assert.deepEqual(run(truncated(true), { kind: "searchEnded", sentTo: 40 }).losses, [[40, 100]]);
  });

  test("keeps a checkpoint while bytes are in flight, and reports nothing twice", () => {
    const lost: StreamEvent[] = [truncated(), { kind: "searchEnded", sentTo: 60 }];
    assert.equal(run(...lost).isRemoved, false);
    const { losses, isRemoved } = run(...lost, acknowledged(60), { kind: "searchEnded", sentTo: 60 });
    assert.deepEqual([losses, isRemoved], [run(...lost).losses, true]);
  });

  test("counts a size that could not be verified once the file is gone", () => {
    const { losses } = run(
      { kind: "unreadable", size: 150 },
      { kind: "vanished" },
      { kind: "searchEnded", sentTo: 40 },
    );
    assert.deepEqual(losses[0], [40, 150]);
  });

  test("does not let a stale scan result undo a deletion", () => {
    assert.equal(run({ kind: "deleted" }, { kind: "located", at: "active" }).location, "unlinked");
  });

  test("refuses to give up a stream that is in a file", () => {
    assert.throws(
      () => run({ kind: "searchEnded", sentTo: 40 }),
      /a search ends for a stream that is active/,
    );
  });
});

suite("compare()", () => {
  const known = {
    fingerprint: hash("ab"),
    offset: 4,
    tail: hash("cd"),
    furthest: { to: 6, tail: hash("ef") },
    seen: 8,
  };
  for (const [text, expected] of [
    ["abcdefgh", "same"],
    ["abcdefghi", "grown"],
    ["abcdefg", "shrunk"],
    ["abcde", "prefix"],
    ["abc", "prefix"],
    ["a", "different"],
    ["Xbcdefgh", "different"],
    ["abcXefgh", "different"],
    ["abcdeXgh", "different"],
  ] as const) {
    test(`${text} is ${expected}`, () => {
      const matches = (one: BytesHash, end: number) =>
        hash(text.slice(end - one.length, end)).hash === one.hash;
      assert.equal(compare(known, { size: text.length, matches }), expected);
    });
  }
});

suite("bytes that were seen while the file was unreadable", () => {
  const unreadable = [acknowledged(100), { kind: "ended" }, { kind: "unreadable", size: 120 }] as const;
  const lost = [100, 120];

  test("keep a finished stream from being done when its file vanishes", () => {
    const vanished = run(...unreadable, { kind: "vanished" });
    assert.equal(vanished.location, "missing");
    assert.deepEqual(
      run(...unreadable, { kind: "vanished" }, { kind: "searchEnded", sentTo: 100 }).losses[0],
      lost,
    );
  });

  test("are reported when the checkpoint expires", () => {
    assert.deepEqual(run(...unreadable, { kind: "expired" }).losses[0], lost);
  });

  test("are those of a missing file then, so that the gap of a removed entry is not reported twice", () => {
    assert.equal(run(...unreadable, { kind: "expired" }).checkpoint.presence, "missing");
  });
});
