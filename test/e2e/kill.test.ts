import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Random } from "../../base/random.ts";
import type { StoreClient } from "../../store/client/client.ts";
import { type HarnessAgent, openClient, putConfig, startAgent, startLogstore } from "../support/harness.ts";
import { startKafka, uniqueTopic } from "../support/kafka/broker.ts";
import { type ConsumedRecord, consumeAll } from "../support/kafka/consume.ts";
import { eventually } from "../support/process.ts";
import { TEST_SEED } from "../support/seed.ts";
import { seededRandom } from "../support/simulation/seeded-random.ts";

/**
 * Kills the agent, the store and the broker ten times each, at random moments under load. Acknowledged puts must
 * survive, every line must arrive at least once and in order, and the `pos` header must identify duplicates. Time is
 * counted in load ticks, so that a slow machine has no more data to write and check than a fast one.
 */
const ROUNDS_EACH = 10;
const TICKS_A_ROUND = 40;
const NAMES = ["app", "api", "db"];
const LINES_A_TICK = 5;
/** Lines appended to each file before the agent or broker is killed. The kill follows the first acknowledgement. */
const LINES_AT_KILL = 500;
const TICK_MS = 10;
const CATCH_UP_MS = 90_000;
/** The broker starts eleven times, which alone can exceed the default timeout on a busy machine. */
const TEST_TIMEOUT_MS = 900_000;

interface Victim {
  readonly beforeKill?: () => Promise<void>;
  kill(): Promise<unknown>;
  restart(): Promise<void>;
}

test("kill -9 of agent, store and broker under load loses nothing that was acknowledged", {
  timeout: TEST_TIMEOUT_MS,
}, async (t) => {
  const seed = TEST_SEED;
  t.diagnostic(`TEST_SEED=${seed}`);
  const random = seededRandom(seed);
  await using store = await startLogstore();
  await using kafka = await startKafka({ own: true });
  const topic = uniqueTopic("kill");
  await kafka.createTopic(topic, { partitions: 2 });
  await using agent = await startAgent({
    endpoint: store.endpoint,
    sink: { type: "kafka", brokers: kafka.brokers },
  });
  await using client = openClient(store.endpoint);
  await putConfig(client, agent, [{ path: `${agent.logs}/*.log`, topic }]);

  let lines = 0;
  const puts: Promise<number | undefined>[] = [];
  const load = (count: number) => {
    writeLines(agent.logs, { first: lines, count });
    lines += count;
    puts.push(putNumber(client, puts.length));
  };
  const whileShipping = (victim: Omit<Victim, "beforeKill">): Victim => ({
    kill: () => victim.kill(),
    restart: () => victim.restart(),
    beforeKill: async () => {
      const before = await eventually(() => acknowledgedLines(agent), { timeoutMs: CATCH_UP_MS });
      load(LINES_AT_KILL);
      const assertMore = async () => assert.ok((await acknowledgedLines(agent)) > before);
      await eventually(assertMore, { timeoutMs: CATCH_UP_MS, intervalMs: 2 });
    },
  });
  await killInTurn({ random, victims: [whileShipping(agent), store, whileShipping(kafka)], load });
  const numbers = (await Promise.all(puts)).filter((number) => number !== undefined);

  await assertAllThere(client, numbers);
  await eventually(async () => assert.match(await agent.tasks(), /"bytesBehind": ?0\b/), {
    timeoutMs: CATCH_UP_MS,
  });
  const records = await consumeAll({ brokers: kafka.brokers, topic, timeoutMs: CATCH_UP_MS });
  t.diagnostic(
    `${lines * NAMES.length} lines, ${records.length} records, ${numbers.length} puts acknowledged`,
  );
  for (const name of NAMES) assertDelivered(path.join(agent.logs, `${name}.log`), name, lines, records);
});

/** Appends the next numbered lines to each file. */
function writeLines(folder: string, { first, count }: { first: number; count: number }): void {
  for (const name of NAMES) {
    const lines = Array.from({ length: count }, (_, i) => first + i);
    const text = lines.map((line) => `${name} #${line} ${"x".repeat(line % 200)}\n`).join("");
    appendFileSync(path.join(folder, `${name}.log`), text);
  }
}

/** Puts a new key, and returns the number if the put was acknowledged. */
async function putNumber(client: StoreClient, number: number): Promise<number | undefined> {
  try {
    await client.put(`/load/${number}`, String(number), { signal: AbortSignal.timeout(3_000) });
    return number;
  } catch {
    // Not acknowledged, so the store may or may not have it.
    return undefined;
  }
}

async function acknowledgedLines(agent: HarnessAgent): Promise<number> {
  const metrics = await (await fetch(`http://${agent.http}/metrics`)).text();
  const lines = metrics.matchAll(/^logagent_lines_acked_total\{.*\} (\d+)$/gm);
  return [...lines].reduce((sum, [, count]) => sum + Number(count), 0);
}

/** The next victim is killed while the previous one restarts, so each must also start while another is down. */
async function killInTurn(options: {
  readonly random: Random;
  readonly victims: readonly Victim[];
  readonly load: (lines: number) => void;
}): Promise<void> {
  const { random, victims, load } = options;
  const pick = (count: number) => Math.floor(random.next() * count);
  const rounds = victims.flatMap((victim) => Array.from({ length: ROUNDS_EACH }, () => victim));
  const order = rounds.map((victim) => ({ victim, at: random.next() })).sort((a, b) => a.at - b.at);
  const starting = new Map<Victim, Promise<void>>();
  for (const { victim } of order) {
    await starting.get(victim);
    const killTick = pick(TICKS_A_ROUND / 2);
    const restartTick = killTick + 1 + pick(TICKS_A_ROUND / 2 - 1);
    for (let tick = 0; tick < TICKS_A_ROUND; tick += 1) {
      load(LINES_A_TICK);
      if (tick === killTick) {
        await victim.beforeKill?.();
        await victim.kill();
      }
      if (tick === restartTick) starting.set(victim, victim.restart());
      await sleep(TICK_MS);
    }
  }
  await Promise.all(starting.values());
}

async function assertAllThere(client: StoreClient, numbers: readonly number[]): Promise<void> {
  assert.ok(numbers.length > 100, `only ${numbers.length} puts were acknowledged`);
  const { kvs } = await client.range("/load/", { prefix: true, signal: AbortSignal.timeout(20_000) });
  const values = new Map(kvs.map(({ key, value }) => [key.toString(), value.toString()]));
  const missing = numbers.filter((number) => values.get(`/load/${number}`) !== String(number));
  assert.deepEqual(missing, [], "acknowledged puts are missing");
}

function assertDelivered(
  file: string,
  name: string,
  lines: number,
  records: readonly ConsumedRecord[],
): void {
  const mine = records.filter(({ headers }) => headers.path === file).toSorted((a, b) => a.offset - b.offset);
  const byPosition = new Map<string, string>();
  const numbers: number[] = [];
  for (const { headers, value } of mine) {
    const line = value.toString();
    const position = headers.pos ?? "";
    const known = byPosition.get(position);
    if (known === undefined) {
      byPosition.set(position, line);
      numbers.push(Number(/#(\d+) /.exec(line)?.[1]));
    } else {
      assert.equal(known, line, `${position} stands for two lines`);
    }
  }
  // After deduplication by position, the records must equal the file, in order.
  assert.deepEqual(
    numbers,
    Array.from({ length: lines }, (_, number) => number),
    `${name}: lines lost or out of order`,
  );
}
