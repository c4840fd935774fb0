import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { hasOffset } from "../../../../../base/byte-ranges.ts";
import { BacklogBound } from "../../../../../logagent/pipeline/rules/backlog-bound.ts";
import { fairShares, RateLimit } from "../../../../../logagent/pipeline/rules/rate-limit.ts";
import { streamIdOf } from "../../../../../logagent/state/checkpoints/stream-ids.ts";
import type { SourceFixture } from "../../../../support/source-fixture.ts";
import { openFixture } from "../../../../support/ticking-fixture.ts";

const LINE_BYTES = 100;
const BOUND = 64 * 1024;
const lineOf = (name: string, n: number) => `${name} ${n}`.padEnd(LINE_BYTES - 1, ".");
const linesOf = (name: string, count: number, from = 0) =>
  Array.from({ length: count }, (_, n) => lineOf(name, from + n));

function write(path: string, lines: readonly string[]): void {
  mkdirSync(dirname(path), { recursive: true });
  appendFileSync(path, lines.map((line) => `${line}\n`).join(""));
}

suite("fairShares()", () => {
  const needOf = (bytes: number) => new RateLimit({ linesPerSecond: 1 }).needOf(bytes);

  test("gives a small need all of it, and divides the rest equally", () => {
    const shares = fairShares(
      { bytes: 10_000, lines: Number.POSITIVE_INFINITY },
      [1e9, 200, 1e6].map(needOf),
    );
    assert.deepEqual(
      shares.map(({ bytes }) => bytes),
      [4900, 200, 4900],
    );
  });

  test("never gives more than the allowance, and gives the first readers at least a line", async () => {
    const amount = fc.record({
      bytes: fc.integer({ min: 256, max: 1e6 }),
      lines: fc.integer({ min: 1, max: 1000 }),
    });
    await fc.assert(
      fc.property(amount, fc.array(fc.nat(1e6), { minLength: 1 }), (allowance, needs) => {
        const shares = fairShares(allowance, needs.map(needOf));
        assert.ok(shares.length > 0 && shares.every(({ bytes, lines }) => bytes >= 1 && lines >= 1));
        for (const unit of ["bytes", "lines"] as const)
          assert.ok(shares.reduce((sum, share) => sum + share[unit], 0) <= allowance[unit]);
      }),
    );
  });
});

suite("BacklogBound", () => {
  const held = (bound: BacklogBound, backlogBytes: number, nowMs: number, more = {}) =>
    bound.bytesToSkip(
      { backlogBytes, fileBytes: backlogBytes, behindSinceMs: 0, limitBytesPerSecond: 1000, nowMs, ...more },
      10_000,
    );

  test("skips down to half of the bound, at most once a second", () => {
    const bound = new BacklogBound();
    assert.deepEqual(
      [held(bound, 10_000, 0), held(bound, 50_000, 250), held(bound, 50_000, 500), held(bound, 50_000, 1250)],
      [0, 45_000, 0, 45_000],
    );
  });

  test("excuses what the limit would have allowed during an outage, and skips only the excess of a burst after it", () => {
    const bound = new BacklogBound();
    assert.deepEqual(
      [held(bound, 55_000, 60_000), held(bound, 30_000, 61_000), held(bound, 41_000, 62_000)],
      [0, 0, 6000],
    );
    assert.equal(held(new BacklogBound(), 71_000, 60_000), 6000);
  });

  test("doubles its skips while a flood lasts, until nothing is excused", () => {
    const bound = new BacklogBound();
    let backlog = 600_000;
    const skips = Array.from({ length: 8 }, (_, second) => {
      const bytes = held(bound, backlog, 600_000 + 1000 * second);
      backlog += 20_000 - bytes;
      return bytes;
    });
    assert.deepEqual(skips, [0, 15_000, 35_000, 70_000, 140_000, 280_000, 175_000, 20_000]);
  });

  test("does not continue a skip after an outage", () => {
    const bound = new BacklogBound();
    assert.deepEqual([held(bound, 12_000, 0, { fileBytes: 4000 }), held(bound, 68_000, 60_000)], [4000, 0]);
  });

  test("continues a skip in the log's next file", () => {
    const bound = new BacklogBound();
    assert.deepEqual(
      [held(bound, 12_000, 0, { fileBytes: 4000 }), held(bound, 8000, 1), held(bound, 6000, 2)],
      [4000, 3000, 0],
    );
  });
});

