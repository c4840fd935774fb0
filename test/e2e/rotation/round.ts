import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { KafkaMessage } from "kafkajs";
import type { Random } from "../../../base/random.ts";
import { type KafkaServer, withAdmin } from "../../support/kafka/broker.ts";
import { TopicReader } from "../../support/kafka/topic-reader.ts";
import { eventually } from "../../support/process.ts";
import { copiesOf, sizesIn } from "./copies.ts";
import { type Evidence, LogAccount, type LogStats } from "./log-account.ts";
import { prepareLogrotate } from "./logrotate.ts";
import { MODES, type Mode, type ModeName } from "./modes.ts";
import { RestartableAgent } from "./restartable-agent.ts";
import type { RotationFixture } from "./rotation-fixture.ts";
import { startWriter } from "./running-writer.ts";
import type { WriterManifest } from "./written-log.ts";

/**
 * Duration of the fault phase. The rest of a round, which should take at most 15 s, is for catching up. Rotations and
 * kills stop slightly earlier, so that their recovery starts within this phase.
 */
const FAULT_PHASE_MS = 7_000;
const ROTATE_UNTIL_MS = FAULT_PHASE_MS - 1_000;
const KILL_EVERY_MS = 2_000;
const KILL_UNTIL_MS = FAULT_PHASE_MS - 500;
/** On a slow machine, the fault phase lasts until these are done. */
const KILLS_MIN = 2;
/**
 * A rotated file must be idle for two seconds before its successor is read. With only short pauses, little would be in
 * flight.
 */
const ROTATE_AFTER_MS = { least: 700, most: [2_000, 5_000] };
/** Early enough that the broker, which takes seconds to start, is back by the end. */
const BROKER_DOWN_AFTER_MS = { least: 500, most: 2_000 };
const BROKER_DOWN_MS_MAX = 1_500;
/** In the other rounds the broker stays up, so that each incarnation of the agent makes more progress. */
const OUTAGE_SHARE = 0.75;
/** Give up when nothing has arrived for this long. It is generous, because a slow machine is not a failure. */
const STALL_MS_MAX = 45_000;

export interface RoundOptions {
  readonly fixture: RotationFixture;
  readonly mode: ModeName;
  readonly random: Random;
  readonly bytesPerSecond: number;
  /** Where a failed round saves the agent's logs, its data folder and the writer's manifest. */
  readonly keepIn?: string;
}

export interface RoundResult extends LogStats {
  readonly violations: readonly string[];
  readonly lives: number;
  readonly readyLives: number;
  readonly rotations: number;
  readonly lossRecords: number;
  /** From the end of the faults until every line was accounted for. */
  readonly catchUpMs: number;
  readonly roundMs: number;
}

/**
 * Writes and rotates logs while the agent is killed every two seconds and the broker is restarted. Afterwards each line
 * must arrive or, in a mode that destroys data, be covered by a loss record.
 */
