import { Rng } from "../shared/rng.ts";
import { Cluster } from "./broker/cluster.ts";
import { EPOCH_MAX } from "./broker/coordinator.ts";
import { RELEASES } from "./broker/releases.ts";
import { Commits } from "./invariants.ts";
import { LogFile } from "./log-file.ts";
import { Timeline } from "./timeline.ts";

export const TOPICS = ["t", "u", "v"];
/** Values of `max.message.bytes`. A normal line fits within each. */
export const BATCH_BYTES = [300, 600, 2_000];
/** The first is a prefix of the second, so a careless prefix match would mix their keys. */
const IDENTITIES = ["a", "ab"] as const;

/** Fault probabilities per request. */
export interface FaultRates {
  readonly network: number;
  readonly broker: number;
}

export const NO_FAULTS: FaultRates = { network: 0, broker: 0 };

/** Everything in a sequence except the agents. */
export class World {
  readonly timeline = new Timeline();
  readonly rng: Rng;
  readonly cluster: Cluster;
  readonly files: readonly LogFile[];
  readonly commits: Commits;
  readonly offlineNodes = new Set<number>();
  /** Callbacks that deliver the requests which a proxy has held back. */
  readonly heldRequests: (() => void)[] = [];
  /** How often each kind of event occurred. */
  readonly counts = new Map<string, number>();
  faultRates = NO_FAULTS;
  /** The speed of each connection towards the brokers, in a scenario with a slow link. Its progress is hidden, as by a proxy. */
  linkBytesPerMs: number | undefined;
  /** The first violation. It is stored because the agent may catch what an invariant throws. */
  violation: unknown;
  /** The event log. It is expensive, so it is kept only on request. */
  readonly scenario: string[] | undefined;
  readonly #latencyMaxMs: number;

  constructor(seed: number, { keepsScenario }: { readonly keepsScenario: boolean }) {
    const rng = new Rng(seed);
    this.rng = rng;
    this.scenario = keepsScenario ? [] : undefined;
    this.#latencyMaxMs = rng.pick([1, 5, 30]);
    this.files = filesOf(rng);
    this.commits = new Commits(this.files);
    const markerMaxMs = rng.pick([1, 10, 150]);
    this.cluster = new Cluster({
      release: rng.pick(RELEASES),
      firstEpoch: rng.chance(0.15) ? EPOCH_MAX - rng.below(8) : 0,
      after: (ms, act) => this.timeline.after(ms, act),
      markerDelayMs: () => rng.below(markerMaxMs),
      transientError: (among) => (rng.chance(this.faultRates.broker) ? rng.pick(among) : undefined),
      fetchBatchesMax: () => rng.pick([1, 3, 20, 1_000, 1_000]),
      committed: (parts) => this.commits.committed(parts),
      note: (what) => this.note(what),
    });
    this.note(`Kafka ${this.cluster.release.name}`);
  }

  latencyMs(): number {
    return 1 + this.rng.below(this.#latencyMaxMs);
  }

  takeOffline(node: number, forMs: number): void {
    this.offlineNodes.add(node);
    this.timeline.after(forMs, () => this.offlineNodes.delete(node));
  }

  note(what: string, detail?: () => string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
    this.scenario?.push(`${this.timeline.nowMs} ${what}${detail === undefined ? "" : `: ${detail()}`}`);
  }

  /** Runs a check inside a callback from the agent, and stores any violation instead of throwing it. */
  captureViolation(check: () => void): void {
    try {
      check();
    } catch (error) {
      this.violation ??= error;
    }
  }

  createTopic(name: string): void {
    const { cluster, rng } = this;
    if (!cluster.topics.has(name))
      cluster.create(name, { partitions: 1 + rng.below(3), batchBytesMax: rng.pick(BATCH_BYTES) });
  }
}

/** In some sequences a second identity shares the positions topic, and its open transactions block readers. */
function filesOf(rng: Rng): readonly LogFile[] {
  const [own, neighbour] = IDENTITIES;
  const owners = [
    ...Array.from({ length: 1 + rng.below(4) }, () => own),
    ...(rng.chance(0.3) ? [neighbour] : []),
  ];
  return owners.map(
    (identity, index) =>
      new LogFile({ identity, name: `f${index}`, topic: rng.pick(TOPICS), isKeyed: rng.chance(0.25) }),
  );
}
