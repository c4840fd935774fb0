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
import { eventually, run, runBin, spawnBin, startProcess, temporaryFolder } from "../../support/process.ts";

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
class Application implements Disposable {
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

  [Symbol.dispose](): void {
    this.stop();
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

const ROTATIONS_IN_BETWEEN = {
  "two renames, the second with compression": [RENAME, RENAME],
  "a copytruncate": [["copytruncate"]],
};

for (const [name, rotations] of Object.entries(ROTATIONS_IN_BETWEEN))
  test(`import and take-over continue ${version.stdout.split("\n")[0]} without a gap, after ${name}`, async (t) => {
    const folder = temporaryFolder("cut-over");
    for (const made of ["logs", "state"]) mkdirSync(join(folder, made), { mode: 0o755 });
    const topic = uniqueTopic("cut-over");
    await kafka.createTopic(topic, { partitions: 3 });
    using app = new Application(folder);
    const [config, database] = [join(folder, "fluent-bit.conf"), join(folder, "state/tail.db")];
    writeFileSync(
      config,
      `[SERVICE]
    Flush 1
    Grace 10
[INPUT]
    Name tail
    Path ${folder}/logs/*.log
    DB ${database}
    Refresh_Interval 1
[FILTER]
    Name record_modifier
    Match *
    Record env production
[OUTPUT]
    Name kafka
    Match *
    Brokers ${kafka.brokers.join()}
    Topics ${topic}
    rdkafka.request.required.acks -1
`,
    );
    const out = join(folder, "logagent");
    const imported = await runBin("logagent", ["import", "fluent-bit", config, "--out", out]);
    assert.equal(imported.code, 0, imported.stdout + imported.stderr);

    // Without Read_from_Head, Fluent Bit starts at the end. The imported entry does too, but must skip nothing.
    writeFileSync(app.path, "");
    await using fluentBit = await startProcess(FLUENT_BIT, ["--config", config]);
    // Fluent Bit never reads a file that is rotated before it has found it.
    const isTailing = () =>
      eventually(() => {
        const open = readdirSync(`/proc/${fluentBit.pid}/fd`).map((fd) =>
          readlinkSync(`/proc/${fluentBit.pid}/fd/${fd}`),
        );
        assert.ok(open.includes(app.path) && fluentBit.output().includes("inotify_fs_add"));
      }, SLOW);
    await isTailing();
    app.start();
    for (let generation = 0; generation < 2; generation += 1) {
      await app.writeGeneration();
      await app.rotate(RENAME);
      await isTailing();
    }
    // The offset then fits the previous generation too, because all lines have the same length and the same end.
    await app.writeGeneration(LINES_PER_GENERATION / 2);
    assert.equal((await fluentBit.stop(SLOW)).code, 0);
    assert.doesNotMatch(fluentBit.output(), /delivery failed|Failed to force flush/);
    const state = snapshotOf(join(folder, "state"));
    const uncommitted = firstUncommitted(database, app);
    const byFluentBit = (await consumeAll({ brokers: kafka.brokers, topic, ...SLOW })).length;
    for (const directives of rotations) {
      await app.writeGeneration();
      await app.rotate(directives);
    }
    await app.writeGeneration();

    const agentConfig = ["--config", join(out, "agent.yaml")];
    const env = { LOGAGENT_DATA_DIR: join(folder, "data"), LOGAGENT_HTTP: "off", LOGAGENT_IP: "web-1" };
    const takenOver = await runBin("logagent", ["take-over", "fluent-bit", database, ...agentConfig], {
      env,
    });
    t.diagnostic(takenOver.stdout + takenOver.stderr);
    assert.equal(takenOver.code, 0);
    await app.rotate(rotations[0] ?? RENAME);
    await using agent = await spawnBin("logagent", ["run", ...agentConfig], {
      env,
      readyLine: "agent is ready",
    });
    await app.writeGeneration();
    app.stop();

    const read = async () => (await consumeAll({ brokers: kafka.brokers, topic, ...SLOW })).map(consume);
    await eventually(async () => assert.equal(new Set(await read()).size, app.written), {
      ...SLOW,
      intervalMs: 1_000,
    });
    await agent.stop();
    const seen = new Set<number>();
    const repeated = (await read()).filter((number) => seen.has(number) || !seen.add(number));
    t.diagnostic(`${app.written} lines, ${byFluentBit} from Fluent Bit, ${repeated.length} repeated`);
    assert.ok(byFluentBit > 2 * LINES_PER_GENERATION && byFluentBit < app.written);
    assert.deepEqual(
      repeated.filter((number) => number < uncommitted),
      [],
    );
    assert.ok(repeated.length <= byFluentBit - uncommitted);
    assert.deepEqual(snapshotOf(join(folder, "state")), state);
  });