suite("rateLimit", () => {
  for (const rateLimit of [{ bytesPerSecond: 20_000 }, { linesPerSecond: 200 }])
    test(`of ${JSON.stringify(rateLimit)} ships quiet files at once beside a backlog, which gets the rest [slow]`, async () => {
      await using fixture = await openFixture();
      write(fixture.path("b.log"), linesOf("b", 20_000));
      const running = fixture.start({ path: fixture.path("*.log"), rateLimit });
      let count = 0;
      await fixture.tick(running, 6000, () => {
        if (count > 40)
          for (const name of ["a", "c"])
            assert.ok(fixture.shipped(name).length >= count - 15, `${name} is late`);
        for (const name of ["a", "c"]) write(fixture.path(`${name}.log`), linesOf(name, 5, count));
        count += 5;
      });
      const { length } = fixture.sink.lines();
      assert.ok(length > 200 * 5.5 && length <= 200 * 7, `${length} lines`);
      assert.equal(running.source.shipping.throttle?.status.heldBy?.path, fixture.path("b.log"));
      await fixture.stop(running);
    });

  for (const [per, first, next, waits] of [
    ["file", "job-1.log", "job-2.log", false],
    ["entry", "app.1.log", "app.2.log", true],
    ["file", "app-2027-01-09.log", "app-2027-01-10.log", true],
  ] as const)
    test(`per ${per} ${waits ? "keeps" : "does not keep"} ${next} behind the backlog of ${first}`, async () => {
      await using fixture = await openFixture();
      write(fixture.path(first), linesOf("first", 2_000));
      const running = fixture.start({
        path: fixture.path("*.log"),
        rateLimit: { linesPerSecond: 100, per },
      });
      await fixture.tick(running, 1000);
      write(fixture.path(next), linesOf("next", 3));
      await fixture.tick(running, 4000);
      assert.ok(fixture.shipped("first").length < 2_000);
      assert.equal(fixture.shipped("next").length, waits ? 0 : 3);
      await fixture.stop(running);
    });

  for (const [name, fields, lines] of [
    ["a long line", { rateLimit: { bytesPerSecond: 10_000 } }, ["b ".padEnd(100_000, ".")]],
    [
      "multiline records",
      { rateLimit: { linesPerSecond: 40 }, multiline: { end: "[.]$" } },
      linesOf("b", 501),
    ],
  ] as const)
    test(`delays only the log that exceeds its share with ${name}`, async () => {
      await using fixture = await openFixture();
      write(fixture.path("b.log"), lines);
      const running = fixture.start({ ...(fields as object), path: fixture.path("*.log") });
      await fixture.tick(running, 1500);
      write(fixture.path("b.log"), linesOf("later", 1));
      await fixture.tick(running, 3000, () => write(fixture.path("a.log"), linesOf("a", 1)));
      await fixture.tick(running, 1000);
      assert.deepEqual(
        ["a", "b", "later"].map((log) => fixture.shipped(log).length),
        [12, lines.length, 0],
      );
      await fixture.tick(running, 9000);
      assert.equal(fixture.shipped("later").length, 1);
      await fixture.stop(running);
    });

  test("holds when many files have a record that exceeds their share", async () => {
    await using fixture = await openFixture();
    for (let n = 0; n < 6; n++) write(fixture.path(`b${n}.log`), ["b ".padEnd(30_000, ".")]);
    const running = fixture.start({ path: fixture.path("*.log"), rateLimit: { bytesPerSecond: 10_000 } });
    await fixture.tick(running, 3000, () => write(fixture.path("a.log"), linesOf("a", 1)));
    await fixture.tick(running, 1000);
    assert.equal(fixture.shipped("a").length, 12);
    assert.ok(fixture.shipped("b").length <= 2, "50 KB are allowed, and one record more");
    await fixture.tick(running, 17_000);
    assert.equal(fixture.shipped("b").length, 6);
    await fixture.stop(running);
  });

  test("keeps up with a file of short lines beside a backlog of long lines", async () => {
    await using fixture = await openFixture();
    write(
      fixture.path("b.log"),
      linesOf("b", 2000).map((line) => line.padEnd(4000, ".")),
    );
    const running = fixture.start({ path: fixture.path("*.log"), rateLimit: { linesPerSecond: 100 } });
    let count = 0;
    await fixture.tick(running, 10_000, () => write(fixture.path("a.log"), linesOf("a", 5, 5 * count++)));
    assert.ok(fixture.shipped("a").length >= 185, `${fixture.shipped("a").length} of 200 lines`);
    await fixture.stop(running);
  });

  for (const [per, expected] of [
    ["entry", 1],
    ["namespace", 2],
    ["pod", 3],
    ["file", 4],
  ] as const)
    test(`per ${per} gives four logs of three pods in two namespaces ${expected} limits`, async () => {
      await using fixture = await openFixture();
      for (const log of ["shop_web_1/app", "shop_web_1/proxy", "shop_db_2/app", "bank_web_3/app"])
        write(fixture.path(`var/log/pods/${log}/0.log`), linesOf("x", 2000));
      const running = fixture.start({
        path: fixture.path("var/log/pods/*/*/*.log"),
        container: "none",
        rateLimit: { linesPerSecond: 100, per },
      });
      await fixture.tick(running, 4000);
      const { length } = fixture.sink.lines();
      assert.ok(length > expected * 400 && length <= expected * 500, `${length} lines`);
      await fixture.stop(running);
    });
});

