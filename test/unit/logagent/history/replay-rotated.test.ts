import assert from "node:assert/strict";
import {
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { dirname } from "node:path";
import { suite, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { pathMatcher } from "../../../../conf/fleet/replay.ts";
import { MemorySink } from "../../../support/fakes/memory-sink.ts";
import { openLog } from "./replayed-log.ts";

const ALL = { isWithheld: false };
const numbersOf = (lines: string[]) => lines.map((line) => Number(/n=(\d+)/.exec(line)?.[1]));
const upTo = (count: number) => Array.from({ length: count }, (_, n) => n);

/** Renumbers the rotated files, and compresses the log into the first one, with a new mtime. */
function rotate(log: Awaited<ReturnType<typeof openLog>>, nameOf: (number: number) => string) {
  const pathOf = (number: number) => log.fixture.path(nameOf(number));
  mkdirSync(dirname(pathOf(1)), { recursive: true });
  for (const number of [3, 2, 1])
    if (existsSync(pathOf(number))) renameSync(pathOf(number), pathOf(number + 1));
  if (!pathOf(1).endsWith(".gz")) return renameSync(log.path, pathOf(1));
  writeFileSync(pathOf(1), gzipSync(readFileSync(log.path)));
  rmSync(log.path);
}

suite("a replay finds the rotated files that the glob would match as logs of their own", () => {
  for (const [glob, nameOf] of [
    ["*.log", (n: number) => `a.${n}.log`],
    ["*.log", (n: number) => `a.${n}.log.gz`],
    ["*.log", (n: number) => `a-${n}.log.gz`],
    ["*.log*", (n: number) => `a.${n}.log.gz`],
    ["**/*.log", (n: number) => `2027-01/a-01-05-2027-${n}.log.gz`],
  ] as const)
    test(`${nameOf(1)} under ${glob}`, async () => {
      await using log = await openLog();
      await log.collect({ path: log.fixture.path(glob), sample: [{ oneIn: 10 }] });
      for (let file = 0; file < 4; file += 1) {
        if (file > 0) rotate(log, nameOf);
        log.write(100);
        await log.tick(70_000);
      }
      const withheld = await log.replay();
      assert.deepEqual([withheld.lines, withheld.problems], [log.withheld(), ""]);
      await log.collect({ path: log.fixture.path(glob) });
      const { lines, problems, notes } = await log.replay({ ...ALL, path: log.path });
      assert.deepEqual([numbersOf(lines), problems], [upTo(400), ""]);
      assert.match(notes, /^[^\n]*\/a\.log: nothing before [^\n]*$/);
    });
});

test("a worker's log keeps its own path in a replay", async () => {
  await using log = await openLog();
  for (const name of ["a.1.log", "a-2.log", "a.log"]) {
    log.write(1);
    renameSync(log.path, log.fixture.path(name));
  }
  await log.collect({ path: log.fixture.path("*.log") });
  const sink = new MemorySink();
  await log.replay(ALL, {}, { sink });
  const placesOf = ({ arrived }: MemorySink) => arrived.map(({ path, fileId }) => `${path} ${fileId}`).sort();
  assert.deepEqual(placesOf(sink), placesOf(log.fixture.sink));
});

suite("a log's path selects the files that were rotated before the agent started", () => {
  for (const [glob, nameOf] of [
    ["*.log*", (n: number) => `a.log.${n}`],
    ["*.log", (n: number) => `a.${n}.log`],
    ["*.log", (n: number) => `a.${n}.log.gz`],
  ] as const)
    test(`${nameOf(1)} under ${glob}`, async () => {
      await using log = await openLog();
      for (let file = 0; file < 3; file += 1) {
        if (file > 0) rotate(log, nameOf);
        log.write(10);
      }
      await log.collect({ path: log.fixture.path(glob) });
      const { lines } = await log.replay({ ...ALL, path: log.path });
      assert.deepEqual(
        numbersOf(lines).sort((a, b) => a - b),
        upTo(30),
      );
    });

  test("but no other log", () => {
    const paths = [
      "/a.log.1",
      "/a.2.log",
      "/a.log-20270101",
      "/old/a.log.1",
      "/a-2.log",
      "/a2.log",
      "/b.log.1",
    ];
    assert.deepEqual(paths.filter(pathMatcher("/a.log")), paths.slice(0, 4));
    assert.deepEqual(
      [pathMatcher("/a-80.log")("/a-80.1.log"), pathMatcher("/10.0.0.log")("/10.0.0.1.log")],
      [true, false],
    );
  });
});

for (const [glob, nameOf] of [
  ["*.log*", (n: number) => `a.log.${n}`],
  ["*.log", (n: number) => `a.${n}.log`],
] as const)
  test(`${nameOf(1)} from before the entry keeps its withheld lines when it is renumbered and compressed`, async () => {
    await using log = await openLog();
    const [first, second] = [1, 2].map((n) => log.fixture.path(nameOf(n))) as [string, string];
    log.write(100);
    renameSync(log.path, first);
    log.write(100);
    await log.collect({ path: log.fixture.path(glob), sample: [{ oneIn: 10 }] });
    // The program has not reopened its log yet.
    await setTimeout(20);
    log.write(1, undefined, first);
    await log.tick(70_000);
    renameSync(first, second);
    renameSync(log.path, first);
    writeFileSync(`${second}.gz`, gzipSync(readFileSync(second)));
    utimesSync(`${second}.gz`, new Date(), statSync(second).mtime);
    rmSync(second);
    log.write(100);
    for (let search = 0; search < 3; search += 1) await log.tick(70_000);
    const { lines, problems } = await log.replay();
    assert.deepEqual([lines.sort(), problems], [log.withheld().sort(), ""]);
  });

for (const isRotatedFirst of [true, false])
  test(`a log's real path selects its ${isRotatedFirst ? "file from before the entry" : "olddir"}`, async () => {
    await using log = await openLog();
    const real = log.fixture.path("real/a.log");
    mkdirSync(log.fixture.path("real/old"), { recursive: true });
    symlinkSync("real", log.fixture.path("current"));
    const collect = () => log.collect({ path: log.fixture.path("current/*.log") });
    log.write(10);
    renameSync(log.path, real);
    if (!isRotatedFirst) await collect();
    renameSync(real, log.fixture.path(isRotatedFirst ? "real/a.log.1" : "real/old/a.log.1"));
    log.write(10);
    renameSync(log.path, real);
    await collect();
    await log.tick(70_000);
    const { lines } = await log.replay({ ...ALL, path: real });
    assert.deepEqual(
      numbersOf(lines).sort((a, b) => a - b),
      upTo(20),
    );
  });

test("a release's path selects its log after that has moved, and the parent directory's path doesn't", async () => {
  await using log = await openLog();
  const { fixture } = log;
  const link = (name: string, target: string) => symlinkSync(target, fixture.path(name));
  log.write(10);
  for (const release of ["v7", "v8"]) mkdirSync(fixture.path(release));
  renameSync(log.path, fixture.path("v7/a.log"));
  link("current", "v7");
  await log.collect({ path: fixture.path("current/*.log") });
  const count = async (path: string) => (await log.replay({ ...ALL, path: fixture.path(path) })).lines.length;
  assert.equal(await count("a.log"), 0);
  rmSync(fixture.path("current"));
  link("current", "v8");
  await log.tick(70_000);
  renameSync(fixture.path("v7"), fixture.path("moved"));
  link("v7", "moved");
  assert.deepEqual([await count("v7/a.log"), await count("moved/a.log")], [10, 10]);
});

test("a worker's deleted log leaves no checkpoint", async () => {
  await using log = await openLog(1_000);
  const worker = log.fixture.path("a.1.log");
  log.write(1);
  await log.collect({ path: log.fixture.path("*.log") });
  await setTimeout(20);
  writeFileSync(worker, "started\n");
  await log.tick(70_000);
  rmSync(worker);
  for (let search = 0; search < 3; search += 1) await log.tick(70_000);
  assert.equal(log.fixture.checkpoints.hasPath(worker), false);
});

test("a replay names the files that it leaves out because they may be another program's", async () => {
  await using log = await openLog();
  log.write(1);
  renameSync(log.path, log.fixture.path("a-1.log"));
  writeFileSync(`${log.path}.pid`, "17\n");
  log.write(1);
  await log.collect({});
  const { lines, notes } = await log.replay(ALL);
  assert.deepEqual(numbersOf(lines), [1]);
  assert.deepEqual(notes.match(/named like \S+/g), [`named like ${log.fixture.path("a-*.log*")}`]);
});

test("an incomplete archive fails a replay, unless it is being written beside its original", async () => {
  await using log = await openLog();
  log.write(100);
  await log.collect({});
  renameSync(log.path, `${log.path}.1`);
  log.write(1);
  await log.tick(1000);
  const writeArchive = () => {
    writeFileSync(`${log.path}.1.gz`, gzipSync(readFileSync(`${log.path}.1`)).subarray(0, 100));
    utimesSync(`${log.path}.1.gz`, new Date(), new Date(log.fixture.clock.wallMs() + 1000));
  };
  writeArchive();
  const { lines, problems } = await log.replay(ALL);
  assert.deepEqual([numbersOf(lines), problems], [upTo(101), ""]);
  await log.tick(70_000);
  assert.match((await log.replay(ALL)).problems, /a\.log\.1\.gz/);
  writeArchive();
  rmSync(`${log.path}.1`);
  assert.match((await log.replay(ALL)).problems, /a\.log\.1\.gz/);
});

suite("a file that was never shipped keeps its own log, although it is named after another one", () => {
  for (const name of ["a2.log.gz", "a-1.log.gz", "a.7.log"])
    test(name, async () => {
      await using log = await openLog();
      log.write(1, "plain");
      await log.collect({ path: log.fixture.path("*.log") });
      writeFileSync(log.fixture.path(name), name.endsWith(".gz") ? gzipSync("other\n") : "other\n");
      const sink = new MemorySink();
      await log.replay({ ...ALL, untilMs: Date.now() + 60_000 }, {}, { sink });
      const paths = sink.arrived.map(({ path }) => path).sort();
      assert.deepEqual(paths, [log.path, log.fixture.path(name.replace(".gz", ""))].sort());
    });
});

test("a replay that is stopped counts the records in flight, so its next run does not repeat them", async () => {
  await using log = await openLog();
  log.write(100);
  await log.collect({});
  const [progress, sink, stop] = [{}, new MemorySink({ autoAck: false }), new AbortController()];
  const stopped = log.replay(ALL, progress, { sink, signal: stop.signal });
  while (sink.unackedDeliveries === 0) await setTimeout(1);
  stop.abort();
  await setTimeout(1);
  sink.ackAll();
  const lines = [...(await stopped).lines, ...(await log.replay(ALL, progress)).lines];
  assert.deepEqual(numbersOf(lines), upTo(100));
});

test("only the first day of a dated log gets a note that nothing earlier is on disk", async () => {
  await using log = await openLog();
  for (const day of [1, 2, 3]) {
    log.write(1);
    renameSync(log.path, log.fixture.path(`a-2027-01-0${day}.log`));
    await setTimeout(20);
  }
  await log.collect({ path: log.fixture.path("*.log") });
  const noted = async (more = {}) =>
    (await log.replay({ ...ALL, ...more })).notes.match(/a-\S+(?=: nothing before)/g);
  assert.deepEqual(await noted(), ["a-2027-01-01.log"]);
  assert.deepEqual(await noted({ path: log.fixture.path("*0[23].log") }), ["a-2027-01-02.log"]);
});
