import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, truncateSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { type Entry, type FileEntry, isOfKind } from "../../../../../conf/collect/entry.ts";
import { syslogEntrySchema } from "../../../../../conf/collect/inputs/syslog.ts";
import { CHUNK_QUOTA_BYTES } from "../../../../../logagent/inputs/file/reader/ship.ts";
import { tailStatus } from "../../../../../logagent/inputs/file/status.ts";
import { TailSource } from "../../../../../logagent/inputs/file/tail-source.ts";
import { SourceContext } from "../../../../../logagent/inputs/file/task/context.ts";
import { ChunkPool } from "../../../../../logagent/inputs/shared/chunk-pool.ts";
import { MessageShipper } from "../../../../../logagent/inputs/shared/message-shipper.ts";
import {
  type SyslogMessage,
  SyslogParser,
} from "../../../../../logagent/pipeline/messages/syslog/syslog-parser.ts";
import { RuleScheduler } from "../../../../../logagent/pipeline/scheduling/rule-scheduler.ts";
import { RuleWorkers, WORKERS_MAX } from "../../../../../logagent/pipeline/scheduling/rule-workers.ts";
import { startRuleWorker } from "../../../../../logagent/pipeline/scheduling/start-rule-worker.ts";
import { OverBudget, Overrun, TimeBudget } from "../../../../../logagent/pipeline/scheduling/time-budget.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";
import { MemorySink } from "../../../../support/fakes/memory-sink.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { eventually } from "../../../../support/process.ts";
import { type Running, SourceFixture } from "../../../../support/source-fixture.ts";
import { runtimeLog } from "../../pipeline/container/runtime-log.ts";

const NEVER = { signal: new AbortController().signal };
const REDACT = { redact: [{ pattern: "token=\\w+", replacement: "***" }] };
const LONG = `{"user":"ann","text":"token=abc ${"é x ".repeat(20_000)}"}`;
const MIXED = `2030-01-02 03:04:05 token=1\n${LONG}\n  at more\ndrop me\n${LONG}${LONG}\nlast\n`;

/** A thread that stays busy until the test releases it. */
const busyWorker = () => new Worker("for (;;);", { eval: true });
const echoWorker = () =>
  new Worker(
    `const port = require("node:worker_threads").parentPort; port.on("message", (m) => port.postMessage(m));`,
    { eval: true },
  );

/** A pool that keeps a list of the threads it has started. */
function poolOf(
  start: (index: number) => Worker = startRuleWorker,
  options: { idleMs?: number; expressMs?: number } = {},
) {
  const started: Worker[] = [];
  const startWorker = () => {
    const worker = start(started.length);
    started.push(worker);
    return worker;
  };
  const workers = new RuleWorkers({ startWorker, startCompilers: () => undefined, ...options });
  const stop = async () => void (await Promise.all(started.map((worker) => worker.terminate())));
  return { workers, started, [Symbol.asyncDispose]: stop };
}

function start(fixture: SourceFixture, fields: object, workers?: RuleWorkers): Running {
  const entry = fixture.entry({ path: fixture.path("*.log"), ...fields } as FileEntry);
  const context = new SourceContext(entry, { ...fixture.deps, workers });
  fixture.owners.add(entry.path);
  return { source: new TailSource(context), context };
}

