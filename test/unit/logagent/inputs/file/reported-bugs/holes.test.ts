import assert from "node:assert/strict";
import {
  appendFileSync,
  closeSync,
  existsSync,
  openSync,
  readFileSync,
  renameSync,
  statSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { suite, test } from "node:test";
import type { FileEntry } from "../../../../../../conf/collect/entry.ts";
import { HOLE_BYTES_MIN } from "../../../../../../logagent/files/holes.ts";
import { FILL_WAIT_MS } from "../../../../../../logagent/inputs/file/reader/late-fills.ts";
import { LARGE_CHUNK_BYTES, SMALL_CHUNK_BYTES } from "../../../../../../logagent/inputs/shared/chunk-pool.ts";
import type { SourceFixture } from "../../../../../support/source-fixture.ts";
import {
  afterKill,
  compress,
  kernelTick,
  linesAt,
  losses,
  numbered,
  openCase,
  SETTLED_MS,
  text,
  whileDown,
} from "./tail-case.ts";

const MIB = 1024 * 1024;

/** Appends text, or a sparse hole for each number. */
function append(path: string, ...parts: readonly (string | Buffer | number)[]): void {
  appendFileSync(path, "");
  for (const part of parts) {
    if (typeof part === "number") truncateSync(path, statSync(path).size + part);
    else appendFileSync(path, part);
  }
}

function shipped({ sink }: SourceFixture): [number, string][] {
  return sink.arrived.map(({ offset, value }) => [offset, value.toString()]);
}

/** There is no loss record, every checkpoint is at its end, and its account adds up. */
function assertSettled(fixture: SourceFixture): void {
  assert.deepEqual(losses(fixture), []);
  for (const { offset, seen, account } of fixture.checkpoints.all()) {
    assert.equal(offset, seen);
    assert.equal(account.acked, account.seen);
    assert.ok(account.acked <= account.framed && account.framed <= account.read, JSON.stringify(account));
  }
}

/** Ships one file, and returns its records with their offsets. */
async function ship(
  fields: Partial<FileEntry>,
  ...parts: readonly (string | Buffer | number)[]
): Promise<[number, string][]> {
  await using fixture = await openCase();
  append(fixture.path("app.log"), ...parts);
  const running = fixture.start({ ...fields, path: fixture.path("app.log") });
  await fixture.run(running, 3 * SETTLED_MS);
  await fixture.stop(running);
  assertSettled(fixture);
  return shipped(fixture);
}

suite("a hole in a log", () => {
  test("is skipped whatever its length, and the next line has its true offset [slow]", async () => {
    for (const bytes of [HOLE_BYTES_MIN, 1024, 4096, SMALL_CHUNK_BYTES, LARGE_CHUNK_BYTES + 1, 5 * MIB + 7]) {
      assert.deepEqual(await ship({}, bytes, "one\n", Buffer.alloc(bytes), "two\n"), [
        [bytes, "one"],
        [2 * bytes + 4, "two"],
      ]);
    }
  });

  test("is skipped where it straddles the end of a chunk", async () => {
    for (const before of [1, HOLE_BYTES_MIN - 1, HOLE_BYTES_MIN]) {
      const lines = Buffer.alloc(LARGE_CHUNK_BYTES - before, `${"x".repeat(999)}\n`);
      const records = await ship({ maxLineBytes: 1024 }, lines, HOLE_BYTES_MIN + 1, "next\n");
      assert.equal(records.map(([, value]) => value).join("\n"), `${lines}\nnext`);
    }
  });

  test("has a minimum length: fewer NULs are part of their line", async () => {
    const line = `a${"\0".repeat(HOLE_BYTES_MIN - 1)}b`;
    assert.deepEqual(await ship({}, `${line}\n`), [[0, line]]);
  });

  test("ends the line that a power failure tore", async () => {
    assert.deepEqual(await ship({}, "one\ntw", 100, "booted\n"), [
      [0, "one"],
      [4, "tw"],
      [106, "booted"],
    ]);
  });

  test("ends a multiline record", async () => {
    const multiline = { start: "^E" } as NonNullable<FileEntry["multiline"]>;
    assert.deepEqual(await ship({ multiline }, "E1\n at a\n", 2 * MIB, "E2\n at b\n"), [
      [0, "E1\n at a"],
      [2 * MIB + 9, "E2\n at b"],
    ]);
  });

  test("does not reach the rules", async () => {
    const records = await ship({ format: "json", include: ["^keep"] }, 5000, "keep\ndrop\n", 50, "keep 2\n");
    assert.deepEqual(
      records.map(([offset]) => offset),
      [5000, 5060],
    );
    assert.doesNotMatch(records.join(), /\0|u0000/);
  });

  test("does not damage the next row of a container log (moby 53631, docker/for-linux 140)", async () => {
    const row = (log: string) =>
      `${JSON.stringify({ log, stream: "stdout", time: "2026-01-01T00:00:00Z" })}\n`;
    const records = await ship({ container: "docker" }, row("one\n"), row("tw"), 77, row("three\n"));
    assert.deepEqual(records, [
      [0, "one"],
      [row("one\n").length, "tw"],
      [row("one\n").length + row("tw").length + 77, "three"],
    ]);
  });

  for (const encoding of ["utf-16le", "utf-16be"]) {
    test(`leaves the code units of ${encoding} whole`, async () => {
      const encode = (line: string) => {
        const bytes = Buffer.from(`${line}\n`, "utf16le");
        return encoding === "utf-16le" ? bytes : bytes.swap16();
      };
      // U+4E00 has a zero in its low byte, and ASCII in its high byte.
      assert.deepEqual(
        await ship({ encoding }, 8 * MIB, encode("one"), 100, encode("一two"), 64, encode("three")),
        [
          [8 * MIB, "one"],
          [8 * MIB + 108, "一two"],
          [8 * MIB + 182, "three"],
        ],
      );
    });
  }

  test("does not use up the rate limit", async () => {
    const rateLimit = { bytesPerSecond: 1024 };
    assert.deepEqual(await ship({ rateLimit }, 50 * MIB, "one\n", 50_000, "two\n"), [
      [50 * MIB, "one"],
      [50 * MIB + 50_004, "two"],
    ]);
  });

  test("hides no text, even a single byte", async () => {
    assert.deepEqual(await ship({}, "a\n", 40 * MIB + 123, "b", 30 * MIB, "c\n"), [
      [0, "a"],
      [40 * MIB + 125, "b"],
      [70 * MIB + 126, "c"],
    ]);
  });

  test("is skipped in lastlog, whose records end in zeros (loki 5731)", async () => {
    assert.deepEqual(await ship({ partialLineTimeoutMs: 1000 }, "pts/0", 5000 * MIB, "pts/1", 283), [
      [0, "pts/0"],
      [5000 * MIB + 5, "pts/1"],
    ]);
  });

  test("is checkpointed, so that a restart resumes after it", async () => {
    await using fixture = await openCase();
    append(fixture.path("app.log"), 3 * MIB, "unfinis");
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.run(running, 1000);
    assert.equal([...fixture.checkpoints.all()][0]?.offset, 3 * MIB);
    running = await afterKill(fixture, running, () => append(fixture.path("app.log"), "hed\n"));
    await fixture.run(running, SETTLED_MS);
    await fixture.stop(running);
    assert.deepEqual(shipped(fixture), [[3 * MIB, "unfinished"]]);
    assertSettled(fixture);
  });

  test("that is punched into lines that were shipped repeats nothing", async () => {
    await using fixture = await openCase();
    const path = fixture.path("app.log");
    const punch = (bytes: number) => writeFileSync(path, Buffer.alloc(bytes), { flag: "r+" });
    append(path, text(numbered("app", 0, 2000)));
    let running = fixture.start({ path });
    await fixture.run(running, 1000);
    punch(8192);
    append(path, text(numbered("app", 2000, 1000)));
    await fixture.run(running, 1000);
    running = await whileDown(fixture, running, () => {
      punch(16_384);
      append(path, text(numbered("app", 3000, 10)));
    });
    await fixture.run(running, SETTLED_MS);
    await fixture.stop(running);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 3010));
    assertSettled(fixture);
  });
});