export async function runRound(options: RoundOptions): Promise<RoundResult> {
  const { fixture, mode: name, random, bytesPerSecond, keepIn } = options;
  const startedMs = performance.now();
  const mode: Mode = MODES[name];
  const topic = await fixture.newTopic();
  await fixture.putConfig([]);
  await using agent = await RestartableAgent.start({
    endpoint: fixture.store.endpoint,
    brokers: fixture.kafka.brokers,
  });
  const pattern = `${agent.logs}/${mode.pattern}`;
  await fixture.putConfig([{ path: pattern, topic, ...mode.entry }]);
  const isApplied = async () => {
    if (!(await agent.tasks()).includes(topic)) throw new Error("the agent has no such task");
    if (!agent.hasApplied(pattern)) throw new Error("its checkpoints do not know the entry");
  };
  await eventually(isApplied, { timeoutMs: STALL_MS_MAX });
  if (mode.unseenMs !== undefined) await agent.kill();
  await using writer = await startWriter(agent.logs, bytesPerSecond);
  const rotate = await prepareLogrotate({
    mode,
    logs: agent.logs,
    writerPid: writer.pid,
    reopened: writer.reopened,
  });
  const rotations = await injectFaults({ agent, kafka: fixture.kafka, rotate, mode, random });
  const manifest = await writer.finish();

  const quietMs = performance.now();
  let arrivedAtMs = quietMs;
  const accounts = manifest.logs.map((log) => new LogAccount(log));
  const onRecord = (_: number, message: KafkaMessage) => {
    arrivedAtMs = performance.now();
    const { path: file = "", pos = "" } = textsOf(message);
    const colon = pos.indexOf(":");
    const account = accounts.find((one) => path.basename(file).startsWith(`${one.name}.log`));
    account?.arrived(
      {
        path: file,
        id: pos.slice(0, colon),
        offset: Number(pos.slice(colon + 1)),
        text: message.value?.toString("latin1") ?? "",
        incarnation: agent.incarnationAt(Number(message.timestamp)),
      },
      agent.durableAt,
    );
  };
  await using reader = await TopicReader.start({ brokers: fixture.kafka.brokers, topic, onRecord });
  const verdict = () => accounts.map((account) => account.evaluate(evidenceOf(account, agent, mode)));
  const isDone = () => accounts.every((account) => account.isComplete) || verdict().every(isFine);
  const isAccountedFor = await until(isDone, () => performance.now() - arrivedAtMs >= STALL_MS_MAX);
  const catchUpMs = performance.now() - quietMs;

  const violations = isAccountedFor ? [] : [`not accounted for, and nothing came for ${STALL_MS_MAX} ms`];
  if (!isAccountedFor) {
    const ends = await withAdmin(fixture.kafka.brokers, (admin) => admin.fetchTopicOffsets(topic));
    violations.push(
      `the partitions end at ${ends.map(({ high }) => high)}; reader errors: [${reader.errors}]`,
    );
  }
  violations.push(...(await checkMetrics(agent)));
  const exit = await agent.stop();
  if (exit?.code !== 0) violations.push(`the agent ended with ${JSON.stringify(exit)} at SIGTERM`);
  violations.push(...[await agent.auditFailure()].filter((text) => text !== undefined));
  const settled = verdict();
  violations.push(...settled.flatMap((one) => one.violations));
  if (violations.length > 0 && keepIn !== undefined) keep(keepIn, { agent, manifest });
  return {
    ...sum(settled.map(({ stats }) => stats)),
    violations,
    lives: agent.startCount,
    readyLives: agent.readyCount,
    rotations,
    lossRecords: agent.losses().length,
    catchUpMs,
    roundMs: performance.now() - startedMs,
  };
}

/** Runs rotations, agent kills and the broker outage concurrently. Returns the number of rotations. */
async function injectFaults(parts: {
  readonly agent: RestartableAgent;
  readonly kafka: KafkaServer;
  readonly rotate: () => Promise<void>;
  readonly mode: Mode;
  readonly random: Random;
}): Promise<number> {
  const { agent, kafka, rotate, mode, random } = parts;
  const startedMs = performance.now();
  const mayWait = (ms: number, untilMs: number) => performance.now() + ms < startedMs + untilMs;
  const between = (least: number, most: number) => least + random.next() * (most - least);
  // Draw all random values up front, so that the schedule depends only on the seed.
  const brokerAtMs = between(BROKER_DOWN_AFTER_MS.least, BROKER_DOWN_AFTER_MS.most);
  const brokerDownMs = between(0, BROKER_DOWN_MS_MAX);
  const isKilled = random.next() < 0.5;
  const hasOutage = random.next() < OUTAGE_SHARE;
  const fromReady = Array.from({ length: 10 }, () => random.next() < 0.6);
  const mostMs = ROTATE_AFTER_MS.most[random.next() < 0.5 ? 0 : 1] ?? 0;
  const leastMs = Math.max(ROTATE_AFTER_MS.least, mode.pauseMsMin ?? 0);
  const pauses = Array.from({ length: 20 }, () => between(leastMs, mostMs));
  const kills = async () => {
    if (mode.unseenMs !== undefined) {
      await sleep(mode.unseenMs);
      await agent.start();
    }
    for (const [count, isFromReady] of fromReady.entries()) {
      // On a busy machine, an agent may not write a checkpoint within two seconds of its start.
      if (isFromReady) await agent.ready(KILL_EVERY_MS);
      if (count >= KILLS_MIN && !mayWait(KILL_EVERY_MS, KILL_UNTIL_MS)) return;
      await sleep(KILL_EVERY_MS);
      await agent.kill();
      await agent.start();
    }
  };
  const outage = async () => {
    if (!hasOutage) return;
    await sleep(brokerAtMs);
    if (isKilled) await kafka.kill();
    await sleep(brokerDownMs);
    // Stops the broker first, if it is running.
    await kafka.restart();
  };
  const rotations = async () => {
    for (const [count, pauseMs] of pauses.entries()) {
      if (!mayWait(pauseMs, ROTATE_UNTIL_MS)) return count;
      await sleep(pauseMs);
      await rotate();
    }
    return pauses.length;
  };
  const [rotated] = await Promise.all([rotations(), kills(), outage(), sleep(FAULT_PHASE_MS)]);
  return rotated;
}

