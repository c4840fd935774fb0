import assert from "node:assert/strict";
import {
  appendFileSync,
  closeSync,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { mock, suite, test } from "node:test";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { union } from "../../../../../base/byte-ranges.ts";
import { CodedError } from "../../../../../base/errors.ts";
import { audit } from "../../../../../logagent/cli/audit/audit.ts";
import { locateFiles, withBuffered } from "../../../../../logagent/cli/audit/file-locations.ts";
import { readAccounts } from "../../../../../logagent/cli/audit/read-accounts.ts";
import { listInodes } from "../../../../../logagent/files/directory-cache.ts";
import { loadWriterCheck } from "../../../../../logagent/files/leases.ts";
import { KERNEL_TICK_MS } from "../../../../../logagent/files/times.ts";
import { LATE_WRITES_REPORT_MS } from "../../../../../logagent/inputs/file/registry/late-writes.ts";
import { CHECKPOINT_RETENTION_MS } from "../../../../../logagent/inputs/file/registry/pruner.ts";
import { tailStatus } from "../../../../../logagent/inputs/file/status.ts";
import { DECOMPRESSED_MAX } from "../../../../../logagent/inputs/file/task/streams.ts";
import { eventually } from "../../../../support/process.ts";
import { type FixtureOptions, type Running, SourceFixture } from "../../../../support/source-fixture.ts";
import { unreadable } from "../../../../support/unreadable.ts";

const ERROR = 50;
const LINE_BYTES = 100;
const MiB = 1024 * 1024;

/** One log, `app.log`, whose agent can be stopped and killed while the topic accepts nothing. */
class Host implements AsyncDisposable {
  readonly fixture: SourceFixture;
  readonly path: string;
  readonly bufferFolder: string;
  readonly written: string[] = [];
  running: Running;

  private constructor(fixture: SourceFixture) {
    this.fixture = fixture;
    this.path = fixture.path("app.log");
    this.bufferFolder = join(fixture.folder, "disk-buffer");
    this.running = fixture.start({ path: this.path });
  }

  /** The first `shipped` lines are acknowledged. */
  static async open({
    shipped = 200,
    hasRealTime = false,
    ...options
  }: FixtureOptions & { shipped?: number; hasRealTime?: boolean } = {}): Promise<Host> {
    const host = new Host(await SourceFixture.open({ bufferBytesMax: 64 * MiB, ...options }));
    // The search for files that were rotated unseen compares their times with the clock.
    if (hasRealTime) host.fixture.clock.wallMs = Date.now;
    host.write(shipped);
    await host.fixture.run(host.running, 1_000);
    return host;
  }

  get status() {
    return tailStatus("running", this.running.context, this.running.source);
  }

  get copies(): string[] {
    return existsSync(this.bufferFolder)
      ? readdirSync(this.bufferFolder).map((name) => join(this.bufferFolder, name))
      : [];
  }

  get checksums(): string[] {
    const folder = this.fixture.registry.buffer.copies.checksumsPath;
    return existsSync(folder) ? readdirSync(folder).map((name) => join(folder, name)) : [];
  }

  get losses() {
    return this.fixture.checkpoints.newestLosses.map(({ from, to, reason }) => [from, to, reason]).reverse();
  }

  write(count: number, fd?: number): void {
    const lines = Array.from({ length: count }, (_, at) =>
      `line ${this.written.length + at} `.padEnd(LINE_BYTES - 1, "x"),
    );
    this.written.push(...lines);
    const text = lines.map((line) => `${line}\n`).join("");
    if (fd === undefined) appendFileSync(this.path, text);
    else writeSync(fd, text);
  }

  /** Closes the topic, and deletes the log with this many unshipped lines. */
  async deleteUnshipped(lines: number): Promise<void> {
    this.fixture.sink.closeTopic("t");
    this.write(lines);
    await this.wait(1);
    rmSync(this.path);
  }

  /** Closes the topic, and rotates and compresses the log with this many unshipped lines. */
  async compressUnshipped(lines: number): Promise<string> {
    const [rotated, archive] = [`${this.path}.1`, `${this.path}.1.gz`];
    this.fixture.sink.closeTopic("t");
    this.write(lines);
    await this.wait(1);
    renameSync(this.path, rotated);
    this.write(10);
    await this.wait(3);
    await sleep(KERNEL_TICK_MS);
    return this.compress(rotated, archive);
  }

  /** Like gzip, it keeps the mtime and deletes the original. */
  compress(rotated: string, archive: string): string {
    const { mtimeMs } = statSync(rotated);
    writeFileSync(archive, gzipSync(readFileSync(rotated)));
    utimesSync(archive, mtimeMs / 1000, mtimeMs / 1000);
    rmSync(rotated);
    return archive;
  }

  /** Polls once a second, and does not wait for the sink. */
  async wait(seconds: number): Promise<void> {
    for (let passed = 0; passed < seconds; passed += 1) {
      this.fixture.clock.advance(1_000);
      await this.running.source.poll();
      await this.fixture.checkpoints.persisted();
      await nextTurn();
      await this.fixture.registry.buffer.pass();
    }
  }

  async stop(): Promise<void> {
    await this.fixture.stop(this.running);
    await this.fixture.registry.shutDown();
    await this.fixture.checkpoints.close();
  }

  /** Like a stop, but nothing more reaches the disk. */
  async kill(): Promise<void> {
    const file = join(this.fixture.checkpoints.folder, "checkpoints");
    const bytes = readFileSync(file);
    await this.fixture.stop(this.running);
    this.fixture.registry.close();
    await this.fixture.checkpoints.close();
    writeFileSync(file, bytes);
  }

  async start(): Promise<void> {
    await this.fixture.openCheckpoints();
    this.fixture.registry.buffer.copies.load();
    this.running = this.fixture.start({ path: this.path });
  }

  /** Opens the topic, and checks that these lines arrive once, in order. The buffer must be empty afterwards. */
  async assertShips(lines = this.written): Promise<void> {
    this.fixture.sink.openTopic("t");
    await this.fixture.run(this.running, 30_000);
    assert.deepEqual(this.fixture.sink.lines(), lines);
    assert.deepEqual([...this.copies, ...this.checksums], []);
  }

  async audit() {
    const written = await readAccounts(this.fixture.checkpoints.folder);
    const located = await locateFiles(written.checkpoints.files, { list: listInodes });
    return audit(written, { locations: withBuffered(located, this.bufferFolder), hasAgent: false });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.fixture.stop(this.running);
    await this.fixture[Symbol.asyncDispose]();
  }
}

suite("the disk buffer", () => {
  test("has a copy under each renewed file ID, where 0.4.0 looks for it, and counts its space once [slow]", async () => {
    await using host = await Host.open();
    const { fixture } = host;
    await host.deleteUnshipped(100);
    await host.wait(5);
    const copy = readFileSync(host.copies[0]!);
    const { diskBytes } = fixture.registry.buffer.copies;
    for (let renewals = 0; renewals < 2; renewals += 1) {
      await host.stop();
      await fixture.openCheckpoints();
      fixture.checkpoints.renewIds();
      host.running = fixture.start({ path: host.path });
      await host.wait(1);
      const [checkpoint] = fixture.checkpoints.all();
      assert.deepEqual(readFileSync(join(host.bufferFolder, checkpoint!.id)), copy);
      assert.equal(fixture.registry.buffer.copies.diskBytes, diskBytes);
    }
    await host.assertShips();
  });

  test("is not created while the sink keeps up with a deleted file that still grows", async () => {
    await using host = await Host.open();
    const fd = openSync(host.path, "a");
    rmSync(host.path);
    for (let second = 0; second < 10; second += 1) {
      host.write(5, fd);
      await host.wait(1);
    }
    closeSync(fd);
    await host.assertShips();
    assert.ok(!existsSync(host.bufferFolder));
  });

  test("keeps a file that is deleted right before a stop, under its id and offsets", async () => {
    await using host = await Host.open();
    await host.deleteUnshipped(300);
    await host.stop();
    assert.deepEqual(
      host.fixture.logged.filter(({ level }) => level >= ERROR),
      [],
    );
    const { rows, problems } = await host.audit();
    assert.deepEqual([rows.map(({ state }) => state), problems], [["buffered"], []]);
    await host.start();
    await host.assertShips();
    assert.deepEqual(
      host.fixture.sink.arrived.map(({ fileId, offset }) => `${fileId}:${offset}`),
      host.written.map((_, at) => `${rows[0]?.id}:${at * LINE_BYTES}`),
    );
    assert.deepEqual(host.losses, []);
  });

  test("keeps a file that has waited, across a kill", async () => {
    await using host = await Host.open();
    await host.deleteUnshipped(300);
    await host.wait(5);
    await host.kill();
    await host.start();
    host.write(10);
    await host.assertShips();
    assert.deepEqual(host.losses, []);
  });

  test("takes no space for the shipped part, and only its owner can read it", async () => {
    await using host = await Host.open({ shipped: 20_000 });
    await host.deleteUnshipped(10);
    await host.wait(5);
    const { blocks, mode } = statSync(host.copies[0] ?? "");
    assert.ok(blocks * 512 < 64 * 1024, `${blocks} blocks`);
    assert.equal(host.status.bufferedBytes, blocks * 512);
    assert.deepEqual([mode & 0o777, statSync(host.bufferFolder).mode & 0o777], [0o600, 0o700]);
  });

  test("ships a copy of under 1 KiB, although the file grew after it was made", async () => {
    await using host = await Host.open({ shipped: 0 });
    const fd = openSync(host.path, "a");
    await host.deleteUnshipped(3);
    await host.wait(5);
    host.write(2, fd);
    closeSync(fd);
    host.fixture.clock.advance(1_000);
    await host.running.source.poll();
    await host.fixture.checkpoints.persisted();
    await host.kill();
    await host.start();
    await host.assertShips(host.written.slice(0, 3));
    assert.deepEqual(
      host.losses.filter(([, to]) => to !== "unknown"),
      [[3 * LINE_BYTES, 5 * LINE_BYTES, "gone while nobody held it"]],
    );
  });

  test("follows a writer that appends to the deleted file", async () => {
    await using host = await Host.open();
    const fd = openSync(host.path, "a");
    await host.deleteUnshipped(10);
    await host.wait(5);
    host.write(10, fd);
    await host.wait(2);
    await host.kill();
    closeSync(fd);
    await host.start();
    await host.assertShips();
    const end = host.written.length * LINE_BYTES;
    assert.deepEqual(host.losses, [[end, "unknown", "deleted, and still open in another program"]]);
  });

  test("frees the deleted file's disk space after a minute, and the age of its lines keeps rising", async () => {
    await using host = await Host.open();
    await host.deleteUnshipped(300);
    await host.wait(30);
    assert.ok(host.status.heldDeletedBytes > 0);
    await host.wait(40);
    assert.deepEqual([host.status.heldDeletedBytes, host.status.oldestUnackedAgeMs], [0, 70_000]);
    await host.assertShips();
    assert.deepEqual(host.losses, []);
  });

  test("takes a file that exceeds deletedFiles.maxHeldBytes", async () => {
    await using host = await Host.open({ heldDeletedBytesMax: 1 });
    await host.deleteUnshipped(300);
    await host.wait(4);
    assert.equal(host.status.heldDeletedBytes, 0);
    await host.assertShips();
    assert.deepEqual(host.losses, []);
  });

  test("continues behind lines that are in flight, and sends none twice", async () => {
    await using host = await Host.open({ autoAck: false, heldDeletedBytesMax: 1 });
    await host.deleteUnshipped(300);
    await host.wait(4);
    assert.equal(host.status.heldDeletedBytes, 0);
    host.fixture.sink.openTopic("t");
    await host.wait(2);
    host.fixture.sink.ackAll();
    await host.assertShips();
  });

  test("counts no bytes as at risk while an archive has them, and copies them once that is deleted", async () => {
    await using host = await Host.open();
    writeFileSync(host.bufferFolder, "");
    const archive = await host.compressUnshipped(300);
    await host.wait(20);
    assert.equal(host.status.unbufferedBytes, 0);
    await host.stop();
    assert.deepEqual(
      host.fixture.logged.filter(({ level }) => level >= ERROR),
      [],
    );
    rmSync(host.bufferFolder);
    await host.start();
    await host.wait(5);
    assert.deepEqual(host.copies, []);
    rmSync(archive);
    await host.stop();
    await host.start();
    await host.assertShips();
    assert.deepEqual(host.losses, []);
  });

  test("ships a file once that is both in the buffer and in an archive", async () => {
    await using host = await Host.open();
    await host.compressUnshipped(300);
    await host.stop();
    assert.equal(host.copies.length, 1);
    await host.start();
    await host.assertShips();
    assert.deepEqual(host.losses, []);
  });

  test("keeps whole lines up to its limit, and says how many bytes a stop loses", async () => {
    const bufferBytesMax = 64 * 1024;
    await using host = await Host.open({ bufferBytesMax });
    await host.deleteUnshipped(2_000);
    await host.wait(10);
    const end = statSync(host.copies[0] ?? "").size;
    const bytes = host.written.length * LINE_BYTES - end;
    const { problems, bufferedBytes = 0, unbufferedBytes } = host.status;
    assert.ok(bufferedBytes > bufferBytesMax / 2 && bufferedBytes <= bufferBytesMax, `${bufferedBytes}`);
    assert.equal(unbufferedBytes, bytes);
    const atRisk = problems.find(({ code }) => code === "deleted-files-at-risk");
    assert.partialDeepStrictEqual(atRisk?.params, { bytes });
    await host.stop();
    assert.deepEqual(
      host.fixture.logged.filter(({ level }) => level >= ERROR).map((one) => one.bytes),
      [bytes],
    );
    assert.match((await host.audit()).problems.join(), new RegExp(`${bytes} pending bytes`));
    await host.start();
    await host.assertShips(host.written.slice(0, end / LINE_BYTES));
    assert.deepEqual(host.losses, [[end, end + bytes, "gone while nobody held it"]]);
  });

  for (const bufferBytesMax of [0, 64 * 1024])
    test(`takes the rest of a file when its limit is raised from ${bufferBytesMax}`, async () => {
      await using host = await Host.open({ bufferBytesMax });
      await host.deleteUnshipped(2_000);
      await host.wait(5);
      assert.notEqual(host.status.unbufferedBytes, 0);
      host.fixture.registry.buffer.setLimit(MiB);
      await host.wait(1);
      assert.equal(host.status.unbufferedBytes, 0);
      await host.kill();
      await host.start();
      await host.assertShips();
      assert.deepEqual(host.losses, []);
    });

  test("loses nothing when the limits are lowered, and takes no more files", async () => {
    await using host = await Host.open();
    await host.deleteUnshipped(300);
    await host.wait(70);
    host.fixture.registry.buffer.setLimit(0);
    await host.deleteUnshipped(100);
    await host.wait(5);
    host.fixture.registry.deleted.setLimit(1);
    await host.wait(5);
    assert.deepEqual([host.copies.length, host.status.unbufferedBytes], [1, 100 * LINE_BYTES]);
    await host.assertShips();
    assert.deepEqual(host.losses, []);
  });

  test("loses nothing when it is full and the agent keeps running", async () => {
    await using host = await Host.open({ bufferBytesMax: 64 * 1024 });
    await host.deleteUnshipped(2_000);
    await host.wait(70);
    await host.assertShips();
    assert.deepEqual([host.losses, host.status.problems], [[], []]);
  });

  test("reports a folder that it cannot write to, and copies the file once it can", async () => {
    await using host = await Host.open();
    writeFileSync(host.bufferFolder, "");
    await host.deleteUnshipped(300);
    await host.wait(5);
    assert.equal(host.status.unbufferedBytes, 300 * LINE_BYTES);
    rmSync(host.bufferFolder);
    await host.wait(2);
    assert.deepEqual([host.status.unbufferedBytes, host.copies.length], [0, 1]);
  });

  test("copies an open file again after someone has removed its copy", async () => {
    await using host = await Host.open();
    await host.deleteUnshipped(300);
    await host.wait(5);
    rmSync(host.bufferFolder, { recursive: true });
    await host.stop();
    await host.start();
    await host.assertShips();
  });

  for (const [name, damage] of Object.entries({
    emptied: (path: string) => truncateSync(path),
    overwritten: (path: string) => writeFileSync(path, "another log\n".repeat(10_000)),
    removed: (path: string) => rmSync(path),
  }))
    test(`reports the loss of a copy that was ${name}, and ships on`, async () => {
      await using host = await Host.open();
      await host.deleteUnshipped(300);
      await host.stop();
      damage(host.copies[0] ?? "");
      await host.start();
      host.write(10);
      await host.assertShips(host.written.toSpliced(200, 300));
      assert.deepEqual(host.losses[0], [200 * LINE_BYTES, 500 * LINE_BYTES, "gone while nobody held it"]);
    });

  test("reports a block that has become zeros in a copy without checksums, as 0.4.0 wrote it", async () => {
    await using host = await Host.open();
    await host.deleteUnshipped(300);
    await host.stop();
    rmSync(host.checksums[0]!);
    const fd = openSync(host.copies[0] ?? "", "r+");
    writeSync(fd, Buffer.alloc(5_000), 0, 5_000, 300 * LINE_BYTES);
    closeSync(fd);
    await host.start();
    await host.assertShips(host.written.toSpliced(300, 50));
    assert.deepEqual(host.losses, [[300 * LINE_BYTES, "unknown", "damaged in the disk buffer"]]);
  });

  test("reports nothing after a kill that follows the last acknowledgment of a copy", async () => {
    await using host = await Host.open();
    await host.deleteUnshipped(300);
    await host.stop();
    await host.start();
    host.fixture.sink.openTopic("t");
    await host.fixture.step(host.running);
    assert.equal(host.fixture.sink.lines().length, 500);
    await host.fixture.checkpoints.persisted();
    await host.kill();
    await host.start();
    await host.assertShips();
    assert.deepEqual(host.losses, []);
  });

  test("leaves descriptors for new files, however many it holds [slow]", async () => {
    await using host = await Host.open({ openFilesMax: 4 });
    for (let job = 0; job < 8; job += 1) {
      await host.deleteUnshipped(10);
      await host.wait(70);
    }
    await host.assertShips();
    assert.deepEqual(host.losses, []);
  });

  test("takes the archives that are deleted while they wait to be decompressed, and the files after them [slow]", async () => {
    await using host = await Host.open({ hasRealTime: true });
    await host.stop();
    const archives: string[] = [];
    for (let number = DECOMPRESSED_MAX + 3; number > 0; number -= 1) {
      host.write(1);
      await sleep(KERNEL_TICK_MS);
      archives.push(host.compress(host.path, `${host.path}.${number}.gz`));
    }
    host.fixture.sink.closeTopic("t");
    host.write(1);
    await host.start();
    await host.wait(3);
    for (const path of [...archives, host.path]) rmSync(path);
    await host.wait(3);
    await host.stop();
    await host.start();
    await host.assertShips();
    assert.deepEqual(
      host.losses.filter(([, to]) => to !== "unknown"),
      [],
    );
  });

  test("keeps a copy that it cannot open for a while", async () => {
    await using host = await Host.open();
    await host.deleteUnshipped(300);
    await host.wait(5);
    const failing = mock.method(host.fixture.registry.buffer.copies, "open", () => {
      throw new CodedError("EMFILE", "too many open files");
    });
    const { ino } = statSync(host.copies[0] ?? "");
    using _pinned = {
      fd: openSync(host.copies[0] ?? "", "r"),
      [Symbol.dispose]() {
        closeSync(this.fd);
      },
    };
    await host.wait(70);
    assert.ok(failing.mock.callCount() > 0);
    assert.equal(statSync(host.copies[0] ?? "").ino, ino);
    failing.mock.restore();
    await host.assertShips();
  });

  test("fails a start that cannot list it, and keeps the copies of a running agent", async () => {
    await using host = await Host.open();
    await host.deleteUnshipped(300);
    await host.stop();
    {
      using _ = unreadable(host.bufferFolder);
      await assert.rejects(host.start(), { code: "EUNREADABLE" });
    }
    await host.start();
    {
      using _ = unreadable(host.bufferFolder);
      await host.wait(5);
      assert.match(host.status.problems.map(({ message }) => message).join(), /disk-buffer/);
      // A merge with the positions in Kafka must not take the copy for missing either.
      const { registry, checkpoints } = host.fixture;
      assert.throws(() => registry.forEachHeld([...checkpoints.all()], () => undefined), { code: "ELOOP" });
    }
    await host.assertShips();
    assert.deepEqual([host.losses, host.status.problems], [[], []]);
  });

  test("removes the copy of a removed entry after a day, with a loss record", async () => {
    await using host = await Host.open();
    const fd = openSync(host.path, "a");
    await host.deleteUnshipped(300);
    await host.stop();
    closeSync(fd);
    host.fixture.owners.setOrder([]);
    host.fixture.clock.advance(1_000);
    await host.fixture.openCheckpoints();
    await host.fixture.registry.buffer.pass();
    assert.equal(host.copies.length, 1);
    host.fixture.clock.advance(CHECKPOINT_RETENTION_MS + 1_000);
    await host.fixture.registry.buffer.pass();
    assert.deepEqual(host.copies, []);
    assert.deepEqual(host.losses[0], [200 * LINE_BYTES, 500 * LINE_BYTES, "gone while nobody held it"]);
  });

  test("keeps the copy of a running entry when the host wakes up days later", async () => {
    await using host = await Host.open();
    await host.deleteUnshipped(300);
    await host.wait(5);
    await host.fixture.registry.buffer.pass();
    host.fixture.clock.advance(3 * CHECKPOINT_RETENTION_MS);
    await host.fixture.registry.buffer.pass();
    await host.fixture.checkpoints.persisted();
    assert.equal(host.copies.length, 1);
    await host.assertShips();
    assert.deepEqual(host.losses, []);
  });

  test("keeps the lines of a removed entry until it is added again", async () => {
    await using host = await Host.open();
    await host.deleteUnshipped(300);
    await host.wait(5);
    await host.fixture.stop(host.running);
    host.fixture.owners.setOrder([]);
    await host.fixture.clock.advance(600_000);
    host.running = host.fixture.start({ path: host.path });
    await host.assertShips();
    assert.deepEqual(host.losses, []);
  });
});

suite("a damaged copy in the disk buffer", () => {
  const DAMAGED = "damaged in the disk buffer";

  function overwrite(path: string | undefined, at: number, text: string): void {
    const fd = openSync(path!, "r+");
    writeSync(fd, text, at);
    closeSync(fd);
  }

  async function stoppedWithCopy(lines = 300): Promise<Host> {
    const host = await Host.open();
    await host.deleteUnshipped(lines);
    await host.stop();
    return host;
  }

  /** Exactly the lines from `first` to before `end` are missing, and are in loss records. */
  async function assertLoses(host: Host, first: number, end: number): Promise<void> {
    await host.assertShips(host.written.toSpliced(first, end - first));
    const ranges = host.losses.map(([from, to]) => [Number(from), Number(to)] as const);
    assert.deepEqual(union(ranges), first === end ? [] : [[first * LINE_BYTES, end * LINE_BYTES]]);
    assert.equal(host.losses.at(-1)?.[2], first === end ? undefined : DAMAGED);
    await host.fixture.checkpoints.persisted();
    const { problems, totals } = await host.audit();
    assert.deepEqual([problems, totals.lost], [[], (end - first) * LINE_BYTES]);
  }

  // The lines 200 to 499 are unshipped, and a block has 4,096 bytes.
  for (const [name, at, text, first, end] of [
    ["one changed byte", 30_010, "y", 286, 328],
    ["zeros", 30_010, "\0".repeat(5_000), 286, 369],
    ["another file's lines", 30_010, "other\n".repeat(1_000), 286, 369],
    ["a changed fingerprint", 10, "y", 0, 0],
    ["a change right before the offset", 19_990, "y", 200, 205],
    ["a changed last byte", 49_999, "y", 491, 500],
    ["zeros at its end", 45_050, "\0".repeat(4_950), 409, 500],
  ] as const)
    test(`with ${name} loses only the lines in those blocks`, async () => {
      await using host = await stoppedWithCopy();
      overwrite(host.copies[0], at, text);
      await host.start();
      await assertLoses(host, first, end);
    });

  test("gets one loss record for damage that is longer than a chunk [slow]", async () => {
    await using host = await stoppedWithCopy(25_000);
    overwrite(host.copies[0], MiB, "y".repeat(1.25 * MiB));
    await host.start();
    await assertLoses(host, 10_485, 23_593);
    assert.equal(host.losses.length, 1);
  });

  test("is noticed after a renewal of the file ID", async () => {
    await using host = await stoppedWithCopy();
    overwrite(host.copies[0], 30_010, "y");
    await host.fixture.openCheckpoints();
    host.fixture.checkpoints.renewIds();
    host.running = host.fixture.start({ path: host.path });
    await assertLoses(host, 286, 328);
  });

  test("is noticed if the copy has grown since the damage", async () => {
    await using host = await Host.open({ bufferBytesMax: 32 * 1024 });
    await host.deleteUnshipped(300);
    await host.wait(5);
    assert.equal(statSync(host.copies[0]!).size, 36_300);
    overwrite(host.copies[0], 36_290, "y");
    host.fixture.registry.buffer.setLimit(MiB);
    await host.stop();
    await host.start();
    await assertLoses(host, 327, 369);
  });

  for (const [name, damage] of Object.entries({
    changed: (path: string) => overwrite(path, 2_019_990, "y"),
    zeroed: (path: string) => overwrite(path, 2_019_950, "\0".repeat(50)),
    truncated: (path: string) => truncateSync(path, 2_019_950),
  }))
    test(`is noticed if its end is ${name} while the agent has it open`, async () => {
      await using host = await stoppedWithCopy(20_000);
      await host.start();
      await host.wait(2);
      damage(host.copies[0]!);
      await assertLoses(host, 20_193, 20_200);
    });

  test("ships no part of the line at which a crash ended the copying, even after another restart", async () => {
    await using host = await stoppedWithCopy();
    truncateSync(host.copies[0]!, 30_050);
    rmSync(host.checksums[0]!);
    await host.start();
    await host.wait(2);
    await host.stop();
    await host.start();
    await assertLoses(host, 300, 500);
  });

  test("loses nothing if only its checksums are damaged", async () => {
    await using host = await stoppedWithCopy();
    overwrite(host.checksums[0], 76, "yy");
    truncateSync(host.checksums[0]!, 125);
    await host.start();
    await assertLoses(host, 0, 0);
  });

  test("resumes at a line of UTF-16", async () => {
    await using host = await Host.open({ shipped: 0 });
    // U+010A has the byte of a newline.
    const lines = Array.from({ length: 300 }, (_, at) => `${at}`.padEnd(49, "xxxxxx\u010a"));
    writeFileSync(host.path, Buffer.from(`\ufeff${lines.join("\n")}\n`, "utf16le"));
    await host.deleteUnshipped(0);
    await host.stop();
    overwrite(host.copies[0], 10_000, "y");
    await host.fixture.openCheckpoints();
    host.running = host.fixture.start({ path: host.path, encoding: "utf-16le" });
    host.fixture.sink.openTopic("t");
    await host.fixture.run(host.running, 5_000);
    assert.deepEqual(host.losses, [[8_102, 12_302, DAMAGED]]);
    assert.deepEqual(
      host.fixture.sink.lines().map((line) => Number.parseInt(line, 10)),
      [...lines.keys()].toSpliced(81, 42),
    );
  });
});

suite("a deleted file that the agent has closed", () => {
  /** Deletes the log while a writer has it open, and waits until the agent has closed it. */
  async function closedUnderWriter(host: Host): Promise<number> {
    const fd = openSync(host.path, "a");
    renameSync(host.path, `${host.path}.1`);
    rmSync(`${host.path}.1`);
    await host.wait(70);
    assert.equal(host.status.openFiles, 0);
    return fd;
  }
  const codes = (host: Host) => host.status.problems.map(({ code }) => code);

  test("is reported for as long as its program writes to it", async () => {
    await using host = await Host.open();
    const fd = await closedUnderWriter(host);
    assert.deepEqual([host.losses, codes(host)], [[], []]);
    for (const expected of [1, 1, 2]) {
      host.write(1, fd);
      await host.fixture.registry.lateWrites.settled();
      assert.deepEqual([host.losses.length, codes(host)], [expected, ["deleted-file-in-use"]]);
      host.fixture.clock.advance(LATE_WRITES_REPORT_MS / 2);
    }
    closeSync(fd);
    await eventually(() => assert.deepEqual(codes(host), []));
  });

  test("is a gap at each barrier, also between two loss records", async () => {
    await using host = await Host.open();
    const onMissing = mock.fn();
    Object.assign(host.running.context.deps, { onMissing });
    const fd = await closedUnderWriter(host);
    host.write(1, fd);
    await host.fixture.registry.lateWrites.settled();
    for (const expected of [1, 2]) {
      host.running.source.watermark({ wallMs: expected, monotonicMs: expected, isUrgent: true });
      await host.wait(1);
      assert.deepEqual([onMissing.mock.callCount(), host.losses.length], [expected, 1]);
    }
    closeSync(fd);
  });

  test("is not reported if its program closes it without a write, even after a restart", async () => {
    await using host = await Host.open();
    closeSync(await closedUnderWriter(host));
    await host.stop();
    await host.start();
    await host.wait(2);
    assert.deepEqual(host.losses, []);
  });

  for (const isClosed of [false, true])
    test(`stays a gap across restarts until its path is written, if it was written while ${isClosed ? "closed" : "open"}`, async () => {
      await using host = await Host.open({ hasRealTime: true });
      const fd = openSync(host.path, "a");
      rmSync(host.path);
      writeFileSync(host.path, "");
      await host.wait(isClosed ? 70 : 2);
      host.write(1, fd);
      await host.fixture.registry.lateWrites.settled();
      await host.wait(6);
      const onMissing = mock.fn();
      const isGap = async () => {
        Object.assign(host.running.context.deps, { onMissing });
        onMissing.mock.resetCalls();
        host.running.source.watermark({ wallMs: Date.now(), monotonicMs: 0, isUrgent: true });
        await host.wait(1);
        return onMissing.mock.callCount() > 0;
      };
      for (let restarts = 0; restarts < 2; restarts += 1) {
        await host.stop();
        await host.start();
        await host.wait(25);
        assert.deepEqual([codes(host), await isGap()], [["deleted-file-in-use"], true]);
      }
      closeSync(fd);
      const { length } = host.losses;
      await sleep(KERNEL_TICK_MS);
      host.write(1);
      await host.wait(12);
      assert.deepEqual([codes(host), await isGap(), host.losses.length], [[], false, length]);
    });

  for (const [name, change] of Object.entries<(host: Host) => unknown>({
    "a reboot": (host) => Object.assign(host.fixture.clock, { uptimeMs: () => 1 }),
    "the removal of its directory": (host) => rmSync(dirname(host.path), { recursive: true }),
  }))
    test(`is reported only once after ${name}, although it was written`, async () => {
      await using host = await Host.open({ hasRealTime: true });
      const fd = openSync(host.path, "a");
      rmSync(host.path);
      await host.wait(2);
      host.write(1, fd);
      await host.wait(6);
      await host.stop();
      closeSync(fd);
      change(host);
      await sleep(KERNEL_TICK_MS);
      await host.start();
      await host.wait(2);
      assert.deepEqual([codes(host), host.losses.length], [[], 1]);
    });

  for (const [holder, flags, isAllowed, losses] of [
    ["only a reader", ["r"], true, 0],
    ["a reader and a writer", ["r", "a"], true, 1],
    ["a reader that the agent can't tell from a writer", ["r"], false, 1],
  ] as const)
    for (const [seconds, end] of [
      [2, "stop"],
      [70, "stop"],
      [70, "kill"],
    ] as const)
      test(`has ${losses} loss records after a ${end} ${seconds} s later, if ${holder} had it open`, async () => {
        const check = await loadWriterCheck();
        await using host = await Host.open({
          loadWriterCheck: () => (isAllowed ? Promise.resolve(check) : Promise.reject(new Error("no addon"))),
        });
        const fds = flags.map((flag) => openSync(host.path, flag));
        rmSync(host.path);
        await host.wait(seconds);
        await host.fixture.checkpoints.persisted();
        await host[end]();
        await host.start();
        await host.wait(2);
        for (const fd of fds) closeSync(fd);
        assert.equal(host.losses.length, losses, `${host.losses}`);
      });

  test("is reported if its program writes and exits just before the agent closes it", async () => {
    const check = await loadWriterCheck();
    const writeAndExit = (agentFd: number) => {
      host.write(1, fd);
      closeSync(fd);
      return check(agentFd);
    };
    await using host = await Host.open({ loadWriterCheck: async () => writeAndExit });
    const fd = openSync(host.path, "a");
    rmSync(host.path);
    await host.wait(70);
    assert.equal(host.losses.length, 1);
  });

  test("is reported once by the next run if its program still had it open", async () => {
    await using host = await Host.open();
    const fd = await closedUnderWriter(host);
    for (let restarts = 0; restarts < 2; restarts += 1) {
      await host.stop();
      await host.start();
      await host.wait(2);
    }
    closeSync(fd);
    assert.deepEqual(host.losses, [
      [200 * LINE_BYTES, "unknown", "deleted, and still open in another program"],
    ]);
  });
});
