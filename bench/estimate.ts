// `node bench/estimate.ts [MINUTES]`: compares `logctl plan --against` with the bytes that a broker receives in the minutes after the
// change is applied. Four hosts write steady logs of random lines, and three of them are sampled.
import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { alignedRows } from "../base/text/format.ts";
import { sumVolumes } from "../conf/fleet/estimate-query.ts";
import type { VolumeEstimate } from "../ctl/fleet/plan/estimate/extrapolate.ts";
import { startAgent, startLogstore } from "../test/support/harness.ts";
import { startKafka } from "../test/support/kafka/broker.ts";
import { consumeAll } from "../test/support/kafka/consume.ts";
import { temporaryFolder } from "../test/support/process.ts";
import { logctl } from "../test/unit/ctl/run-logctl.ts";
import { cleanUpOnSignals } from "./runner/clean-up.ts";

const MEASURED_MS = Number(process.argv[2] ?? 2) * 60_000;
const ERROR_MAX = 0.1;
const HOSTS = ["h1", "h2", "h3", "h4"];
const PERIODS = ["1m", "20m"];
const LINES_PER_SECOND = 100;
/** The logs with timestamps start with this much history, so that only a sample of it is read. */
const HISTORY_MS = 25 * 60_000;
const WARM_UP_MS = 70_000;
const ROTATE_MS = 25_000;

const pick = <Item>(...items: Item[]) => items[Math.floor(Math.random() * items.length)];
const level = () => pick("debug", "debug", "debug", "info", "info", "info", "info", "info", "warn", "error");
const words = () => "lorem ipsum ".repeat(1 + Math.random() * 15);
const untimed = () => `${level()} ${words()}`;

interface Log {
  /** Also the file's name and the topic. */
  readonly name: string;
  readonly line: (time: string) => string;
  readonly hasHistory?: boolean;
  readonly rotate?: (path: string) => void;
  readonly before?: object;
  readonly after: object;
}

const LOGS: readonly Log[] = [
  { name: "untimed", line: untimed, after: { exclude: ["^debug"] } },
  {
    name: "json",
    hasHistory: true,
    line: (time) =>
      Math.random() < 0.03
        ? "not JSON"
        : JSON.stringify({ time, level: level(), text: words(), user: pick("ann@example.com", "-", "-") }),
    after: {
      format: "json",
      parse: { preset: "json" },
      excludeWhen: [{ level: "debug" }],
      redact: [{ preset: "email" }],
      routes: [{ topic: "json-errors", when: { level: "error" } }],
    },
  },
  {
    name: "container",
    hasHistory: true,
    line: (time) =>
      `${time} ${pick("stdout", "stdout", "stderr")} ${Math.random() < 0.05 ? "P" : "F"} ${untimed()}`,
    before: { container: "cri" },
    after: { container: "cri", format: "json", exclude: ["^debug"] },
  },
  {
    name: "rotated",
    line: (time) => `${time} ${untimed()}`,
    rotate(path) {
      if (existsSync(`${path}.2.gz`)) renameSync(`${path}.2.gz`, `${path}.3.gz`);
      if (existsSync(`${path}.1`)) writeFileSync(`${path}.2.gz`, gzipSync(readFileSync(`${path}.1`)));
      rmSync(`${path}.1`, { force: true });
      renameSync(path, `${path}.1`);
    },
    after: { exclude: [" info "] },
  },
  {
    name: "copytruncate",
    line: untimed,
    rotate(path) {
      if (existsSync(`${path}.1`)) renameSync(`${path}.1`, `${path}.2`);
      copyFileSync(path, `${path}.1`);
      truncateSync(path);
    },
    after: { format: "json" },
  },
  {
    name: "sampled",
    line: (time) => JSON.stringify({ time, level: level(), text: words() }),
    after: { parse: { preset: "json" }, sample: [{ oneIn: 10, when: { level: "info" } }] },
  },
  {
    name: "limited",
    line: (time) => `${time} ${untimed()}`,
    after: { rateLimit: { bytesPerSecond: 4096, per: "file", maxBacklogBytes: 65_536 } },
  },
];

