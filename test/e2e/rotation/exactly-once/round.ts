import assert from "node:assert/strict";
import { cpSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { TcpProxy } from "../../../support/faults/tcp-proxy.ts";
import { uniqueTopic } from "../../../support/kafka/broker.ts";
import { eventually, temporaryFolder } from "../../../support/process.ts";
import { prepareLogrotate } from "../logrotate.ts";
import { MODES, type Mode } from "../modes.ts";
import { startWriter, type Writer } from "../running-writer.ts";
import type { WriterManifest } from "../written-log.ts";
import type { Agent } from "./agent.ts";
import type { Fixture } from "./fixture.ts";
import { Harness, whileStopped } from "./harness.ts";
import type { CommittedRecord } from "./java-consumer.ts";
import { LogCount, recordsOf } from "./log-count.ts";
import type { Plan } from "./plan.ts";

/** Give up when nothing has arrived for this long. A zombie waits 45 s before it takes over. */
const STALL_MS_MAX = 90_000;
const START = { timeoutMs: 240_000, intervalMs: 500 };
const POLL_MS = 500;
/** Below `rotate 30`, so that no file is deleted. */
const ROTATIONS_MAX = 25;
/** The minimum TTL. A zombie takes over when its successor's lease expires. */
const LEASE_SECONDS = 15;

export interface RoundOptions {
  readonly fixture: Fixture;
  readonly proxy: TcpProxy;
  readonly plan: Plan;
  readonly delivery: "exactly-once" | "at-least-once";
  readonly bytesPerSecond: number;
  /** A failed round saves its files in the folder `<keepIn>.seed-N`. */
  readonly keepIn?: string | undefined;
}

export interface RoundResult {
  readonly stats: Readonly<Record<string, number>>;
  readonly violations: readonly string[];
}

/** Writes and rotates logs while the plan's faults are injected. Each line must then be in the topic once, in order. */
export async function runRound(options: RoundOptions): Promise<RoundResult> {
  const { fixture, plan, keepIn } = options;
  // Used as the agent's identity, the topic and the transactional ID.
  const name = uniqueTopic(`round-${plan.seed}`);
  const folder = temporaryFolder("round");
  const logs = path.join(folder, "logs");
  mkdirSync(logs);
  await using harness = await setUp(options, { name, folder, logs });
  await using writer = await startWriter(logs, options.bytesPerSecond);
  const rotate = await rotationOf(MODES[plan.mode], { logs, writer });
  const records: CommittedRecord[] = [];
  // Wait for the first commit. An agent that loses its folder earlier counts as new, and skips rotated files.
  await eventually(async () => {
    records.push(...(await fixture.consumer.committed(name)));
    assert.equal(new Set(records.map(logOf)).size, 2, `no line of both logs: ${harness.current.output()}`);
    assert.ok(harness.current.checkpoints(), `no checkpoints: ${harness.current.output()}`);
  }, START);
  await harness.backUp();
  const killsBefore = fixture.broker.kills;
  const rotations = await injectFaults(options, { harness, rotate });
  const manifest = await writer.finish();
  harness.note("the writer has ended");
  const roundsWithBrokerKill = Number(fixture.broker.kills > killsBefore);
  const { stats, violations } = await verify(fixture, { name, harness, manifest, records });
  if (violations.length > 0 && keepIn !== undefined) {
    writeFileSync(
      path.join(folder, "round.json"),
      JSON.stringify({ plan, manifest, violations }, undefined, 1),
    );
    cpSync(folder, `${keepIn}.seed-${plan.seed}`, { recursive: true, preserveTimestamps: true });
  }
  rmSync(folder, { recursive: true });
  return { stats: { ...stats, rotations, ...harness.faults, roundsWithBrokerKill }, violations };
}

async function setUp(
  { fixture, proxy, plan, delivery }: RoundOptions,
  { name, folder, logs }: Readonly<Record<"name" | "folder" | "logs", string>>,
): Promise<Harness> {
  const mode: Mode = MODES[plan.mode];
  const isExact = delivery === "exactly-once";
  await fixture.broker.createTopic(name);
  const entry = { path: `${logs}/${mode.pattern}`, topic: name, ...mode.entry, ...(isExact && { delivery }) };
  const signal = AbortSignal.timeout(START.timeoutMs);
  await fixture.store.put(`/logagent/${name}/collect_config`, JSON.stringify([entry]), { signal });
  const transactions = { id: name, timeoutMs: plan.transactionTimeoutMs };
  const config = {
    ip: name,
    store: { endpoints: [fixture.storeEndpoint], leaseSeconds: LEASE_SECONDS },
    sink: { type: "kafka", brokers: [new URL(proxy.endpoint).host], ...(isExact && { transactions }) },
    allow: [`${logs}/**`],
  };
  const harness = new Harness({ program: fixture.agentProgram, folder, config }, proxy);
  await harness.begin();
  return harness;
}

async function rotationOf(
  mode: Mode,
  { logs, writer }: { readonly logs: string; readonly writer: Writer },
): Promise<() => Promise<void>> {
  const rotate = await prepareLogrotate({ mode, logs, writerPid: writer.pid, reopened: writer.reopened });
  // Pause the writer, because `copytruncate` loses what is written between the copy and the truncation.
  return mode.destroys === "contents" ? () => whileStopped(writer.pid, rotate) : rotate;
}

/** Injects the agent, network and broker faults concurrently. Returns the number of rotations. */
async function injectFaults(
  { plan, fixture }: RoundOptions,
  { harness, rotate }: { readonly harness: Harness; readonly rotate: () => Promise<void> },
): Promise<number> {
  const agentFaults = async () => {
    for (const fault of plan.agentFaults) await harness.hit(fault);
  };
  const cuts = async () => {
    for (const cut of plan.cuts) await harness.cut(cut);
  };
  const outage = async () => {
    if (plan.killBrokerAfterMs === undefined) return;
    await sleep(plan.killBrokerAfterMs);
    await fixture.broker.killAndRestart();
  };
  const faults = Promise.all([agentFaults(), cuts(), outage()]).then(() => "over");
  let rotations = 0;
  for (; rotations < ROTATIONS_MAX; rotations += 1) {
    const pause = sleep(plan.rotateAfterMs[rotations % plan.rotateAfterMs.length]);
    if ((await Promise.race([faults, pause])) === "over" && rotations > 0) break;
    await rotate();
    harness.note("rotated");
  }
  await faults;
  return rotations;
}

async function verify(
  { consumer }: Fixture,
  round: { name: string; harness: Harness; manifest: WriterManifest; records: readonly CommittedRecord[] },
): Promise<RoundResult> {
  const { name, harness, manifest } = round;
  const counts = new Map(manifest.logs.map((log) => [log.name, new LogCount(recordsOf(log))]));
  const total = (of: (count: LogCount) => number) => counts.values().reduce((sum, one) => sum + of(one), 0);
  let read = 0;
  let arrivedAtMs = performance.now();
  const take = (records: readonly CommittedRecord[]) => {
    for (const record of records) (counts.get(logOf(record)) ?? assert.fail(record.path)).add(record);
    read += records.length;
    if (records.length > 0) arrivedAtMs = performance.now();
  };
  // An agent that is behind although nothing is missing is about to send duplicates.
  const isDone = async () =>
    total(({ flaws }) => flaws.missing) === 0 && (await caughtUp(harness)) !== undefined;
  take(round.records);
  while (!(await isDone()) && performance.now() - arrivedAtMs < STALL_MS_MAX) {
    await sleep(POLL_MS);
    take(await consumer.committed(name));
  }
  const shipper = await caughtUp(harness);
  const violations = shipper === undefined ? ["no agent has caught up"] : [];
  const running = harness.agents.filter((agent) => agent.isRunning);
  violations.push(...(await Promise.all(running.map((agent) => agent.stop()))).flat());
  // Audit only the agent that shipped last, because a fenced agent's checkpoints are stale.
  violations.push(...((await shipper?.audit()) ?? []));
  violations.push(...harness.agents.flatMap((agent) => agent.crashes));
  // An open transaction would hide all later records.
  await eventually(async () => assert.ok(!(await consumer.hasOpenTransaction(name))), START);
  take(await consumer.committed(name));
  for (const [log, count] of counts)
    violations.push(...count.describe().map((text) => `${log}.log: ${text}`));
  const stats = {
    lines: total(({ written }) => written),
    missing: total(({ flaws }) => flaws.missing),
    twice: total(({ flaws }) => flaws.twice),
    outOfOrder: total(({ flaws }) => flaws.outOfOrder),
    foreign: total(({ flaws }) => flaws.foreign),
    ...(await consumer.outcomes(name)),
    abortedLines: (await consumer.countAll(name)) - read,
    lossRecords: harness.agents.flatMap((agent) => agent.output().match(/"loss":\{/g) ?? []).length,
  };
  return { stats, violations };
}

/** Returns an agent that has opened its files and has nothing left to ship. */
async function caughtUp({ agents }: Harness): Promise<Agent | undefined> {
  for (const agent of agents.filter(({ isRunning }) => isRunning)) {
    const hasOpenFiles = ((await agent.metric("logagent_open_files")) ?? 0) > 0;
    if (hasOpenFiles && (await agent.metric("logagent_bytes_behind")) === 0) return agent;
  }
  return undefined;
}

function logOf(record: CommittedRecord): string {
  return path.basename(record.path).replace(/\.log.*/, "");
}
