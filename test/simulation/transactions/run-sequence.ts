import { checkInvariant } from "../../support/simulation/violation.ts";
import { Rng } from "../shared/rng.ts";
import { EVENTS, type EventName, FAULT_DURATION_MAX_MS } from "./events.ts";
import { POSITIONS_TOPIC } from "./invariants.ts";
import type { LogFile } from "./log-file.ts";
import { replaceSockets } from "./network.ts";
import { Agents } from "./sim-agent.ts";
import { drainEventLoop } from "./timeline.ts";
import { NO_FAULTS, TOPICS, World } from "./world.ts";

const EVENTS_MIN = 10;
const EVENTS_MAX = 60;
const GAPS_MS = [2, 20, 60, 200, 1_000];
/** An upper bound on all backoffs and timeouts after the faults end. */
const RECOVERY_MAX_MS = 180_000;
const POLL_MS = 500;
/** Longer than any transaction timeout. */
const IDLE_MS = 30_000;
/** One line takes 20 s, which exceeds every request timeout and transaction timeout. */
const SLOW_LINK = { bytesPerMs: 1, lineBytes: 20_000, adaptsWithinMs: 300_000 };
const ABANDONED_TXN = { seedOffset: 1_000_000_007, rate: 0.2, beginsWithinMs: 3_000, timeoutMs: 8_000 };

export interface Outcome {
  readonly seed: number;
  readonly violation: unknown;
  /** Empty unless `keepsScenario` is set. */
  readonly scenario: readonly string[];
  readonly counts: ReadonlyMap<string, number>;
}

/** Runs the sequence of one seed and returns any violation. It patches globals, so calls must not overlap. */
export async function runSequence(
  seed: number,
  { keepsScenario = false, hasSlowLink = false } = {},
): Promise<Outcome> {
  const world = new World(seed, { keepsScenario });
  const agents = new Agents(world);
  addAbandonedTransaction(world, seed);
  const restoreSockets = replaceSockets(world, (host) => agents.all.find((agent) => agent.host === host));
  try {
    await (hasSlowLink ? runOnSlowLink : runWithFaults)(world, agents);
    await recover(world, agents);
  } catch (error) {
    world.violation ??= error;
  }
  const { violation, scenario = [], counts } = world;
  const outcome = {
    seed,
    violation,
    scenario: [...scenario],
    counts: new Map(counts).set("line", world.commits.lines),
  };
  for (const agent of agents.living) agent.kill();
  // Let pending callbacks run before the real sockets are restored.
  await drainEventLoop();
  restoreSockets();
  return outcome;
}

/** Formats a failed sequence: its scenario, the violation, and the command that reproduces it. */
export function report({ seed, violation, scenario }: Outcome): string {
  const what = violation instanceof Error ? (violation.stack ?? violation.message) : String(violation);
  return [...scenario, what, `again: npm run soak -- transactions --seed ${seed}`].join("\n");
}

async function runWithFaults(world: World, agents: Agents): Promise<void> {
  const { rng } = world;
  const names = Object.keys(EVENTS) as EventName[];
  const chosen = names.filter((name) => name === "lines are written" || rng.chance(0.6));
  const tickets = chosen.flatMap((name) => Array.from({ length: 10 * EVENTS[name].weight }, () => name));
  world.faultRates = { network: rng.pick([0, 0.01, 0.04, 0.1]), broker: rng.pick([0, 0.01, 0.05]) };
  // A missing topic stays stuck until recovery.
  for (const topic of TOPICS) if (rng.chance(0.93)) world.createTopic(topic);
  for (const identity of identitiesOf(world)) agents.start(identity);
  for (let left = EVENTS_MIN + rng.below(EVENTS_MAX - EVENTS_MIN); left > 0; left -= 1) {
    const name = rng.pick(tickets);
    world.note(name);
    EVENTS[name].act(world, agents);
    agents.ship();
    await pass(world, rng.below(rng.pick(GAPS_MS)));
  }
}

/** A line must arrive while the link is slow. Then the link gets fast, and carries enough for transactions to grow. */
async function runOnSlowLink(world: World, agents: Agents): Promise<void> {
  const files = world.files.slice(0, 1);
  world.linkBytesPerMs = SLOW_LINK.bytesPerMs;
  for (const topic of TOPICS) world.cluster.create(topic, { partitions: 1, batchBytesMax: 1_000_000 });
  for (const identity of identitiesOf(world)) agents.start(identity);
  for (const file of files) file.append("plain", SLOW_LINK.lineBytes);
  agents.ship();
  await pass(world, SLOW_LINK.adaptsWithinMs);
  await requireShipped(world, agents, { files, invariant: "a slow link delivers" });
  world.linkBytesPerMs = undefined;
  for (const file of files) for (let line = 0; line < 60; line++) file.append("plain", SLOW_LINK.lineBytes);
}