cleanUpOnSignals();
await using stack = new AsyncDisposableStack();
const kafka = stack.use(await startKafka());
const { endpoint } = stack.use(await startLogstore());
const topics = [...LOGS.map(({ name }) => name), "json-errors"];
for (const topic of topics) await kafka.createTopic(topic);
const files: { readonly log: Log; readonly path: string }[] = [];
const folder = temporaryFolder("estimate");
for (const ip of HOSTS) {
  mkdirSync(`${folder}/${ip}`);
  const more = { ip, groups: ["web"], allow: [`${folder}/${ip}/**`] };
  stack.use(await startAgent({ endpoint, sink: { type: "kafka", brokers: kafka.brokers }, more }));
  files.push(...LOGS.map((log) => ({ log, path: `${folder}/${ip}/${log.name}.log` })));
}
stack.use(writeLogs());
await ctl("before", "apply", "--wait");
await sleep(WARM_UP_MS);

const estimates: VolumeEstimate[] = [];
for (const period of PERIODS) {
  const startedMs = Date.now();
  estimates.push(JSON.parse(await ctl("after", "plan", "--against", period, "-w", "json")).estimate);
  console.log(`plan --against ${period} took ${Date.now() - startedMs} ms`);
}
console.log(await ctl("after", "plan", "--against", "20m"));
const changedMs = Date.now();
await ctl("after", "apply", "--wait");
const fromMs = Date.now() + 3_000;
await sleep(MEASURED_MS + 8_000);

const rows = [["topic", "config", "shipped B/s", ...PERIODS.map((period) => `error of ${period}`)]];
for (const topic of topics) {
  const records = await consumeAll({ brokers: kafka.brokers, topic, timeoutMs: 120_000 });
  for (const [side, startMs, lengthMs] of [
    ["before", changedMs - 62_000, 60_000],
    ["after", fromMs, MEASURED_MS],
  ] as const) {
    const inRange = records.filter(
      ({ timestampMs }) => timestampMs >= startMs && timestampMs < startMs + lengthMs,
    );
    const perMs = inRange.reduce((sum, { value }) => sum + value.length, 0) / lengthMs;
    const errors = estimates.map(({ entries, periodMs }) => {
      const bytes =
        sumVolumes(entries.flatMap((entry) => entry[side] ?? [])).topics.find((one) => one.topic === topic)
          ?.bytes ?? 0;
      return bytes === 0 && perMs === 0 ? 0 : bytes / periodMs / perMs - 1;
    });
    if (errors.some((error) => Math.abs(error) > ERROR_MAX)) process.exitCode = 1;
    rows.push([
      topic,
      side,
      (perMs * 1000).toFixed(0),
      ...errors.map((error) => `${(error * 100).toFixed(1)}%`),
    ]);
  }
}
console.log(alignedRows(rows, [2, 3, 4]).join("\n"));

async function ctl(side: "before" | "after", ...args: string[]): Promise<string> {
  const collect = LOGS.map((log) => ({
    path: `${folder}/\${ip}/${log.name}.log`,
    topic: log.name,
    from: "end",
    ...log[side],
  }));
  const stdin = JSON.stringify({ groups: { web: { collect } } });
  const { code, stdout, stderr } = await logctl([...args, "-f", "-"], { endpoint, stdin });
  assert.equal(code, 0, `${stdout}${stderr}`);
  return String(stdout);
}

function writeLogs(): Disposable {
  const stepMs = 1000 / LINES_PER_SECOND;
  const write = ({ log, path }: (typeof files)[number], startMs: number, count: number) =>
    appendFileSync(
      path,
      Array.from(
        { length: count },
        (_, n) => `${log.line(new Date(startMs + n * stepMs).toISOString())}\n`,
      ).join(""),
    );
  let writtenMs = Date.now();
  for (const file of files) if (file.log.hasHistory) write(file, writtenMs - HISTORY_MS, HISTORY_MS / stepMs);
  const catchUp = () => {
    const count = Math.floor((Date.now() - writtenMs) / stepMs);
    for (const file of files) write(file, writtenMs, count);
    writtenMs += count * stepMs;
  };
  // The other logs begin now, and not while the history was written.
  const count = Math.floor((Date.now() - writtenMs) / stepMs);
  for (const file of files) write(file, writtenMs, file.log.hasHistory ? count : 0);
  writtenMs += count * stepMs;
  const timers = new DisposableStack();
  timers.use(setInterval(catchUp, 100));
  timers.use(
    setInterval(() => {
      for (const { log, path } of files) log.rotate?.(path);
      catchUp();
    }, ROTATE_MS),
  );
  return timers;
}