suite("zeros that are filled in later, as on NFS (logstash-input-file 189)", () => {
  /** Appends zeros in the place of `late`, and then `rest`. Returns the function that writes `late`. */
  function appendOutOfOrder(path: string, late: Buffer, rest: Buffer): () => void {
    const { size } = statSync(path);
    append(path, late.length, rest);
    return () => {
      const fd = openSync(path, "r+");
      writeSync(fd, late, 0, late.length, size);
      closeSync(fd);
    };
  }

  for (const [name, encoding, from, to] of [
    ["whole lines", "utf-8", 0, undefined],
    ["parts of lines", "utf-8", 25, 200],
    ["UTF-16", "utf-16le", 0, 200],
  ] as const)
    test(`are shipped once and in order, also after a restart: ${name}`, async () => {
      await using fixture = await openCase();
      const path = fixture.path("app.log");
      const lines = (first: number, count: number) =>
        Buffer.from(text(numbered("app", first, count)), encoding);
      append(path, lines(0, 1000));
      let running = fixture.start({ path, encoding });
      for (const first of [1000, 1100, 1200]) {
        await fixture.run(running, 2000);
        const bytes = lines(first, 100);
        const end = to ?? lines(first, 50).length;
        append(path, bytes.subarray(0, from));
        const fill = appendOutOfOrder(path, bytes.subarray(from, end), bytes.subarray(end));
        await fixture.run(running, FILL_WAIT_MS / 2);
        if (first === 1200) running = await afterKill(fixture, running, () => undefined);
        await fixture.run(running, 500);
        await kernelTick();
        fill();
      }
      await fixture.run(running, 2 * SETTLED_MS);
      await fixture.stop(running);
      assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 1300));
      assertSettled(fixture);
    });

  test("get one loss record if they were skipped already", async () => {
    await using fixture = await openCase();
    const path = fixture.path("app.log");
    const lines = Buffer.from(text(numbered("app", 0, 1000)));
    append(path, lines);
    const fill = appendOutOfOrder(path, lines, lines);
    const running = fixture.start({ path });
    await fixture.run(running, 2 * FILL_WAIT_MS);
    fill();
    append(path, "next\n");
    await fixture.run(running, SETTLED_MS);
    await fixture.stop(running);
    assert.equal(fixture.sink.lines().length, 2001);
    assert.deepEqual(losses(fixture), [[lines.length, "unknown", "written into a hole that was skipped"]]);
  });
});