/** Ends the faults, stuck topics last. One process per identity survives, which may be the zombie. */
async function recover(world: World, agents: Agents): Promise<void> {
  const { rng, cluster, files } = world;
  world.note("faults end");
  world.faultRates = NO_FAULTS;
  for (const arrive of world.heldRequests.splice(0)) arrive();
  await pass(world, FAULT_DURATION_MAX_MS);
  for (const identity of identitiesOf(world)) {
    const survivor = rng.pick(agents.of(identity));
    for (const agent of agents.of(identity)) if (agent !== survivor) agent.kill();
  }
  for (const file of files) file.append("plain", 0);
  const flowing = files.filter(({ topic }) => cluster.topics.get(topic)?.isForbidden === false);
  if (flowing.length < files.length) {
    await requireShipped(world, agents, { files: flowing, invariant: "a stuck topic stops no other" });
    world.note("stuck topics are fixed");
    for (const topic of TOPICS) world.createTopic(topic);
    for (const topic of cluster.topics.values()) topic.isForbidden = false;
  }
  await requireShipped(world, agents, { files, invariant: "all is shipped once faults end" });
  await pass(world, IDLE_MS);
  await requireIdle(world, agents);
  world.commits.checkReader(cluster.partitions);
}

async function requireShipped(
  world: World,
  agents: Agents,
  { files, invariant }: { readonly files: readonly LogFile[]; readonly invariant: string },
): Promise<void> {
  const isShipped = (file: LogFile) =>
    agents.living.some(({ shippers }) =>
      shippers.some((one) => one.file === file && one.offset === file.size),
    );
  agents.ship();
  for (let waitedMs = 0; waitedMs < RECOVERY_MAX_MS && !files.every(isShipped); waitedMs += POLL_MS) {
    for (const agent of agents.living) if (agent.isSuperseded) agent.open();
    await pass(world, POLL_MS);
  }
  const behind = files.filter((file) => !isShipped(file)).map(({ name, topic }) => `${name} of ${topic}`);
  checkInvariant(
    invariant,
    behind.length === 0,
    () => `${behind.join(", ")}; ${JSON.stringify(agents.living.map(({ sink }) => sink.state))}`,
  );
}

async function requireIdle(world: World, agents: Agents): Promise<void> {
  const written = () => world.cluster.partitions.reduce((sum, { end }) => sum + end, 0);
  const before = written();
  await pass(world, IDLE_MS);
  checkInvariant("an idle agent writes nothing", written() === before, () => `${written() - before} records`);
  for (const { host, sink } of agents.living)
    checkInvariant(
      "an idle agent holds no line",
      sink.inFlightBytes === 0,
      () => `${host}: ${sink.inFlightBytes} bytes`,
    );
}

async function pass(world: World, ms: number): Promise<void> {
  await world.timeline.advance(ms, () => world.violation !== undefined);
  if (world.violation !== undefined) throw world.violation;
}

function identitiesOf({ files }: World): ReadonlySet<string> {
  return new Set(files.map(({ identity }) => identity));
}

/**
 * In some sequences, another producer abandons a transaction in the positions topic. That holds back the last stable
 * offset until the transaction times out.
 */
function addAbandonedTransaction(world: World, seed: number): void {
  const { cluster, timeline } = world;
  const rng = new Rng(seed + ABANDONED_TXN.seedOffset);
  if (!rng.chance(ABANDONED_TXN.rate)) return;
  timeline.after(rng.below(ABANDONED_TXN.beginsWithinMs), () => {
    const [partition] = cluster.topics.get(POSITIONS_TOPIC)?.partitions ?? [];
    if (partition === undefined) return;
    const { producerId, epoch } = cluster.coordinator.init("stranger", ABANDONED_TXN.timeoutMs, undefined);
    const records = [{ delta: 0, key: Buffer.from("stranger/file"), value: Buffer.from("1") }];
    cluster.coordinator.add("stranger", { producerId, epoch }, [partition]);
    partition.append({
      producerId,
      epoch,
      firstSequence: 0,
      lastDelta: 0,
      isTransactional: true,
      isControl: false,
      records,
    });
    world.note("another producer leaves a transaction open");
  });
}
