import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { suite, test } from "node:test";
import { nodeDisk } from "../../../../base/fs/node-disk.ts";
import { entry, FOLDER, hardState, texts, WalFixture } from "./wal-fixture.ts";

const never = { next: () => 0.99, uint64: () => 0n };

suite("Wal", () => {
  test("open() makes an empty log with the identity it is given, and keeps that identity", async () => {
    const fixture = new WalFixture();
    const made = await fixture.open();
    assert.deepEqual(made.hardState, { term: 0, vote: 0n, commit: 0 });
    assert.deepEqual(made.entries, []);
    await made.wal.close();
    const other = await fixture.open({ identity: { clusterId: 5n, memberId: 6n } });
    assert.deepEqual(other.identity, { clusterId: 0xc1n, memberId: 0xa1n });
    await other.wal.close();
  });

  test("append() survives a power loss that drops all unsynced writes", async () => {
    const fixture = new WalFixture();
    const { wal } = await fixture.open();
    await wal.append({ hardState: hardState(1), entries: [] });
    await wal.append({ hardState: undefined, entries: [entry(1, 1), entry(2, 1, "")] });
    await wal.append({ hardState: hardState(2, 1), entries: [{ ...entry(3, 2), kind: "confChange" }] });
    fixture.disk.crash({ random: never });
    const again = await fixture.open();
    assert.deepEqual(texts(again.entries), ["1.1 e1.1", "2.1 ", "3.2 e3.2"]);
    assert.deepEqual(
      again.entries.map(({ kind }) => kind),
      ["normal", "normal", "confChange"],
    );
    assert.deepEqual(again.hardState, hardState(2, 1));
    await again.wal.close();
  });

  test("append() costs one write and one sync per batch", async () => {
    const fixture = new WalFixture();
    const { wal } = await fixture.open();
    const before = new Map(fixture.disk.counts);
    const entries = Array.from({ length: 20 }, (_, i) => entry(i + 1, 1));
    await wal.append({ hardState: hardState(1), entries });
    const cost = (operation: "write" | "sync") =>
      (fixture.disk.counts.get(operation) ?? 0) - (before.get(operation) ?? 0);
    assert.deepEqual([cost("write"), cost("sync")], [1, 1]);
    await wal.close();
  });

  test("append() at a lower index replaces the tail, also on replay", async () => {
    const fixture = new WalFixture();
    const { wal } = await fixture.open();
    await wal.append({ hardState: hardState(1), entries: [entry(1, 1), entry(2, 1), entry(3, 1)] });
    await wal.append({ hardState: hardState(2), entries: [entry(2, 2)] });
    await wal.append({ hardState: hardState(3), entries: [entry(3, 3)] });
    await wal.close();
    const again = await fixture.open();
    assert.deepEqual(texts(again.entries), ["1.1 e1.1", "2.2 e2.2", "3.3 e3.3"]);
    await again.wal.close();
    const skipping = await fixture.open({ after: { index: 2, term: 2 } });
    assert.deepEqual(texts(skipping.entries), ["3.3 e3.3"]);
    await skipping.wal.close();
  });

  test("append() rolls over to the next segment, and replay reads all segments", async () => {
    const fixture = new WalFixture();
    const { wal } = await fixture.open();
    for (let i = 1; i <= 60; i += 1) {
      await wal.append({ hardState: hardState(1, i - 1), entries: [entry(i, 1, "x".repeat(700))] });
    }
    const segments = await fixture.segments();
    assert.ok(segments.length >= 6, `${segments.length} segments`);
    fixture.disk.crash({ random: never });
    const again = await fixture.open();
    assert.equal(again.entries.length, 60);
    assert.deepEqual(again.hardState, hardState(1, 59));
    assert.deepEqual(await fixture.segments(), segments);
    await again.wal.append({ hardState: undefined, entries: [entry(61, 1)] });
    await again.wal.close();
    const third = await fixture.open({ after: { index: 60, term: 1 } });
    assert.deepEqual(texts(third.entries), ["61.1 e61.1"]);
    await third.wal.close();
  });

  test("append() writes into segments that were preallocated in the background", async () => {
    const fixture = new WalFixture();
    const { wal } = await fixture.open({ segmentBytes: 16 * 1024 });
    for (let i = 1; i <= 40; i += 1) {
      await wal.append({ hardState: hardState(1), entries: [entry(i, 1, "x".repeat(700))] });
      for (let turn = 0; turn < 20; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    }
    const lengths = (await fixture.segments()).slice(1).map((path) => fixture.disk.bytes(path).length);
    assert.ok(lengths.length > 0 && lengths.every((length) => length === 16 * 1024), `${lengths}`);
    await wal.close();
  });

  test("append() accepts a batch larger than a segment", async () => {
    const fixture = new WalFixture();
    const { wal } = await fixture.open();
    await wal.append({ hardState: hardState(1), entries: [entry(1, 1)] });
    await wal.append({ hardState: hardState(1), entries: [entry(2, 1, "y".repeat(50_000))] });
    await wal.append({ hardState: hardState(1), entries: [entry(3, 1)] });
    fixture.disk.crash({ random: never });
    const again = await fixture.open();
    assert.deepEqual(
      again.entries.map(({ data }) => data.byteLength),
      [4, 50_000, 4],
    );
    await again.wal.close();
  });

  test("purge() removes the segments below an index, and keeps the hard state and later entries", async () => {
    const fixture = new WalFixture();
    const { wal } = await fixture.open();
    await wal.append({ hardState: hardState(7), entries: [] });
    for (let i = 1; i <= 40; i += 1) {
      await wal.append({ hardState: undefined, entries: [entry(i, 7, "x".repeat(700))] });
    }
    const before = await fixture.segments();
    await wal.purge(2);
    assert.deepEqual(await fixture.segments(), before, "no segment is wholly below");
    await wal.purge(33);
    const kept = (await fixture.segments()).length;
    assert.ok(kept < before.length && kept > 1, `${kept} of ${before.length}`);
    fixture.disk.crash({ random: never });
    const again = await fixture.open({ after: { index: 33, term: 7 } });
    assert.deepEqual(
      again.entries.map(({ index }) => index),
      [34, 35, 36, 37, 38, 39, 40],
    );
    assert.deepEqual(again.hardState, hardState(7));
    await again.wal.close();
    const { wal: last } = await fixture.open({ after: { index: 40, term: 7 } });
    await last.purge(1000);
    assert.equal((await fixture.segments()).length, 1);
    await last.close();
    const empty = await fixture.open({ after: { index: 40, term: 7 } });
    assert.deepEqual([empty.entries, empty.hardState], [[], hardState(7)]);
    await empty.wal.close();
  });

  test("purge() down to an empty segment keeps the term of the last entry", async () => {
    const fixture = new WalFixture();
    const { wal } = await fixture.open({ segmentBytes: 1024 });
    await wal.append({ hardState: hardState(3), entries: [entry(1, 3)] });
    await wal.append({ hardState: hardState(3), entries: [entry(2, 3)] });
    await wal.append({ hardState: hardState(4), entries: [] });
    await wal.purge(2);
    await wal.close();
    const segments = await fixture.segments();
    assert.equal(segments.length, 1);
    const again = await fixture.open({ after: { index: 2, term: 3 }, segmentBytes: 1024 });
    assert.deepEqual(again.hardState, hardState(4));
    await again.wal.close();
    await assert.rejects(fixture.open({ after: { index: 2, term: 2 } }), {
      code: "EWALMISMATCH",
      message: /entry 2 has term 3, but the backend applied it with term 2/,
    });
  });

  test("open() with `after` checks the skipped entries and keeps none of them", async () => {
    const fixture = new WalFixture();
    const { wal } = await fixture.open();
    for (let i = 1; i <= 9; i += 1) await wal.append({ hardState: hardState(1), entries: [entry(i, 1)] });
    await wal.close();
    const again = await fixture.open({ after: { index: 9, term: 1 } });
    assert.deepEqual(again.entries, []);
    await again.wal.close();
  });

  test("open() refuses a log that ends before the applied index", async () => {
    const fixture = new WalFixture();
    const { wal } = await fixture.open();
    await wal.append({ hardState: hardState(1), entries: [entry(1, 1)] });
    await wal.close();
    await assert.rejects(fixture.open({ after: { index: 5, term: 1 } }), {
      code: "EWALMISMATCH",
      message: "Cannot read WAL in /data/wal: it ends at entry 1, but the backend has applied entry 5",
    });
  });

  test("open() refuses another backend's log, even with identical entries", async () => {
    const fixtures = [new WalFixture({ seed: 1 }), new WalFixture({ seed: 2 })] as const;
    const ids: bigint[] = [];
    for (const fixture of fixtures) {
      const { wal, logId } = await fixture.open({ segmentBytes: 1024 });
      for (let i = 1; i <= 9; i += 1) await wal.append({ hardState: hardState(1), entries: [entry(i, 1)] });
      await wal.purge(9);
      await wal.close();
      ids.push(logId);
    }
    const after = { index: 9, term: 1 };
    const [own, other] = ids;
    const message = new RegExp(
      `it belongs to log ${own?.toString(16)}, but the backend belongs to log ${other?.toString(16)}$`,
    );
    await assert.rejects(fixtures[0].open({ after, logId: other }), { code: "EWALMISMATCH", message });
    const { wal, logId } = await fixtures[0].open({ after, logId: own });
    assert.equal(logId, own, "a log keeps its id through its segments");
    await wal.close();
  });

  test("open() refuses a folder without a segment when the backend has applied entries", async () => {
    await assert.rejects(new WalFixture().open({ after: { index: 5, term: 1 } }), {
      code: "EWALMISMATCH",
      message: "Cannot read WAL in /data/wal: no segment found, but the backend has applied entry 5",
    });
  });

  test("open() refuses a log that starts after the applied index", async () => {
    const fixture = new WalFixture();
    const { wal } = await fixture.open();
    for (let i = 1; i <= 40; i += 1) {
      await wal.append({ hardState: hardState(1), entries: [entry(i, 1, "x".repeat(700))] });
    }
    await wal.purge(30);
    await wal.close();
    await assert.rejects(fixture.open({ after: { index: 3, term: 1 } }), {
      code: "EWALMISMATCH",
      message: /the log starts after entry \d+, but the backend has only applied entry 3/,
    });
  });

  test("append(), purge() and open() work on a real disk", async () => {
    const root = await mkdtemp(join(tmpdir(), "wal-"));
    try {
      const fixture = new WalFixture();
      const options = { disk: nodeDisk, folder: join(root, "wal"), segmentBytes: 32 * 1024 };
      const first = await fixture.open(options);
      for (let i = 1; i <= 100; i += 1) {
        await first.wal.append({ hardState: hardState(1), entries: [entry(i, 1, `${i} `.repeat(500))] });
      }
      await first.wal.purge(50);
      // Not closed, as after a kill.
      const second = await fixture.open({ ...options, after: { index: 50, term: 1 } });
      assert.deepEqual(
        texts(second.entries),
        texts(Array.from({ length: 50 }, (_, i) => entry(51 + i, 1, `${51 + i} `.repeat(500)))),
      );
      await second.wal.close();
      await first.wal.close();
      assert.deepEqual(fixture.logged, []);
    } finally {
      await rm(root, { recursive: true });
    }
  });

  test("open() removes a leftover temporary segment", async () => {
    const fixture = new WalFixture();
    const { wal } = await fixture.open();
    await wal.close();
    const file = await fixture.disk.open(`${FOLDER}/next.tmp`, { create: true });
    await file.write([Buffer.from("garbage")], 0);
    const again = await fixture.open();
    assert.deepEqual(await fixture.disk.list(FOLDER), ["0000000000000000-0000000000000001.wal"]);
    await again.wal.close();
  });

  for (const operation of ["sync", "write"] as const) {
    test(`append() fails permanently after a ${operation} error, and names file and offset`, async () => {
      const fixture = new WalFixture();
      const { wal } = await fixture.open();
      await wal.append({ hardState: hardState(1), entries: [entry(1, 1)] });
      fixture.disk.failNth(operation, 1, operation === "sync" ? "EIO" : "ENOSPC");
      const expected = {
        code: "EWALWRITE",
        message: /^Cannot write WAL segment \/data\/wal\/\S+\.wal at offset 1024: (EIO|ENOSPC): injected/,
      };
      await assert.rejects(wal.append({ hardState: hardState(1), entries: [entry(2, 1)] }), expected);
      const writes = fixture.disk.counts.get("write");
      await assert.rejects(wal.append({ hardState: hardState(1), entries: [entry(2, 1)] }), expected);
      assert.equal(fixture.disk.counts.get("write"), writes, "nothing is tried again");
      await wal.close();
    });
  }

  test("append() continues without preallocation if there is no space for it", async () => {
    const fixture = new WalFixture();
    const { wal } = await fixture.open();
    await wal.append({ hardState: hardState(1), entries: [entry(1, 1, "x".repeat(3000))] });
    fixture.disk.failNth("write", 2, "ENOSPC");
    await wal.append({ hardState: hardState(1), entries: [entry(2, 1, "x".repeat(3000))] });
    for (let turn = 0; turn < 20; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    assert.equal(fixture.logged[0]?.msg, "no space to prepare the next WAL segment");
    for (let i = 3; i <= 6; i += 1) {
      await wal.append({ hardState: hardState(1), entries: [entry(i, 1, "x".repeat(3000))] });
    }
    await wal.close();
    const again = await fixture.open();
    assert.equal(again.entries.length, 6);
    await again.wal.close();
  });

  test("append() rejects if syncing the next segment fails", async () => {
    const fixture = new WalFixture();
    const { wal } = await fixture.open();
    await wal.append({ hardState: hardState(1), entries: [entry(1, 1, "x".repeat(3000))] });
    fixture.disk.failNth("sync", 2, "EIO");
    await wal.append({ hardState: hardState(1), entries: [entry(2, 1, "x".repeat(3000))] });
    const appends = async () => {
      for (let i = 3; i <= 6; i += 1) {
        await wal.append({ hardState: hardState(1), entries: [entry(i, 1, "x".repeat(3000))] });
      }
    };
    await assert.rejects(appends, { code: "EWALWRITE", message: /EIO: injected, sync/ });
    await wal.close();
  });
});