suite("rules on files", () => {
  const writes = MIXED.split(/(?<=\n)/).map((text) => ({
    stream: "stdout" as const,
    text: Buffer.from(text),
    atMs: 0,
  }));
  const containerLog = runtimeLog(writes, { runtime: "containerd", bufferBytes: 16_384 });
  const cases: Record<string, readonly [fields: object, content?: Buffer]> = {
    redact: [REDACT],
    include: [{ include: ["token"] }],
    exclude: [{ exclude: ["drop"], maxLineBytes: 128 * 1024 }],
    truncate: [{ longLines: "truncate", maxLineBytes: 128 * 1024 }],
    "multiline pattern": [{ multiline: { continuation: "^\\s" } }],
    "multiline preset": [{ multiline: { preset: "java" } }],
    timePattern: [{ format: "json", timePattern: "^(?P<time>[\\d: -]{19})" }],
    "JSON object and key": [{ jsonField: "event", key: "field:user" }],
    encoding: [{ ...REDACT, encoding: "utf-16" }, Buffer.from(`\ufeff${MIXED}`, "utf16le")],
    container: [{ ...REDACT, container: "cri", format: "json" }, containerLog],
    "rate limit": [{ ...REDACT, rateLimit: { linesPerSecond: 1000 } }],
  };
  for (const [name, [fields, content = MIXED]] of Object.entries(cases)) {
    test(`${name}: long lines go to a worker, and give the same records and checkpoint [slow]`, async () => {
      const ship = async (workers?: RuleWorkers) => {
        await using fixture = await SourceFixture.open();
        writeFileSync(fixture.path("a.log"), content);
        const running = start(fixture, fields, workers);
        await fixture.run(running, 3000);
        await fixture.stop(running);
        const records = fixture.sink.arrived.map(({ offset, value, part }) => ({
          offset,
          value: value.toString().replace(fixture.folder, ""),
          part: [part?.part, part?.isLast],
        }));
        const offsets = [...fixture.checkpoints.all()].map(({ offset }) => offset);
        return { records, offsets, totals: running.context.totals };
      };
      await using pool = poolOf();
      const onWorker = await ship(pool.workers);
      assert.equal(pool.started.length, 1);
      assert.deepEqual(onWorker.offsets, [Buffer.byteLength(content)]);
      assert.deepEqual(onWorker, await ship());
    });
  }

  test("a worker that cannot start is reported as such, and nothing is skipped [slow]", async () => {
    let canStart = false;
    await using pool = poolOf(() => (canStart ? startRuleWorker() : assert.fail("EAGAIN")));
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), `${LONG}\n`);
    const running = start(fixture, REDACT, pool.workers);
    await fixture.step(running);
    assert.deepEqual(
      running.context.problems.list().map(({ code }) => code),
      ["rule-worker-failed"],
    );
    canStart = true;
    await fixture.run(running, 3000);
    assert.deepEqual([fixture.sink.arrived.length, running.context.problems.list()], [1, []]);
  });

  test("long lines without rules and short lines with rules start no worker", async () => {
    await using pool = poolOf();
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("plain.log"), MIXED);
    writeFileSync(fixture.path("short.log"), "a token=1\n".repeat(2000));
    for (const fields of [
      { path: fixture.path("plain.log") },
      { path: fixture.path("short.log"), ...REDACT },
    ])
      await fixture.step(start(fixture, fields, pool.workers));
    assert.equal(fixture.sink.arrived.length, 2006);
    assert.equal(pool.started.length, 0);
  });

  test("an expensive entry with many files leaves buffers and workers to others, is reported, and stops at once [slow]", async () => {
    await using pool = poolOf((index) => (index === 0 ? busyWorker() : startRuleWorker()));
    await using fixture = await SourceFixture.open({ chunkPoolBytes: 2 * CHUNK_QUOTA_BYTES });
    for (let file = 0; file < 20; file++) writeFileSync(fixture.path(`${file}.log`), `${file}${LONG}\n`);
    writeFileSync(fixture.path("other.txt"), `${LONG}\n`);
    const costly = start(fixture, REDACT, pool.workers);
    await costly.source.poll();
    await eventually(() => assert.equal(pool.started.length, 1));

    const other = start(fixture, { path: fixture.path("other.txt"), ...REDACT }, pool.workers);
    await fixture.step(other);
    assert.deepEqual(
      fixture.sink.arrived.map(({ path }) => path),
      [fixture.path("other.txt")],
    );

    fixture.clock.advance(20_000);
    const codesOf = ({ context, source }: Running) =>
      tailStatus("running", context, source).problems.map(({ code }) => code);
    assert.deepEqual([codesOf(costly), codesOf(other)], [["cpu-limited"], []]);

    await fixture.stop(costly);
    assert.equal(fixture.chunks.heldBytes, 0);
    await fixture.step(start(fixture, REDACT, pool.workers));
    assert.equal(fixture.sink.arrived.length, 21);
  });

  test("files with a few new lines share one buffer, also when a time slice ends during their polls", async (t) => {
    await using fixture = await SourceFixture.open();
    const paths = Array.from({ length: 10 }, (_, file) => fixture.path(`${2 * file}.log`));
    for (const path of paths) writeFileSync(path, `${path}\n`);
    const running = fixture.start({ path: fixture.path("*.log"), ...REDACT });
    await fixture.step(running);
    for (const path of paths) appendFileSync(path, "more\n");
    const release = t.mock.method(fixture.chunks, "release");

    await running.source.shipping.scheduler.nextSlice(t);
    fixture.clock.advance(250);
    await running.source.poll();
    await running.source.idle();
    assert.equal(fixture.sink.arrived.length, 2 * paths.length);
    assert.equal(new Set(release.mock.calls.map(({ arguments: [chunk] }) => chunk)).size, 1);
  });

  test("a topic that accepts nothing does not take the entry's buffers from its other topics", async () => {
    await using fixture = await SourceFixture.open();
    for (let file = 0; file < 6; file++) writeFileSync(fixture.path(`stuck-${file}.log`), `${file}${LONG}\n`);
    fixture.sink.closeTopic("stuck");
    const pathPattern = "/(?P<name>[a-z]+)-\\d\\.log$";
    const context = new SourceContext(
      { ...fixture.entry({ path: fixture.path("*.log"), ...REDACT }), pathPattern, topic: "${name}" },
      fixture.deps,
    );
    fixture.owners.add(context.entry.path);
    const running = { source: new TailSource(context), context };
    await running.source.poll();
    writeFileSync(fixture.path("free-0.log"), "token=1\n");
    await eventually(async () => {
      fixture.clock.advance(250);
      await running.source.poll();
      assert.deepEqual(fixture.sink.lines("free"), ["***"]);
    });
    await fixture.stop(running);
  });

  test("if a worker fails, the file is retried and nothing is skipped [slow]", async () => {
    const failing = () => new Worker('throw new Error("out of order")', { eval: true });
    await using pool = poolOf((index) => (index === 0 ? failing() : startRuleWorker()));
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), `first\n${LONG}\n`);
    const running = start(fixture, REDACT, pool.workers);
    await fixture.step(running);
    assert.match(JSON.stringify(running.context.problems.list()), /out of order/);
    await fixture.run(running, 2000);
    assert.deepEqual(
      fixture.sink.arrived.map(({ offset }) => offset),
      [0, 6],
    );
    assert.deepEqual(running.context.problems.list(), []);
  });

  for (const more of [{}, { rateLimit: { linesPerSecond: 1 } }]) {
    test(`a truncation during a job leaves each byte acknowledged or lost: ${JSON.stringify(more)} [slow]`, async () => {
      await using pool = poolOf();
      await using fixture = await SourceFixture.open();
      const content = `${LONG}\n`.repeat(3);
      writeFileSync(fixture.path("a.log"), content);
      const running = start(fixture, { ...REDACT, ...more }, pool.workers);
      await running.source.poll();
      while (pool.started.length === 0) await nextTurn();
      truncateSync(fixture.path("a.log"));
      await eventually(async () => {
        fixture.clock.advance(250);
        await running.source.poll();
        const { bytesAcked, bytesLost } = running.context.totals;
        assert.equal(bytesAcked + bytesLost, Buffer.byteLength(content));
      });
      await fixture.stop(running);
    });
  }

  test("very many short lines without rules still yield to other work", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), "\n".repeat(200_000));
    let isTurnDue = false;
    let withoutTurn = 0;
    fixture.sink.deliver = async ({ file, spans }) => {
      if (isTurnDue && spans.to < 100_000) withoutTurn += 1;
      file.acked(spans.from, spans.to, spans.count);
      fixture.clock.advance(10);
      isTurnDue = true;
      setImmediate(() => {
        isTurnDue = false;
      });
    };
    const running = start(fixture, {});
    await fixture.step(running);
    assert.deepEqual([running.context.totals.linesAcked, withoutTurn], [200_000, 0]);
  });
});

