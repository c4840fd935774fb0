import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import {
  appendFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { connect } from "node:net";
import { suite, test } from "node:test";
import { gzipSync } from "node:zlib";
import { openClient, startLogstore } from "../../support/harness.ts";
import { eventually, freePort, spawnBin } from "../../support/process.ts";
import { host } from "./standalone-host.ts";

const TRACE = "ERROR giving up\njava.lang.IllegalStateException: no pool\n\tat a.B.main(B.java:4)";
/** No test depends on the machine's speed. */
const PATIENT = { drainMs: 60_000 };

const numbered = (count: number) => Array.from({ length: count }, (_, n) => `line ${n}\n`).join("");

function hostWith(entry: object = {}, options: object = {}) {
  const one = host();
  const collect = [{ path: one.at("*.log"), topic: "a", ...entry }];
  one.configure({ collect, allow: ["*.log*"], shutdown: PATIENT, ...options });
  return one;
}

function logLine(output: string, message: string) {
  return JSON.parse(output.split("\n").find((line) => line.includes(message)) ?? assert.fail(output));
}

test("SIGHUP applies a larger disk buffer, and an invalid config changes nothing", async () => {
  const { at, configure, start, command, shipped } = host();
  const collect = [{ path: at("a.log"), topic: "a" }];
  const offline = {
    collect,
    sink: { brokers: [`127.0.0.1:${await freePort()}`] },
    shutdown: { drainMs: 100 },
  };
  configure({ ...offline, deletedFiles: { maxBufferBytes: 0 } });
  writeFileSync(at("a.log"), "one\n");
  await using agent = await start();
  await agent.waitForLine("ECONNREFUSED");
  rmSync(at("a.log"));
  configure(offline);
  process.kill(agent.pid, "SIGHUP");
  await agent.waitForLine("deletedFiles reloaded");
  writeFileSync(at("agent.yaml"), "sink: [");
  process.kill(agent.pid, "SIGHUP");
  await agent.waitForLine("cannot reload");
  assert.equal((await agent.stop()).code, 0);

  configure({ collect: [{ path: at("other.log"), topic: "a" }] });
  const withoutEntry = await command("run", "--once");
  assert.match(logLine(withoutEntry.stderr, "not every line").reasons[0], /a\.log: 4 bytes not shipped/);
  configure({ collect });
  const { code, stderr } = await command("run", "--once");
  assert.equal(code, 0, stderr);
  assert.equal(shipped("a"), "one\n");
});

suite("a stop before a restart", () => {
  test("ships a new file's backlog, counts its unfinished line, and leaves that line whole", async () => {
    const { at, start, shipped, command } = hostWith();
    const lines = numbered(300_000);
    await using agent = await start();
    writeFileSync(at("a.log"), `${lines}half`);
    assert.equal((await agent.stop()).code, 0);
    assert.ok(shipped("a") === lines);
    assert.equal(logLine(agent.output(), "stopped before everything on disk").bytes, 4);

    appendFileSync(at("a.log"), " a line\n");
    assert.equal((await command("run", "--once")).code, 0);
    assert.equal(shipped("a").slice(lines.length), "half a line\n");
  });

  test("waits for the timeout of the last stack trace", async () => {
    const { at, start, shipped } = hostWith({ multiline: { preset: "java" } });
    await using agent = await start();
    writeFileSync(at("a.log"), `${TRACE}\n`);
    await agent.stop();
    assert.match(shipped("a"), /B\.java:4/);
    assert.doesNotMatch(agent.output(), /stopped before/);
  });

  test("leaves what a rate limit holds back, and counts it", async () => {
    const { at, start, shipped } = hostWith({ rateLimit: { linesPerSecond: 1 } });
    const lines = numbered(1_000);
    writeFileSync(at("a.log"), lines);
    await using agent = await start();
    assert.equal((await agent.stop()).code, 0);
    const { bytes } = logLine(agent.output(), "stopped before everything on disk");
    assert.equal(bytes + shipped("a").length, lines.length);
  });
});

suite("a final stop", () => {
  const shutdown = { ...PATIENT, final: true };

  test("ships an unfinished record, and ignores the rate limit", async () => {
    const { at, start, shipped } = hostWith({ rateLimit: { linesPerSecond: 1 } }, { shutdown });
    writeFileSync(at("a.log"), numbered(1_000));
    await using agent = await start();
    appendFileSync(at("a.log"), TRACE);
    assert.equal((await agent.stop()).code, 0);
    assert.equal(shipped("a"), `${numbered(1_000)}${TRACE}\n`);
  });

  test("ships a syslog buffer that a rate limit holds back", async () => {
    const port = await freePort();
    const entry = {
      path: undefined,
      syslog: { listen: `tcp://127.0.0.1:${port}` },
      rateLimit: { linesPerSecond: 1 },
    };
    const { start, shipped } = hostWith(entry, { shutdown });
    await using agent = await start();
    await eventually(() => once(connect(port, "127.0.0.1").end(numbered(500)).resume(), "close"));
    assert.equal((await agent.stop()).code, 0, agent.output());
    assert.equal(shipped("a"), numbered(500));
  });

  for (const delivery of ["at-least-once", "exactly-once"])
    test(`exits with 1 if Kafka is down, with ${delivery} delivery`, async () => {
      const sink = { brokers: [`127.0.0.1:${await freePort()}`] };
      const { at, start } = hostWith(
        { delivery },
        { ip: "web1", sink, shutdown: { drainMs: 500, final: true } },
      );
      writeFileSync(at("a.log"), "one\n");
      await using agent = await start();
      assert.equal((await agent.stop()).code, 1);
      assert.match(logLine(agent.output(), "not every line").reasons[0], /4 bytes not shipped|cannot tell/);
    });

  test("ships everything if SIGHUP and SIGTERM come before the agent has read its config", async () => {
    const { at, shipped } = hostWith({}, { shutdown });
    writeFileSync(at("a.log"), "one\ntwo");
    execFileSync("mkfifo", [at("pipe.yaml")]);
    await using agent = await spawnBin("logagent", ["run", "--config", at("pipe.yaml")]);
    const pipe = await open(at("pipe.yaml"), "w");
    process.kill(agent.pid, "SIGHUP");
    process.kill(agent.pid, "SIGTERM");
    await pipe.writeFile(readFileSync(at("agent.yaml")));
    await pipe.close();
    assert.equal((await agent.exited).code, 0, agent.output());
    assert.equal(shipped("a"), "one\ntwo\n");
  });
});

suite("run --once", () => {
  test("ships every file to its end, and a second run only what is new, also in a rotated archive", async () => {
    const { at, command, shipped } = hostWith({}, { openFilesMax: 16 });
    const names = Array.from({ length: 20 }, (_, n) => String.fromCharCode(98 + n));
    for (const name of names) writeFileSync(at(`${name}.log`), name);
    writeFileSync(at("a.log"), "a\n");
    assert.equal((await command("run", "--once")).code, 0);
    const first = shipped("a");
    assert.deepEqual(first.trim().split("\n").sort(), ["a", ...names]);

    writeFileSync(at("a.log.1.gz"), gzipSync("a\nrotated\n"));
    writeFileSync(at("new"), "new\n");
    renameSync(at("new"), at("a.log"));
    const second = await command("run", "--once");
    assert.equal(second.code, 0, second.stderr);
    assert.equal(shipped("a"), `${first}rotated\nnew\n`);
  });

  test("applies redact and exclude to the rest of a line that an earlier run has shipped unfinished", async () => {
    const { at, command, shipped } = hostWith({
      redact: [{ pattern: "password=\\S+" }],
      exclude: ["^DEBUG"],
    });
    for (const text of ["login password=hun", "ter2 ok\nDEBUG pri", "vate\nlast", "\n"]) {
      appendFileSync(at("a.log"), text);
      assert.equal((await command("run", "--once")).code, 0);
    }
    assert.match(shipped("a"), /^login .*\n.* ok\nlast\n$/);
    assert.doesNotMatch(shipped("a"), /hun|ter2/);
  });

  test("waits for the archive of a rotated log that is still being written", async () => {
    const { at, command, shipped, expect } = hostWith();
    writeFileSync(at("a.log"), "a\n");
    await command("run", "--once");
    const archive = gzipSync(`a\n${numbered(3_000)}`);
    writeFileSync(at("a.log.1.gz"), archive.subarray(0, 3_000));
    writeFileSync(at("new"), "new\n");
    renameSync(at("new"), at("a.log"));
    const second = command("run", "--once");
    await expect("a", "a\nnew\n");
    appendFileSync(at("a.log.1.gz"), archive.subarray(3_000));
    assert.equal((await second).code, 0);
    assert.equal(shipped("a"), `a\nnew\n${numbered(3_000)}`);
  });

  test("finds text far into the zeros of a preallocated file, and reports a compressed file", async () => {
    const { at, command, shipped } = hostWith();
    const zeros = (megabytes: number) => "\0".repeat(megabytes * 1e6);
    writeFileSync(at("a.log"), `first\n${zeros(12)}last\n${zeros(1)}`);
    writeFileSync(at("b.log"), gzipSync("old\n"));
    const { stderr } = await command("run", "--once");
    assert.match(logLine(stderr, "not every line").reasons.join(), /b\.log is compressed/);
    assert.equal(shipped("a"), "first\nlast\n");
  });

  test("ships the syslog buffer of a removed entry", async () => {
    const [port, deadPort] = await Promise.all([freePort(), freePort()]);
    const { at, configure, start, command, shipped } = hostWith(
      { path: undefined, syslog: { listen: `tcp://127.0.0.1:${port}` } },
      { sink: { brokers: [`127.0.0.1:${deadPort}`] }, shutdown: { drainMs: 100 } },
    );
    await using agent = await start();
    await eventually(() => once(connect(port, "127.0.0.1").end("hello\n").resume(), "close"));
    await agent.stop();
    configure({ collect: [{ path: at("a.log"), topic: "b" }] });
    assert.equal((await command("run", "--once")).code, 0);
    assert.equal(shipped("a"), "hello\n");
  });

  test("fails if a removed sink has left a disk buffer", async () => {
    const { at, command } = hostWith();
    mkdirSync(at("data/sinks/old/disk-buffer"), { recursive: true, mode: 0o700 });
    writeFileSync(at("data/sinks/old/disk-buffer/5xe2ryl81b4l51"), "one\n");
    const { stderr } = await command("run", "--once");
    assert.match(logLine(stderr, "not every line").reasons[0], /sinks\/old\/disk-buffer/);
  });

  test("ends while a program keeps writing, even in one line", async (context) => {
    const { at, command, shipped } = hostWith();
    writeFileSync(at("a.log"), "first\n");
    const writer = setInterval(() => {
      appendFileSync(at("a.log"), "more\n");
      appendFileSync(at("b.log"), ".");
    }, 2);
    context.after(() => clearInterval(writer));
    assert.equal((await command("run", "--once")).code, 0);
    assert.match(shipped("a"), /^\.+$/m);
    assert.match(shipped("a").replace(/\.+\n/, ""), /^first\n(more\n)+$/);
  });

  test("waits for a rate limit instead of skipping lines", async () => {
    const { at, command, shipped } = hostWith({
      rateLimit: { bytesPerSecond: 1_000_000, maxBacklogBytes: 65_536 },
    });
    writeFileSync(at("a.log"), numbered(200_000));
    const { code, stderr } = await command("run", "--once");
    assert.equal(code, 0, stderr);
    assert.ok(shipped("a") === numbered(200_000));
  });

  test("exits with 1 and names a file that it can't read, after it has shipped the others", async () => {
    const { at, command, shipped } = hostWith();
    writeFileSync(at("a.log"), "one\n");
    symlinkSync(at("loop.log"), at("loop.log"));
    const { code, stderr } = await command("run", "--once");
    assert.equal(code, 1);
    assert.match(logLine(stderr, "not every line").reasons[0], /loop\.log/);
    assert.equal(shipped("a"), "one\n");
  });

  test("takes its entries from a store, which survives SIGHUP, and fails while there are none", async () => {
    const { at, configure, command, shipped } = host();
    await using store = await startLogstore();
    process.kill(store.pid(), "SIGHUP");
    configure({ ip: "web1", store: { endpoints: [store.endpoint] } });
    writeFileSync(at("a.log"), "one\n");
    assert.equal((await command("run", "--once")).code, 1);

    await using client = openClient(store.endpoint);
    await client.put("/logagent/web1/collect_config", JSON.stringify([{ path: at("a.log"), topic: "a" }]), {
      signal: AbortSignal.timeout(20_000),
    });
    assert.equal((await command("run", "--once")).code, 0);
    assert.equal(shipped("a"), "one\n");
  });
});