/** A program that was started with `> app.log`, and whose log is rotated by `copytruncate`. */
class PlainWriter implements Disposable {
  lines = 0;
  readonly #path: string;
  readonly #fd: number;

  constructor(path: string) {
    this.#path = path;
    this.#fd = openSync(path, "w");
  }

  write(count: number): void {
    writeSync(this.#fd, text(numbered("app", this.lines, count)));
    this.lines += count;
  }

  async rotate(
    compression: "none" | "compress" | "delaycompress",
    afterCopy?: () => Promise<void>,
  ): Promise<void> {
    const name = (nth: number) => `${this.#path}.${nth}`;
    await kernelTick();
    if (compression === "delaycompress" && existsSync(name(1))) compress(name(1), "gz");
    for (let nth = 9; nth > 0; nth--)
      for (const suffix of ["", ".gz"])
        if (existsSync(name(nth) + suffix)) renameSync(name(nth) + suffix, name(nth + 1) + suffix);
    writeFileSync(name(1), readFileSync(this.#path));
    await afterCopy?.();
    truncateSync(this.#path, 0);
    if (compression === "compress") compress(name(1), "gz");
    await kernelTick();
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }
}

suite("copytruncate of a writer without O_APPEND (logrotate 286 and 363, remote_syslog2 192, beaver 105)", () => {
  for (const compression of ["none", "compress", "delaycompress"] as const) {
    for (const count of [3, 1000]) {
      const scenario = `${compression}, ${count} lines at a time`;

      test(`${scenario}: the unread rest comes from each copy`, async () => {
        await using fixture = await openCase();
        using writer = new PlainWriter(fixture.path("app.log"));
        const running = fixture.start({ path: fixture.path("app.log") });
        for (let rotation = 0; rotation < 5; rotation++) {
          writer.write(count);
          await fixture.run(running, SETTLED_MS);
          writer.write(count);
          await writer.rotate(compression);
          // A poll sees the empty file only at every second rotation.
          if (rotation % 2 === 0) await fixture.run(running, SETTLED_MS);
        }
        writer.write(count);
        await fixture.run(running, 3 * SETTLED_MS);
        await fixture.stop(running);
        assert.deepEqual(fixture.sink.lines(), numbered("app", 0, writer.lines));
        assertSettled(fixture);
      });

      test(`${scenario}: three rotations while the agent is stopped [slow]`, async () => {
        await using fixture = await openCase();
        using writer = new PlainWriter(fixture.path("app.log"));
        writer.write(count);
        let running = fixture.start({ path: fixture.path("app.log") });
        for (let outage = 0; outage < 2; outage++) {
          await fixture.run(running, 6 * SETTLED_MS);
          running = await whileDown(fixture, running, async () => {
            for (let rotation = 0; rotation < 3; rotation++) {
              writer.write(count);
              await writer.rotate(compression);
            }
            writer.write(count);
          });
        }
        await fixture.run(running, 6 * SETTLED_MS);
        await fixture.stop(running);
        assert.deepEqual(fixture.sink.lines(), numbered("app", 0, writer.lines));
        assertSettled(fixture);
      });
    }

    test(`${compression}: a rotation is noticed although only zeros were acknowledged`, async () => {
      await using fixture = await openCase();
      const path = fixture.path("app.log");
      using writer = new PlainWriter(path);
      writer.write(1000);
      truncateSync(path, 0);
      writer.write(1);
      // The record waits for its next line, so the checkpoint stays at the end of the hole.
      const multiline = { start: "^app", timeoutMs: 30_000 } as NonNullable<FileEntry["multiline"]>;
      let running = fixture.start({ path, multiline });
      await fixture.run(running, 1000);
      assert.deepEqual(fixture.sink.lines(), []);
      running = await whileDown(fixture, running, async () => {
        await writer.rotate(compression);
        writer.write(1);
      });
      await fixture.run(running, 60_000);
      await fixture.stop(running);
      assert.deepEqual(fixture.sink.lines(), numbered("app", 1000, 2));
      assertSettled(fixture);
    });
  }

  test("another log's archive starts with zeros too, and is not taken for its copy [slow]", async () => {
    await using fixture = await openCase();
    using own = new PlainWriter(fixture.path("web.log"));
    using other = new PlainWriter(fixture.path("other.log"));
    let running = fixture.start({ path: fixture.path("*.log") });
    for (let rotation = 0; rotation < 4; rotation++) {
      own.write(1000);
      other.write(300);
      await fixture.run(running, 2 * SETTLED_MS);
      running = await whileDown(fixture, running, async () => {
        own.write(10);
        await other.rotate("compress");
        other.write(10);
        await other.rotate("compress");
        await own.rotate("compress");
        own.write(10);
        other.write(10);
      });
    }
    await fixture.run(running, 6 * SETTLED_MS);
    await fixture.stop(running);
    assert.deepEqual(linesAt(fixture, "web.log"), numbered("app", 0, own.lines));
    assert.deepEqual(linesAt(fixture, "other.log"), numbered("app", 0, other.lines));
    assertSettled(fixture);
  });

  test("an older rotated file that is compressed late is not taken for its copy", async () => {
    await using fixture = await openCase();
    using writer = new PlainWriter(fixture.path("app.log"));
    for (let rotation = 0; rotation < 2; rotation++) {
      writer.write(1000);
      await writer.rotate("delaycompress");
    }
    writer.write(1000);
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.run(running, SETTLED_MS);
    running = await whileDown(fixture, running, async () => {
      writer.write(10);
      await writer.rotate("delaycompress");
      compress(fixture.path("app.log.1"), "gz");
      writer.write(10);
    });
    await fixture.run(running, 6 * SETTLED_MS);
    await fixture.stop(running);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 2000, 1020));
    assertSettled(fixture);
  });

  test("a copy is not shipped again if the agent had read past its end", async () => {
    await using fixture = await openCase();
    using writer = new PlainWriter(fixture.path("app.log"));
    const running = fixture.start({ path: fixture.path("app.log") });
    for (let rotation = 0; rotation < 4; rotation++) {
      writer.write(1000);
      await fixture.run(running, 2 * SETTLED_MS);
      await writer.rotate("compress", async () => {
        writer.write(10);
        await fixture.run(running, 500);
      });
    }
    await fixture.run(running, 3 * SETTLED_MS);
    await fixture.stop(running);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, writer.lines));
  });

  test("without a copy, text that became a hole before it was read is reported as lost", async () => {
    await using fixture = await openCase();
    const path = fixture.path("app.log");
    append(path, 3 * MIB, "unread\n");
    fixture.sink.closeTopic("t");
    const running = fixture.start({ path });
    await running.source.poll();
    truncateSync(path, 0);
    append(path, 3 * MIB + 7, "next\n");
    fixture.sink.openTopic("t");
    await fixture.run(running, SETTLED_MS);
    await fixture.stop(running);
    assert.deepEqual(shipped(fixture), [[3 * MIB + 7, "next"]]);
    assert.ok(losses(fixture).some(([, to]) => to === 3 * MIB + 7));
  });
});