suite("rules on messages", () => {
  const fields = { topic: "t", ...REDACT, format: "json", maxLineBytes: 64 * 1024 };
  const syslog = syslogEntrySchema.parse({ ...fields, syslog: { listen: "tcp://127.0.0.1:5514" } });
  const journal = { ...syslog, syslog: undefined };
  for (const [name, entry] of Object.entries({ syslog, journal })) {
    test(`${name}: a long message goes to a worker, and gives the same records in order [slow]`, async () => {
      const ship = async (workers?: RuleWorkers) => {
        const sink = new MemorySink();
        const deps = {
          ip: "a",
          sink,
          chunks: new ChunkPool(),
          clock: new ManualClock(),
          logger: recordedLog().log,
        };
        const whole = { ...entry, path: name } as Entry;
        const shipper = new MessageShipper<number, SyslogMessage<number>>(
          whole,
          { ...deps, workers },
          {
            source: name,
            onAcked: () => undefined,
            ...(isOfKind(whole, "syslog") && { parser: new SyslogParser(whole) }),
          },
        );
        const messages = ["token=1", LONG, "last"].map((text, offset) => {
          const bytes = Buffer.from(`<13>1 2030-01-02T03:04:05Z web app 7 - - ${text}`);
          const arrival = { peer: { address: "192.0.2.7", port: 514 }, atMs: 0, isContinuation: false };
          return { source: "s", offset, bytes, arrival, attributes: { unit: "token=2" }, mark: offset };
        });
        await shipper.ship(messages);
        return sink.lines();
      };
      await using pool = poolOf();
      const onWorker = await ship(pool.workers);
      assert.deepEqual([pool.started.length, onWorker.length], [1, 4]);
      assert.deepEqual(onWorker, await ship());
    });
  }
});