function evidenceOf(account: LogAccount, agent: RestartableAgent, mode: Mode): Evidence {
  const identities = new Map(
    [...agent.knownFiles()].map(({ id, ino, birthtimeNs }) => [id, `${ino}:${birthtimeNs}`]),
  );
  const present = sizesIn(agent.logs);
  return {
    durableAt: agent.durableAt,
    mode,
    identities,
    losses: agent.losses().filter((loss) => path.basename(loss.path).startsWith(`${account.name}.log`)),
    present,
    copies:
      mode.destroys === "contents"
        ? copiesOf(
            account.contents,
            { files: [...agent.knownFiles()], reported: agent.copies().flat() },
            present,
          )
        : new Map(),
  };
}

function keep(
  folder: string,
  { agent, manifest }: { readonly agent: RestartableAgent; readonly manifest: WriterManifest },
): void {
  mkdirSync(folder, { recursive: true });
  agent.keep(folder);
  writeFileSync(path.join(folder, "manifest.json"), JSON.stringify(manifest, undefined, 1));
}

/** Checks that the last incarnation has caught up, and that its loss metrics match its log. */
async function checkMetrics(agent: RestartableAgent): Promise<string[]> {
  const failures: string[] = [];
  try {
    await eventually(async () => {
      const behind = await agent.metric("logagent_bytes_behind");
      if (behind !== 0) throw new Error(`logagent_bytes_behind is ${behind}, and nothing is missing`);
    });
    const losses = agent.currentLosses();
    const known = losses.reduce((bytes, { from, to }) => bytes + (to === "unknown" ? 0 : to - from), 0);
    const unknown = losses.filter(({ to }) => to === "unknown").length + (agent.copies().at(-1)?.length ?? 0);
    const reported = [
      await agent.metric("logagent_bytes_lost_total"),
      await agent.metric("logagent_losses_of_unknown_extent_total"),
    ];
    if (reported[0] !== known || reported[1] !== unknown)
      failures.push(`metrics say ${reported.join(" and ")} lost, the log ${known} and ${unknown}`);
  } catch (error) {
    failures.push(String(error));
  }
  return failures;
}

function isFine({ violations }: { readonly violations: readonly string[] }): boolean {
  return violations.length === 0;
}

/** Returns false if `isOver` becomes true first. */
async function until(isDone: () => boolean, isOver: () => boolean): Promise<boolean> {
  while (!isDone()) {
    if (isOver()) return false;
    await sleep(250);
  }
  return true;
}

function textsOf({ headers }: KafkaMessage): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(headers ?? {}).map(([name, value]) => [name, String(value)]));
}

function sum(all: readonly LogStats[]): LogStats {
  const total = {
    lines: 0,
    bytes: 0,
    contents: 0,
    duplicates: 0,
    lostLines: 0,
    lostBytes: 0,
  };
  for (const stats of all) {
    for (const key of Object.keys(total) as (keyof LogStats)[]) total[key] += stats[key];
  }
  return total;
}
