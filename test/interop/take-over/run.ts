// Cuts over from a real Fluent Bit, on a real Kafka. FLUENT_BIT names the program, if it is not on the PATH.
import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { snapshotOf } from "../../integration/logagent/take-over/fixture.ts";
import { ensureLogrotate } from "../../support/deps/programs.js";
import { startKafka, uniqueTopic } from "../../support/kafka/broker.ts";
import { type ConsumedRecord, consumeAll } from "../../support/kafka/consume.ts";
import {
  eventually,
  type RunningProcess,
  run,
  runBin,
  spawnBin,
  startProcess,
  temporaryFolder,
} from "../../support/process.ts";

const FLUENT_BIT = process.env.FLUENT_BIT ?? "fluent-bit";
const SLOW = { timeoutMs: 120_000 };
const LOAD = { lines: 50, everyMs: 10 };
const LINES_PER_GENERATION = 5_000;
const RENAME = ["create", "compress", "delaycompress"];

const version = await run(FLUENT_BIT, ["--version"]);
const kafka = await startKafka();
after(() => kafka.stop());

const lineOf = (number: number) => `${String(number).padStart(8, "0")} GET /search?q="grüße" 200 \\ done`;
const LINE_BYTES = Buffer.byteLength(`${lineOf(0)}\n`);

/** Writes numbered lines without a pause, except while logrotate runs. */
class Application {
  readonly path: string;
  written = 0;
  readonly #folder: string;
  /** The number of the first line in the file with this inode. */
  readonly firstLines = new Map<number, number>();
  #timer: NodeJS.Timeout | undefined;

  constructor(folder: string) {
    this.#folder = folder;
    this.path = join(folder, "logs/app.log");
  }

