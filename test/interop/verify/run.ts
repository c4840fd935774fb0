// Runs `logctl verify` on 20 agents and three brokers. TEST_SEED repeats the faults of an earlier run.
import assert from "node:assert/strict";
import { randomInt } from "node:crypto";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { withAdmin } from "../../support/kafka/broker.ts";
import { eventually } from "../../support/process.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";
import { FILTER, type Host, PATIENT, type Report, startFleet, TOPICS } from "./fleet.ts";
import { assertExactRanges, type Contents, fileIdOf, readContents } from "./oracle.ts";

const ROUNDS = 50;
/** After this many rounds the writers pause, and the counts are compared with the oracle's. */
const ROUNDS_PER_COUNT = 10;
const LOAD = { records: 3, everyMs: 1_000 };
const EVERYTHING = "1d";

const seed = Number(process.env.TEST_SEED ?? randomInt(2 ** 31));
console.log(`seed ${seed}`);
const random = seededRandom(seed);
const pick = <T>(all: readonly T[]): T => all[Math.floor(random.next() * all.length)]!;

const fleet = await startFleet();
after(() => fleet[Symbol.asyncDispose]());
const { kafka, store, hosts } = fleet;
const contents = () => readContents(kafka.direct, TOPICS);
/** The hosts that don't write at the moment. */
const paused = new Set<Host>();

const FAULTS: Readonly<Record<string, (some: readonly Host[]) => Promise<unknown>>> = {
  "kill -9 of agents": (some) => Promise.all(some.map(restart)),
  "rules change": (some) => Promise.all(some.map(changeRules)),
  "kill -9 of a broker": async () => {
    const broker = pick(kafka.brokers);
    await broker.kill();
    await assertNoAlarm();
    await broker.restart();
    await kafka.settled();
  },
  "agents stop, and their logs rotate meanwhile": async (some) => {
    await Promise.all(some.map(({ agent }) => agent.running().stop()));
    for (const { log } of some) log.rotate(pick(["rename", "gzip"]));
    await assertNoAlarm(some);
    await Promise.all(some.map(restart));
  },
  "kill -9 of the store": () => store.restart(),
  "kill -9 of agents, whose rules change meanwhile": async (some) => {
    await Promise.all(some.map(({ agent }) => agent.kill()));
    await assertNoAlarm(some, "--timeout", "10s");
    await Promise.all(some.map(changeRules));
    await Promise.all(some.map(restart));
  },
  "graceful restart of a broker": async () => {
    await Promise.all([pick(kafka.brokers).restart(), assertNoAlarm()]);
    await kafka.settled();
  },
  "rotation during the verification": () => Promise.all([assertNoAlarm(), ...hosts.map(rotate)]),
  "graceful restart of the store": async () => {
    await store.stop();
    await store.restart();
  },
  "kill -9 of agents, and then their rules change": async (some) => {
    await Promise.all(some.map(restart));
    await Promise.all(some.map(changeRules));
  },
};

test("names and repairs exactly the records that an unclean leader election removed", async () => {
  const [leader, follower] = kafka.brokers;
  await writeAndRotate();
  await assertComplete();
  await follower.kill();
  await writeAndRotate();
  const before = await contents();
  await leader.kill();
  await fleet.allowUncleanElections(true);
  await follower.restart();
  await eventually(async () => {
    const { topics } = await follower.withAdmin((admin) => admin.fetchTopicMetadata({ topics: [...TOPICS] }));
    assert.ok(topics.every(({ partitions }) => partitions.every((one) => one.leader > leader.id)));
  }, PATIENT);
  await fleet.allowUncleanElections(false);
  await leader.restart();
  await kafka.settled();
  await writeAndRotate();
  await assertFoundAndRepaired(before);
});

test("names and repairs exactly the records that a recreated topic had", async () => {
  await writeAndRotate();
  const before = await contents();
  await withAdmin(kafka.direct, (admin) => admin.deleteTopics({ topics: [TOPICS[1]] }));
  await eventually(() => fleet.createTopic(TOPICS[1]), PATIENT);
  await writeAndRotate();
  await assertFoundAndRepaired(before);
});

test(`raises no false alarm in ${ROUNDS} rounds of faults that remove no record`, async () => {
  const faults = Object.entries(FAULTS);
  for (let round = 0; round < ROUNDS;) {
    {
      using _ = writeContinuously();
      do {
        const [name, fault] = faults[round++ % faults.length]!;
        const some = [...new Set([pick(hosts), pick(hosts), pick(hosts)])];
        console.log(`round ${round}: ${name} (${some.map((host) => host.name)})`);
        await rotate(pick(hosts));
        await fault(some);
        await assertNoAlarm();
      } while (round % ROUNDS_PER_COUNT !== 0);
    }
    await fleet.drained();
    await assertComplete();
  }
});

