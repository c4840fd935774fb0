import type { Logger } from "pino";
import { AlarmType, DeleteRangeResponse } from "../../../store/proto/gen/rpc.ts";
import { Violation } from "../../support/simulation/violation.ts";
import { EntryLedger, type FirstApplied } from "./checks/entry-ledger.ts";
import { KvHistory } from "./checks/history.ts";
import { LeaseInvariants } from "./checks/lease-invariants.ts";
import { type Mutation, Observer } from "./checks/observer.ts";
import { Operations } from "./checks/operations.ts";
import { RaftInvariants } from "./checks/raft-invariants.ts";
import { BulkClient } from "./clients/bulk-client.ts";
import type { ClientWorld } from "./clients/client-context.ts";
import { KvClient } from "./clients/kv-client.ts";
import { LeaseClient } from "./clients/lease-client.ts";
import { WatchClient } from "./clients/watch-client.ts";
import { SimCluster } from "./cluster/sim-cluster.ts";
import { PeerNetwork } from "./cluster/sim-transport.ts";
import { FaultInjector } from "./faults/injector.ts";
import { CLOCK_RATE_MAX, machineFaults } from "./faults/machine-faults.ts";
import { memberFaults } from "./faults/member-faults.ts";
import { networkFaults } from "./faults/network-faults.ts";
import { Operator } from "./faults/operator.ts";
import type { Plan } from "./plan.ts";
import { Caller } from "./runtime/caller.ts";
import { MessageLog } from "./runtime/message-log.ts";
import { Network } from "./runtime/network.ts";
import { Timeline } from "./runtime/timeline.ts";

/** The number of messages in a failure report. */
const MESSAGES_KEPT = 80;

export interface WorldOptions {
  readonly plan: Plan;
  readonly mutation?: Mutation | undefined;
  readonly logger?: ((name: string, timeline: Timeline) => Logger) | undefined;
}

/** Everything in one run: the cluster, its clients, the fault injector and the invariant checkers. */
export class World {
  readonly plan: Plan;
  readonly timeline = new Timeline();
  readonly invariants = new RaftInvariants();
  readonly log: MessageLog;
  readonly history: KvHistory;
  readonly operations = new Operations();
  readonly leases = new LeaseInvariants({ rateMax: CLOCK_RATE_MAX });
  readonly observer: Observer;
  readonly cluster: SimCluster;
  readonly injector: FaultInjector;
  readonly operator: Operator;
  readonly kvClients: readonly KvClient[];
  readonly leaseClients: readonly LeaseClient[];
  readonly bulkClients: readonly BulkClient[];
  readonly watchClients: readonly WatchClient[];
  violation: unknown;
  #values = 0;

  constructor({ plan, mutation, logger }: WorldOptions) {
    const { rng } = plan;
    const { timeline } = this;
    this.plan = plan;
    this.log = new MessageLog(timeline, { kept: MESSAGES_KEPT });
    this.history = new KvHistory((changeset) => this.operations.checkChangeset(changeset));
    const ledger = new EntryLedger((entry) => this.#firstApplied(entry));
    const network = new Network(timeline, rng.fork(), plan.conditions);
    const { invariants, history, log } = this;
    this.observer = new Observer({
      timeline,
      invariants,
      history,
      ledger,
      mutation: mutation ?? {},
      logger: logger && ((name) => logger(name, timeline)),
    });
    const { observer } = this;
    const onViolation = (violation: unknown) => {
      this.violation ??= violation;
    };
    this.cluster = new SimCluster({
      timeline,
      rng: rng.fork(),
      log,
      peers: new PeerNetwork(network, log, plan),
      observer,
      tuning: plan.tuning,
      members: plan.members,
      onViolation,
    });
    const { cluster } = this;
    const process = cluster.external;
    const caller = new Caller({ process, rng: rng.fork(), delayMs: plan.clientDelayMs });
    const processes = {
      ids: () => cluster.ids(),
      leader: () => cluster.leader(),
      processOf: (id: bigint) => cluster.processOf(id),
      crash: (id: bigint) => cluster.crash(id, rng.chance(0.5) ? "kill" : "power"),
      start: (id: bigint) => cluster.start(id),
      onLeader: (listener: (id: bigint) => void) => invariants.onLeader(listener),
      onApplyYield: (listener: (id: bigint) => void) => observer.onApplyYield(listener),
      after: (ms: number, run: () => void) => process.after(ms, run),
    };
    const all = [
      ...networkFaults(network, processes, rng.fork()),
      ...memberFaults(processes, rng.fork()),
      ...machineFaults(cluster, caller, rng.fork()),
    ];
    const faults = all.filter(({ name }) => plan.hasFault(name));
    const { intensity } = plan;
    this.injector = new FaultInjector({ process, rng: rng.fork(), faults, intensity, log });
    const { operatorPauseMs: pauseMs } = plan;
    this.operator = new Operator({ cluster, caller, rng: rng.fork(), log, pauseMs, onViolation });
    const client = (): ClientWorld => ({
      caller,
      rng: rng.fork(),
      history,
      operations: this.operations,
      endpoints: () => cluster.endpoints(),
      keys: plan.keys,
      newValue: () => this.#newValue(),
      onViolation,
    });
    this.kvClients = times(plan.kvClients, () => new KvClient(client(), plan.load));
    this.leaseClients = times(
      plan.leaseClients,
      () => new LeaseClient(client(), this.leases, new KvClient(client(), plan.load)),
    );
    const { bulk } = plan;
    this.bulkClients = bulk === undefined ? [] : [new BulkClient(client(), this.leases, bulk)];
    this.watchClients = times(plan.watchClients, () => {
      const world = client();
      const one = { start: world.rng.pick(plan.keys), end: undefined };
      const span = world.rng.chance(0.5) ? { start: "a", end: "\xff" } : one;
      const slownessMs = world.rng.pick([0, 0, 50]);
      return new WatchClient(world, { span, slownessMs, ...plan.watchLoad });
    });
  }

  #newValue(): string {
    this.#values += 1;
    return `v${this.#values}`;
  }

  /** Passes applied lease revocations and deletions to their checkers. A corruption alarm is a violation. */
  #firstApplied({ request, applied: { outcome } }: FirstApplied): void {
    if (outcome.kind !== "done") return;
    const { nowMs } = this.timeline;
    if (request?.$case === "alarm" && request.value.alarm === AlarmType.CORRUPT) {
      throw new Violation("equal state", "a member raised the alarm CORRUPT");
    }
    if (request?.$case === "leaseRevoke") this.leases.ended(request.value.ID, nowMs);
    if (request?.$case !== "deleteRange") return;
    const { deleted } = DeleteRangeResponse.decode(Buffer.from(outcome.response));
    const [key, end] = [request.value.key.toString("latin1"), request.value.rangeEnd.toString("latin1")];
    const range = end === "" ? key : `${key}..${end}`;
    if (deleted > 0) this.operations.deleted(range, outcome.revision, nowMs);
  }
}

function times<T>(count: number, make: () => T): readonly T[] {
  return Array.from({ length: count }, make);
}
