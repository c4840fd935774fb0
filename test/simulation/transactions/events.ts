import { NODES } from "./broker/cluster.ts";
import { POSITIONS_TOPIC } from "./invariants.ts";
import type { LineKind } from "./log-file.ts";
import type { Agents } from "./sim-agent.ts";
import { BATCH_BYTES, TOPICS, type World } from "./world.ts";

/** More processes with one identity would do nothing but fence each other. */
const RIVALS_MAX = 3;
const FAULT_DURATIONS_MS = [50, 500, 3_000, 12_000];

interface Event {
  readonly weight: number;
  act(world: World, agents: Agents): void;
}

/** The random events and their weights. Each sequence disables some, so that the others interact more often. */
export const EVENTS = {
  "lines are written": { weight: 30, act: (world) => write(world, "plain") },
  "lines are filtered": { weight: 3, act: (world) => write(world, "filtered") },
  "a line is poison": { weight: 1.5, act: (world) => write(world, "poison") },
  "a line is huge": { weight: 1, act: (world) => write(world, "huge") },
  "a change is staged": {
    weight: 4,
    act: (world, { awake }) =>
      withOne(world, awake, ({ sink, shippers }) => withOne(world, shippers, (one) => sink.stage(one))),
  },
  "a task is replaced": {
    weight: 2,
    act: (world, { awake }) =>
      withOne(world, awake, (agent) => withOne(world, agent.shippers, (one) => agent.replace(one))),
  },
  "an agent is killed": { weight: 2, act: (world, agents) => restart(world, agents, "kill") },
  "an agent is stopped": { weight: 0.7, act: (world, agents) => restart(world, agents, "stop") },
  "an agent pauses": {
    weight: 1.5,
    act: (world, { awake }) =>
      withOne(world, awake, (agent) => {
        agent.time.freeze();
        healLater(world, () => agent.isAlive && agent.time.thaw());
      }),
  },
  "a zombie gets a successor": {
    weight: 1.5,
    act: (world, agents) =>
      withOne(world, agents.awake, (zombie) => {
        if (agents.of(zombie.identity).length >= RIVALS_MAX) return;
        if (world.rng.chance(0.6)) zombie.time.freeze();
        healLater(world, () => zombie.isAlive && zombie.time.thaw());
        agents.start(zombie.identity);
      }),
  },
  "an agent wrongly takes its rival for gone": {
    weight: 2,
    act: (world, { awake }) =>
      withOne(
        world,
        awake.filter((agent) => agent.isSuperseded),
        (agent) => agent.open(),
      ),
  },
  "a leader moves": {
    weight: 1.5,
    act: (world) =>
      withOne(world, world.cluster.partitions, (partition) => {
        partition.leader = (partition.leader + 1) % NODES.length;
        partition.leaderEpoch += 1;
      }),
  },
  "the coordinator moves": {
    weight: 1,
    act({ cluster }) {
      cluster.coordinatorNode = (cluster.coordinatorNode + 1) % NODES.length;
    },
  },
  "a broker is away": {
    weight: 1,
    act: (world) =>
      world.takeOffline(world.rng.pick(NODES), world.rng.below(world.rng.pick(FAULT_DURATIONS_MS))),
  },
  "a partition lacks replicas": {
    weight: 1,
    act: (world) =>
      withOne(world, world.cluster.partitions, (partition) => {
        partition.lacksReplicas = true;
        healLater(world, () => Object.assign(partition, { lacksReplicas: false }));
      }),
  },
  "a topic is forbidden": {
    weight: 1,
    act: (world) =>
      withOne(world, [...world.cluster.topics], ([name, topic]) => {
        topic.isForbidden = true;
        // Nothing progresses without the positions topic, so it always recovers. Others may stay forbidden.
        if (name === POSITIONS_TOPIC || world.rng.chance(0.6))
          healLater(world, () => Object.assign(topic, { isForbidden: false }));
      }),
  },
  "a topic gets another limit": {
    weight: 1,
    act: ({ cluster, rng }) =>
      Object.assign(cluster.topics.get(rng.pick(TOPICS)) ?? {}, { batchBytesMax: rng.pick(BATCH_BYTES) }),
  },
  "positions are compacted": { weight: 3, act: (world) => compact(world, { isOverdue: false }) },
  "the transactional ids expire": { weight: 0.5, act: ({ cluster }) => cluster.coordinator.expire() },
} as const satisfies Record<string, Event>;

export type EventName = keyof typeof EVENTS;

function write({ rng, files }: World, kind: LineKind): void {
  const file = rng.pick(files);
  for (let left = kind === "plain" ? 1 + rng.below(12) : 1; left > 0; left -= 1)
    file.append(kind, rng.below(40));
}

function restart(world: World, agents: Agents, how: "kill" | "stop"): void {
  withOne(world, agents.awake, (agent) => {
    agent[how]();
    // Tombstones are retained for a day, longer than any read. So expire them only while no agent is running.
    if (agents.living.length === 0 && world.rng.chance(0.3)) compact(world, { isOverdue: true });
    if (agents.of(agent.identity).length === 0) agents.start(agent.identity);
  });
}

function compact({ cluster, rng }: World, how: { readonly isOverdue: boolean }): void {
  cluster.topics.get(POSITIONS_TOPIC)?.partitions[0]?.compact(rng.pick([1, rng.random.next()]), how);
}

function withOne<Item>({ rng }: World, among: readonly Item[], act: (item: Item) => void): void {
  if (among.length > 0) act(rng.pick(among));
}

/** The maximum duration of a transient fault. */
export const FAULT_DURATION_MAX_MS = Math.max(...FAULT_DURATIONS_MS);

function healLater({ timeline, rng }: World, end: () => void): void {
  timeline.after(rng.below(rng.pick(FAULT_DURATIONS_MS)), end);
}