suite("RuleScheduler", () => {
  const taking = (clock: ManualClock, ms: number) => ({ inline: () => clock.advance(ms), job: () => ({}) });

  test("gives an entry one slice in each turn of the event loop, however many files wait", async () => {
    const clock = new ManualClock();
    const scheduler = new RuleScheduler({ clock });
    const done = Promise.all(Array.from({ length: 20 }, () => scheduler.run(taking(clock, 10), NEVER)));
    for (let beforeMs = 0; beforeMs < 200; beforeMs = clock.monotonicMs()) {
      await nextTurn();
      assert.ok(clock.monotonicMs() - beforeMs <= 10);
    }
    await done;
  });

  test("retries a slow first run on the event loop, and moves one that stays slow to a worker", async () => {
    await using pool = poolOf(echoWorker);
    const scheduler = new RuleScheduler({ clock: new ManualClock(), workers: pool.workers });
    const overrunning = (times: number) => {
      let left = times;
      const inline = () => {
        if (left-- > 0) throw new Overrun();
        return "inline";
      };
      return { inline, job: () => ({ output: "worker" }) };
    };
    assert.equal(await scheduler.run(overrunning(3), NEVER), "inline");
    assert.equal(pool.started.length, 0);
    assert.equal(await scheduler.run(overrunning(Number.POSITIVE_INFINITY), NEVER), "worker");
    assert.equal(await scheduler.run(overrunning(1), NEVER), "worker", "the retries are used up");
  });

  test("reports cpu-limited for sustained load only, and clears it", async () => {
    const clock = new ManualClock();
    const scheduler = new RuleScheduler({ clock });
    const work = async (seconds: number, share: number) => {
      for (let second = 0; second < seconds; second++) {
        await scheduler.run(taking(clock, 1000 * share), NEVER);
        clock.advance(1000 * (1 - share));
      }
      return scheduler.problems.map(({ code }) => code);
    };
    assert.deepEqual(await work(10, 1), [], "a short backlog");
    assert.deepEqual(await work(600, 0.5), [], "a busy entry that keeps up");
    assert.deepEqual(await work(20, 1), ["cpu-limited"]);
    assert.deepEqual(await work(2, 0), ["cpu-limited"], "a short pause");
    assert.deepEqual(await work(10, 0), []);
  });
});

test("TimeBudget abandons a run for its CPU time, and not because the process was descheduled", () => {
  const clock = new ManualClock();
  let cpuMs = 0;
  const budget = new TimeBudget({ clock, inline: { cpuMs: () => cpuMs, onHeavyWork: () => undefined } });
  budget.start(10);
  for (const _ of [1, 2]) {
    clock.advance(1000);
    budget.spend(20_000);
  }
  assert.equal(budget.isOver, true);
  cpuMs += 20;
  assert.throws(() => budget.spend(20_000), OverBudget);
});

suite("RuleWorkers", () => {
  test("starts a limited number of threads, and an abort terminates one and frees its place", async () => {
    await using pool = poolOf((index) => (index < WORKERS_MAX ? busyWorker() : echoWorker()));
    const stop = new AbortController();
    const busy = Promise.allSettled(Array.from({ length: WORKERS_MAX }, () => pool.workers.run({}, stop)));
    const waiting = pool.workers.run({ output: "mine" }, { ...NEVER, isLong: true });
    await nextTurn();
    assert.equal(pool.started.length, WORKERS_MAX);
    const exits = Promise.all(pool.started.map((worker) => once(worker, "exit")));
    stop.abort();
    await Promise.all([busy, exits]);
    assert.equal((await waiting).output, "mine");
  });

  test("a short job does not wait while long ones occupy every thread [slow]", async () => {
    await using pool = poolOf((index) => (index < WORKERS_MAX ? busyWorker() : echoWorker()), {
      expressMs: 60_000,
    });
    const stop = new AbortController();
    const busy = Promise.allSettled(Array.from({ length: WORKERS_MAX }, () => pool.workers.run({}, stop)));
    assert.equal((await pool.workers.run({ output: "short" }, NEVER)).output, "short");
    stop.abort();
    await busy;
  });

  test("a job that turns out to be long gives up the express thread, and runs later [slow]", async () => {
    await using pool = poolOf((index) => (index <= WORKERS_MAX ? busyWorker() : echoWorker()), {
      expressMs: 10,
    });
    const stop = new AbortController();
    const busy = Promise.allSettled(Array.from({ length: WORKERS_MAX }, () => pool.workers.run({}, stop)));
    const late = pool.workers.run({ output: "late" }, NEVER);
    await eventually(() => assert.equal(pool.started[WORKERS_MAX]?.threadId, -1));
    stop.abort();
    await busy;
    assert.equal((await late).output, "late");
  });

  test("reuses a thread, and ends it when it is idle", async () => {
    await using pool = poolOf(echoWorker, { idleMs: 10 });
    for (const _ of [1, 2]) await pool.workers.run({}, NEVER);
    await eventually(() =>
      assert.deepEqual(
        pool.started.map(({ threadId }) => threadId),
        [-1],
      ),
    );
    assert.equal((await pool.workers.run({ output: 1 }, NEVER)).output, 1);
  });
});