async function restart(host: Host): Promise<void> {
  await host.agent.restart();
  await fleet.online(host);
}

/** Changes which lines are shipped, where to, or how. */
async function changeRules(host: Host): Promise<void> {
  const { exclude, topic, key, delivery } = host.entry;
  const change = pick([
    { exclude: exclude === undefined ? FILTER.exclude : undefined },
    { topic: TOPICS.find((other) => other !== topic) },
    { key: key === undefined ? "field:user" : undefined, partitioner: undefined },
    { delivery: delivery === undefined ? "exactly-once" : undefined, partitioner: undefined },
  ]);
  console.log(`  ${host.name}: ${JSON.stringify(change, (_, value) => value ?? null)}`);
  host.entry = { ...host.entry, ...change };
  await fleet.configure(host);
}

function writeContinuously(): Disposable {
  return setInterval(() => {
    for (const host of hosts) if (!paused.has(host)) host.log.write(LOAD.records);
  }, LOAD.everyMs);
}

/** copytruncate waits for the agent, because the lines that it races with are lost before any shipper sees them. */
async function rotate(host: Host): Promise<void> {
  if (host.rotation === "copytruncate") {
    paused.add(host);
    await fleet.drained([host]);
  }
  host.log.rotate(host.rotation);
  paused.delete(host);
}

/** Every host writes before and after a rotation. Resolves when Kafka has acknowledged it all. */
async function writeAndRotate(): Promise<void> {
  {
    using _ = writeContinuously();
    await sleep(LOAD.everyMs * 4);
    await Promise.all(hosts.map(rotate));
    await sleep(LOAD.everyMs * 4);
  }
  await fleet.drained();
}

/** Exactly the hosts that are `offline` are unknown, and all others are complete. */
async function assertNoAlarm(offline: readonly Host[] = [], ...flags: string[]): Promise<void> {
  const report = await fleet.verify(pick([EVERYTHING, EVERYTHING, "20s"]), ...flags);
  assertResults(report, offline);
}

function assertResults(report: Report, offline: readonly Host[] = []): void {
  for (const host of hosts) {
    const reported = report.hosts.find(({ agent }) => agent === host.name);
    const files = reported?.files.filter(({ result }) => result !== "complete");
    const what = `${JSON.stringify({ ...reported, files })} with ${JSON.stringify(host.entry)}`;
    assert.equal(reported?.result, offline.includes(host) ? "unknown" : "complete", what);
  }
  assert.equal(report.code, offline.length > 0 ? 3 : 0);
}

/** Kafka has every line that no filter drops, and `verify` says so, with the oracle's count for each file. */
async function assertComplete(): Promise<void> {
  const [now, report] = [await contents(), await fleet.verify(EVERYTHING)];
  for (const { name, isDebug } of hosts.flatMap(({ log }) => log.generations.flat()))
    assert.ok(isDebug || now.has(name), `${name} is not in Kafka`);
  assertResults(report);
  assert.equal(compare(report, { before: now, after: now }), 0);
}

async function assertFoundAndRepaired(before: Contents): Promise<void> {
  const [damaged, report] = [await contents(), await fleet.verify(EVERYTHING)];
  const lost = compare(report, { before, after: damaged });
  const affected = report.hosts.filter(({ result }) => result === "missing").length;
  console.log(`${lost} of ${before.size} records were removed, from ${affected} hosts`);
  assert.ok(lost > 0 && lost < before.size);
  assert.partialDeepStrictEqual(report, { code: 1, result: "missing" });

  const { code, repair } = await fleet.verify(EVERYTHING, "--repair");
  assert.partialDeepStrictEqual({ code, repair }, { code: 0, repair: { state: "done", records: lost } });
  const resent = [...(await contents())].flatMap(([name, copies]) =>
    copies.filter(({ headers }) => headers.replay === repair?.id).map(() => name),
  );
  assert.deepEqual(resent.sort(), [...before.keys().filter((name) => !damaged.has(name))].sort());
  await assertComplete();
}

/** Compares every file of a report with the oracle, and returns the number of lost records. */
function compare(report: Report, { before, after }: { before: Contents; after: Contents }): number {
  const ever = new Map([...before, ...after]);
  let lost = 0;
  for (const { name, log } of hosts) {
    const files = new Map(
      report.hosts.find(({ agent }) => agent === name)?.files.map((one) => [one.id, one]),
    );
    for (const generation of log.generations) {
      const id = fileIdOf(generation, ever);
      const file = files.get(id) ?? assert.fail(`The file of ${generation[0]?.name} is not reported`);
      lost += assertExactRanges(file, { generation, before, after });
      files.delete(id);
    }
    assert.deepEqual([...files.values()], [], `${name} has other files`);
  }
  return lost;
}