test("a limit per namespace also knows the names in /var/log/containers", async () => {
  await using fixture = await openFixture();
  for (const pod of ["web", "db"])
    write(fixture.path(`var/log/containers/${pod}_shop_app-0123456789ab.log`), linesOf("x", 2000));
  const rateLimit = { linesPerSecond: 100, per: "namespace" } as const;
  const running = fixture.start({
    path: fixture.path("var/log/containers/*.log"),
    container: "none",
    rateLimit,
  });
  await fixture.tick(running, 4000);
  assert.ok(fixture.sink.lines().length > 400 && fixture.sink.lines().length <= 500);
  await fixture.stop(running);
});

suite("rateLimit.maxBacklogBytes", () => {
  const rateLimit = { bytesPerSecond: 50_000, maxBacklogBytes: BOUND };

  /** The lines of the only stream that are in no stored range. */
  async function notSkipped(fixture: SourceFixture, lines: readonly string[]) {
    const [checkpoint] = fixture.checkpoints.all();
    const ranges = await fixture.checkpoints.skips.rangesOf(streamIdOf(checkpoint!));
    return lines.filter((_, n) => !hasOffset(ranges, n * LINE_BYTES));
  }

  async function startFlood(fixture: Awaited<ReturnType<typeof openFixture>>) {
    write(fixture.path("a.log"), []);
    const running = fixture.start({ path: fixture.path("a.log"), rateLimit });
    await fixture.tick(running, 500);
    write(fixture.path("a.log"), linesOf("a", 10_000));
    return running;
  }

  test("skips exactly the stored ranges of a flood, and nothing of its neighbour", async () => {
    await using fixture = await openFixture();
    write(fixture.path("a.log"), []);
    const running = fixture.start({ path: fixture.path("*.log"), rateLimit });
    await fixture.tick(running, 250);
    let count = 0;
    await fixture.tick(running, 4000, () => {
      write(fixture.path("a.log"), linesOf("a", 1000, 1000 * count));
      write(fixture.path("b.log"), linesOf("b", 1, count++));
    });
    await fixture.tick(running, 3000);
    assert.deepEqual(fixture.shipped("a"), await notSkipped(fixture, linesOf("a", 16_000)));
    assert.deepEqual(fixture.shipped("b"), linesOf("b", 16));
    assert.equal(fixture.shipped("a").at(-1), lineOf("a", 15_999));
    const skipped = 16_000 - fixture.shipped("a").length;
    assert.ok(skipped > 12_000);
    assert.partialDeepStrictEqual(running.context.totals, {
      linesSkipped: skipped,
      bytesWithheld: skipped * LINE_BYTES,
      linesDropped: 0,
      bytesLost: 0,
    });
    assert.equal([...fixture.checkpoints.all()][0]?.account.linesSkipped, skipped);
    await fixture.stop(running);
  });

  test("skips nothing if the lines that pass the filters are within the limit", async () => {
    await using fixture = await openFixture();
    const path = fixture.path("a.log");
    write(path, []);
    const running = fixture.start({ path, rateLimit, exclude: ["^debug"] });
    let count = 0;
    await fixture.tick(running, 3000, () =>
      write(path, [...linesOf("debug", 2000), ...linesOf("error", 20, 20 * count++)]),
    );
    await fixture.tick(running, 1000);
    assert.deepEqual(fixture.shipped("error"), linesOf("error", 240));
    await fixture.stop(running);
  });

  for (const rate of [{ bytesPerSecond: 1_000_000 }, { linesPerSecond: 10_000 }])
    test(`skips nothing below ${JSON.stringify(rate)} while files wait for a slow sink`, async () => {
      await using fixture = await openFixture();
      const deliver = fixture.sink.deliver.bind(fixture.sink);
      fixture.sink.deliver = async (delivery, options) => {
        await fixture.clock.sleep(delivery.file.path.endsWith("a.log") ? 500 : 250, options);
        return deliver(delivery, options);
      };
      for (const name of ["a", "b"]) write(fixture.path(`${name}.log`), linesOf(name, 1));
      const running = fixture.start({
        path: fixture.path("*.log"),
        rateLimit: { ...rate, maxBacklogBytes: 500_000 },
      });
      await fixture.tick(running, 1000);
      await fixture.tick(running, 10_000, () => {
        for (const name of ["a", "b"]) write(fixture.path(`${name}.log`), linesOf(name, 1000));
      });
      assert.equal(running.context.totals.linesSkipped, 0);
      assert.ok(fixture.shipped("b").length > 20_000);
      await fixture.stop(running);
    });

  test("counts the rotated files of a log, each of which is below the bound", async () => {
    await using fixture = await openFixture();
    const path = fixture.path("a.log");
    write(path, []);
    const running = fixture.start({ path, rateLimit: { ...rateLimit, bytesPerSecond: 2000 } });
    for (let file = 0; file < 6; file++) {
      write(path, linesOf("a", 500, 500 * file));
      await fixture.tick(running, 1250);
      renameSync(path, `${path}.${file}`);
    }
    await fixture.tick(running, 5000);
    assert.ok(running.context.totals.linesSkipped > 1500, `${running.context.totals.linesSkipped}`);
    await fixture.stop(running);
  });

  test("skips nothing of a log that stayed within its limit while the agent was down", async () => {
    await using fixture = await openFixture();
    const path = fixture.path("a.log");
    write(path, linesOf("a", 10));
    const first = fixture.start({ path, rateLimit });
    await fixture.tick(first, 500);
    await fixture.stop(first);
    await fixture.checkpoints.close();
    fixture.clock.advance(60_000);
    write(path, linesOf("a", 3000, 10));
    await fixture.openCheckpoints();
    const second = fixture.start({ path, rateLimit });
    await fixture.tick(second, 7000);
    assert.deepEqual(fixture.shipped("a"), linesOf("a", 3010));
    await fixture.stop(second);
  });

  test("skips nothing of a copy that copytruncate made at the end of an outage", async () => {
    await using fixture = await openFixture();
    const path = fixture.path("a.log");
    fixture.clock.wallOffsetMs -= 60_000;
    write(path, linesOf("a", 100));
    const first = fixture.start({ path, rateLimit });
    await fixture.tick(first, 500);
    await fixture.stop(first);
    await fixture.checkpoints.close();
    fixture.clock.advance(60_000);
    write(path, linesOf("a", 3000, 100));
    copyFileSync(path, `${path}.1`);
    truncateSync(path);
    await fixture.openCheckpoints();
    const second = fixture.start({ path, rateLimit });
    await fixture.tick(second, 10_000);
    assert.deepEqual(fixture.shipped("a"), linesOf("a", 3100));
    await fixture.stop(second);
  });

  for (const hasNext of [false, true])
    test(`skips ${hasNext ? "a deleted file that holds up a newer one" : "nothing of a deleted log"}`, async () => {
      await using fixture = await openFixture();
      const running = await startFlood(fixture);
      rmSync(fixture.path("a.log"));
      if (hasNext) write(fixture.path("a.log"), linesOf("next", 1));
      await fixture.tick(running, 22_000);
      const { linesSkipped } = running.context.totals;
      assert.deepEqual([linesSkipped > 0, fixture.shipped("a").length], [hasNext, 10_000 - linesSkipped]);
      await fixture.stop(running);
    });

  test("skips a stored range again after a crash, although the limit is removed", async () => {
    await using fixture = await openFixture();
    const path = fixture.path("a.log");
    write(path, linesOf("a", 10));
    const first = fixture.start({ path, rateLimit });
    await fixture.tick(first, 500);
    await fixture.stop(first);
    const [{ id } = { id: "" }] = fixture.checkpoints.all();
    await fixture.checkpoints.skips.append(streamIdOf({ id }), { range: [1550, 2550], atMs: 0, path: "a" });
    appendFileSync(join(fixture.checkpoints.folder, "skipped", id), "\n[3000,40");
    await fixture.checkpoints.close();
    write(path, linesOf("a", 90, 10));
    await fixture.openCheckpoints();
    const second = fixture.start({ path });
    await fixture.tick(second, 1000);
    assert.deepEqual(fixture.shipped("a"), [...linesOf("a", 16), ...linesOf("a", 74, 26)]);
    await fixture.stop(second);
  });

  test("skips nothing while the range cannot be stored, and says why", async () => {
    let isFull = true;
    await using fixture = await openFixture((path) => isFull && path.endsWith("skipped"));
    const running = await startFlood(fixture);
    const codes = () => running.context.problems.list().map(({ code }) => code);
    await fixture.tick(running, 2000);
    assert.deepEqual([running.context.totals.linesSkipped, codes()], [0, ["skip-not-stored"]]);
    isFull = false;
    await fixture.tick(running, 3000);
    assert.deepEqual(codes(), []);
    assert.deepEqual(fixture.shipped("a"), await notSkipped(fixture, linesOf("a", 10_000)));
    await fixture.stop(running);
  });

  test("removes the ranges of streams that have no checkpoint any more", async () => {
    await using fixture = await openFixture();
    const folder = join(fixture.checkpoints.folder, "skipped");
    mkdirSync(folder);
    writeFileSync(join(folder, "gone"), "");
    const running = await startFlood(fixture);
    await fixture.tick(running, 1000);
    assert.deepEqual(
      readdirSync(folder),
      [...fixture.checkpoints.all()].map(({ id }) => id),
    );
    await fixture.stop(running);
  });
});