  start(): void {
    appendFileSync(this.path, "");
    this.firstLines.set(statSync(this.path).ino, this.written);
    this.#timer = setInterval(() => {
      const lines = Array.from({ length: LOAD.lines }, () => `${lineOf(this.written++)}\n`);
      appendFileSync(this.path, lines.join(""));
    }, LOAD.everyMs);
  }

  async writeGeneration(lines = LINES_PER_GENERATION): Promise<void> {
    const until = this.written + lines;
    while (this.written < until) await sleep(LOAD.everyMs);
  }

  async rotate(directives: readonly string[]): Promise<void> {
    const { program, libraries } = await ensureLogrotate();
    const config = join(this.#folder, "logrotate.conf");
    writeFileSync(config, [`${this.path} {`, "rotate 20", ...directives, "}", ""].join("\n"), {
      mode: 0o600,
    });
    this.stop();
    const args = ["--force", "--state", join(this.#folder, "logrotate.state"), config];
    const { code, stderr } = await run(program, args, { env: { LD_LIBRARY_PATH: libraries.join(":") } });
    assert.equal(code, 0, stderr);
    this.start();
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}

/** The consumer, as written for Fluent Bit's records. It returns the line's number. */
function consume({ value }: ConsumedRecord): number {
  const { "@timestamp": seconds, log, ...rest } = JSON.parse(value.toString());
  assert.ok(typeof seconds === "number" && Math.abs(seconds - Date.now() / 1000) < 3_600, `${value}`);

  assert.deepEqual(rest, { env: "production" });
  const number = Number.parseInt(log, 10);
  assert.equal(log, lineOf(number));
  return number;
}

/** The number of the first line that Fluent Bit has not committed in the live file. */
function firstUncommitted(database: string, app: Application): number {
  const copy = join(temporaryFolder("database"), "tail.db");
  copyFileSync(database, copy);
  using sqlite = new DatabaseSync(copy);
  const { ino } = statSync(app.path);
  const row = sqlite.prepare("SELECT offset FROM in_tail_files WHERE inode = ? ORDER BY id DESC").get(ino);
  return (app.firstLines.get(ino) ?? 0) + Math.floor(Number(row?.offset) / LINE_BYTES);
}

/** An application, Fluent Bit's config, and the agent's config that is imported from it. */
class Host implements Disposable {
  readonly folder = temporaryFolder("cut-over");
  readonly app = new Application(this.folder);
  readonly state = join(this.folder, "state");
  readonly database = join(this.state, "tail.db");
  readonly #topic = uniqueTopic("cut-over");
  readonly #config = join(this.folder, "fluent-bit.conf");
  readonly #agentArgs = ["--config", join(this.folder, "logagent/agent.yaml")];
  readonly #env = {
    LOGAGENT_DATA_DIR: join(this.folder, "data"),
    LOGAGENT_HTTP: "off",
    LOGAGENT_IP: "web-1",
  };

  async setUp(): Promise<void> {
    for (const made of ["logs", "state"]) mkdirSync(join(this.folder, made), { mode: 0o755 });
    writeFileSync(this.app.path, "");
    await kafka.createTopic(this.#topic, { partitions: 3 });
    // Without Read_from_Head, Fluent Bit starts at the end. The imported entry does too, but must skip nothing.
    writeFileSync(
      this.#config,
      `[SERVICE]
    Flush 1
    Grace 10
[INPUT]
    Name tail
    Path ${this.folder}/logs/*.log
    DB ${this.database}
    Refresh_Interval 1
[FILTER]
    Name record_modifier
    Match *
    Record env production
[OUTPUT]
    Name kafka
    Match *
    Brokers ${kafka.brokers.join()}
    Topics ${this.#topic}
    rdkafka.request.required.acks -1
`,
    );
    const imported = await runBin("logagent", [
      "import",
      "fluent-bit",
      this.#config,
      "--out",
      join(this.folder, "logagent"),
    ]);
    assert.equal(imported.code, 0, imported.stdout + imported.stderr);
  }

  async startFluentBit(): Promise<RunningProcess> {
    const fluentBit = await startProcess(FLUENT_BIT, ["--config", this.#config], {
      readyLine: "inotify_fs_add",
    });
    await this.waitUntilTailing(fluentBit);
    return fluentBit;
  }

  /** Fluent Bit never reads a file that is rotated before it has found it. */
  async waitUntilTailing({ pid }: RunningProcess): Promise<void> {
    const openFiles = () => readdirSync(`/proc/${pid}/fd`).map((fd) => readlinkSync(`/proc/${pid}/fd/${fd}`));
    await eventually(() => assert.ok(openFiles().includes(this.app.path)), SLOW);
  }

  /** Returns the report. */
  async takeOver(database: string, ...flags: readonly string[]): Promise<string> {
    const args = ["take-over", "fluent-bit", database, ...this.#agentArgs, ...flags];
    const { code, stdout, stderr } = await runBin("logagent", args, { env: this.#env });
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  }

  startAgent() {
    return spawnBin("logagent", ["run", ...this.#agentArgs], { env: this.#env, readyLine: "agent is ready" });
  }

  /** The numbers of the lines in the topic. */
  async read(): Promise<number[]> {
    return (await consumeAll({ brokers: kafka.brokers, topic: this.#topic, ...SLOW })).map(consume);
  }

  /** Waits until the topic has every line that is written so far. */
  async waitUntilShipped(): Promise<void> {
    const { written } = this.app;
    const count = async () => new Set((await this.read()).filter((number) => number < written)).size;
    await eventually(async () => assert.equal(await count(), written), { ...SLOW, intervalMs: 1_000 });
  }

  [Symbol.dispose](): void {
    this.app.stop();
  }
}

function repeatedIn(numbers: readonly number[]): number[] {
  const seen = new Set<number>();
  return numbers.filter((number) => seen.has(number) || !seen.add(number));
}

const NAME = version.stdout.split("\n")[0];
const ROTATIONS_IN_BETWEEN = {
  "two renames, the second with compression": [RENAME, RENAME],
  "a copytruncate": [["copytruncate"]],
};

for (const [name, rotations] of Object.entries(ROTATIONS_IN_BETWEEN))
  test(`import and take-over continue ${NAME} without a gap, after ${name}`, async (t) => {
    using host = new Host();
    const { app } = host;
    await host.setUp();
    await using fluentBit = await host.startFluentBit();
    app.start();
    for (let generation = 0; generation < 2; generation += 1) {
      await app.writeGeneration();
      await app.rotate(RENAME);
      await host.waitUntilTailing(fluentBit);
    }
    // The offset then fits the previous generation too, because all lines have the same length and the same end.
    await app.writeGeneration(LINES_PER_GENERATION / 2);
    assert.equal((await fluentBit.stop(SLOW)).code, 0);
    assert.doesNotMatch(fluentBit.output(), /delivery failed|Failed to force flush/);
    const state = snapshotOf(host.state);
    const uncommitted = firstUncommitted(host.database, app);
    const byFluentBit = (await host.read()).length;
    for (const directives of rotations) {
      await app.writeGeneration();
      await app.rotate(directives);
    }
    await app.writeGeneration();

    t.diagnostic(await host.takeOver(host.database));
    await app.rotate(rotations[0] ?? RENAME);
    await using agent = await host.startAgent();
    await app.writeGeneration();
    app.stop();
    await host.waitUntilShipped();
    await agent.stop();

    const repeated = repeatedIn(await host.read());
    t.diagnostic(`${app.written} lines, ${byFluentBit} from Fluent Bit, ${repeated.length} repeated`);
    assert.ok(byFluentBit > 2 * LINES_PER_GENERATION && byFluentBit < app.written);
    assert.equal(
      repeated.find((number) => number < uncommitted),
      undefined,
    );
    assert.ok(repeated.length <= byFluentBit - uncommitted);
    assert.deepEqual(snapshotOf(host.state), state);
  });

test(`take-over from a backup of the database leaves no gap if ${NAME} is killed`, async (t) => {
  using host = new Host();
  const { app } = host;
  await host.setUp();
  await using fluentBit = await host.startFluentBit();
  app.start();
  await app.writeGeneration();
  const copy = join(host.folder, "backup.db");
  {
    using live = new DatabaseSync(host.database, { readOnly: true, timeout: SLOW.timeoutMs });
    live.prepare("VACUUM INTO ?").run(copy);
  }
  const uncommitted = firstUncommitted(copy, app);
  await host.waitUntilShipped();
  await fluentBit.kill();
  await app.rotate(RENAME);

  await host.takeOver(copy);
  await using agent = await host.startAgent();
  await app.writeGeneration();
  app.stop();
  await host.waitUntilShipped();
  await agent.stop();

  const repeated = repeatedIn(await host.read());
  t.diagnostic(`${app.written} lines, backup at line ${uncommitted}, ${repeated.length} repeated`);
  assert.ok(uncommitted > 0);
  assert.equal(
    repeated.find((number) => number < uncommitted),
    undefined,
  );
});

test(`going back to ${NAME} leaves no gap if it starts before the agent stops`, async (t) => {
  using host = new Host();
  const { app } = host;
  await host.setUp();
  await using before = await host.startFluentBit();
  app.start();
  await host.takeOver(host.database, "--dry-run");
  await before.stop(SLOW);
  await host.takeOver(host.database);
  await using agent = await host.startAgent();
  await app.rotate(RENAME);
  await app.writeGeneration();

  await using _after = await host.startFluentBit();
  await host.waitUntilShipped();
  await agent.stop();
  await app.writeGeneration();
  app.stop();
  await host.waitUntilShipped();
  t.diagnostic(`${app.written} lines, ${repeatedIn(await host.read()).length} repeated`);
});
