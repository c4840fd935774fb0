import { type ConfChange, encodeConfChange } from "../../../../store/raft/conf-change.ts";
import type { ConfState, Entry, Message, RaftCore } from "../../../../store/raft/types.ts";
import { Violation } from "../../../support/simulation/violation.ts";
import { RaftInvariants } from "../checks/raft-invariants.ts";
import { MessageLog } from "../runtime/message-log.ts";
import { healthyLink, Network } from "../runtime/network.ts";
import { SimProcess } from "../runtime/sim-process.ts";
import { SplittableRng } from "../runtime/splittable-rng.ts";
import { Timeline } from "../runtime/timeline.ts";
import { CoreDisk, type ListSnapshot } from "./core-disk.ts";
import { CoreMember } from "./core-member.ts";
import type { CorePlan } from "./core-plan.ts";

interface Slot {
  readonly disk: CoreDisk;
  member: CoreMember | undefined;
}

/** A pending linearizable read. It must observe at least `atIndex`. */
interface PendingRead {
  readonly member: CoreMember;
  readonly atIndex: number;
}

/** The timeout for sending a snapshot. */
const SNAPSHOT_MS_MAX = 3000;

export interface CoreClusterOptions {
  readonly seed: number;
  readonly plan: CorePlan;
  readonly wrap?: ((core: RaftCore) => RaftCore) | undefined;
}

/** A cluster of bare Raft cores without WAL or store, for fast simulation of Raft alone. */
export class CoreCluster {
  readonly timeline = new Timeline();
  readonly invariants = new RaftInvariants();
  readonly log: MessageLog;
  readonly rng: SplittableRng;
  readonly network: Network;
  /** The process that runs the clients and the fault injector. It is never killed. */
  readonly external: SimProcess;
  readonly slots = new Map<bigint, Slot>();
  acknowledged = 0;
  readsServed = 0;
  readonly #options: CoreClusterOptions;
  #processes = 0;
  #values = 0;
  #contexts = 0n;
  readonly #proposed = new Map<string, CoreMember>();
  readonly #indexOf = new Map<string, number>();
  readonly #reads = new Map<bigint, PendingRead>();
  /** The highest index that was acknowledged to its proposer. */
  #acknowledgedIndex = 0;
  #nextId: bigint;

  constructor(options: CoreClusterOptions) {
    this.#options = options;
    this.rng = new SplittableRng(options.seed);
    this.log = new MessageLog(this.timeline, { kept: 60 });
    this.network = new Network(this.timeline, this.rng.fork(), healthyLink(options.plan.delayMs));
    this.external = this.#process("outside");
    const ids = Array.from({ length: options.plan.members }, (_, i) => BigInt(i + 1));
    this.#nextId = BigInt(options.plan.members + 1);
    const bootstrap = ids.map((id, i) => addVoter(id, i + 1));
    for (const id of ids) {
      this.slots.set(id, { disk: new CoreDisk(bootstrap), member: undefined });
      this.start(id);
    }
  }

  ids(): readonly bigint[] {
    return [...this.slots.keys()];
  }

  get members(): readonly CoreMember[] {
    return [...this.slots.values()].flatMap(({ member }) => member ?? []);
  }

  leader(): bigint | undefined {
    const leaders = this.members.filter(({ core }) => core.status.role === "leader");
    return leaders.sort((a, b) => b.core.status.term - a.core.status.term)[0]?.id;
  }

  start(id: bigint): void {
    const slot = this.slots.get(id);
    if (slot === undefined || slot.member !== undefined) return;
    slot.member = new CoreMember({
      id,
      disk: slot.disk,
      process: this.#process(id.toString(16)),
      rng: this.rng.fork(),
      invariants: this.invariants,
      tickMs: 100,
      limits: this.#options.plan.limits,
      send: (messages, snapshot, member) => this.#send(member, messages, snapshot),
      onApplied: (entry, member) => this.#applied(entry, member),
      onRead: (context, member) => this.#served(context, member),
      ...(this.#options.wrap && { wrap: this.#options.wrap }),
    });
  }

  crash(id: bigint): void {
    const slot = this.slots.get(id);
    slot?.member?.process.kill();
    slot?.member?.crash();
    if (slot !== undefined) slot.member = undefined;
  }

  propose(id: bigint): void {
    const member = this.slots.get(id)?.member;
    if (member === undefined || member.process.state !== "alive") return;
    this.#values += 1;
    const value = `v${this.#values}`.padEnd(this.rng.chance(0.1) ? 300 : 1, ".");
    if (member.core.propose(Buffer.from(value)) !== "accepted") return;
    this.#proposed.set(value, member);
    member.schedule();
  }

  read(id: bigint): void {
    const member = this.slots.get(id)?.member;
    if (member === undefined || member.process.state !== "alive") return;
    this.#contexts += 1n;
    if (member.core.readIndex(this.#contexts) !== "accepted") return;
    this.#reads.set(this.#contexts, { member, atIndex: this.#acknowledgedIndex });
    member.schedule();
  }

  /** Proposes a configuration change at member `at`. It is silently dropped if that member knows no leader. */
  change(at: bigint, change: ConfChange): void {
    const member = this.slots.get(at)?.member;
    if (member === undefined || member.process.state !== "alive") return;
    member.core.proposeConfChange(change);
    member.schedule();
  }

  /** Starts a new member with an empty log and no configuration. */
  join(): bigint {
    const id = this.#nextId;
    this.#nextId += 1n;
    this.slots.set(id, { disk: new CoreDisk([]), member: undefined });
    this.start(id);
    return id;
  }

  /** Returns the configuration of the member with the highest applied index. */
  confState(): ConfState | undefined {
    return [...this.members].sort((a, b) => b.appliedIndex - a.appliedIndex)[0]?.confState;
  }

  #process(name: string): SimProcess {
    this.#processes += 1;
    return new SimProcess({ name, number: this.#processes, timeline: this.timeline });
  }

  #send(sender: CoreMember, messages: readonly Message[], snapshot: ListSnapshot): void {
    for (const message of messages) {
      if (message.kind === "snapshot") {
        this.#sendSnapshot(sender, message, snapshot);
        continue;
      }
      const receiver = this.slots.get(message.to)?.member;
      if (receiver === undefined) continue;
      this.network.send(sender, receiver, () => {
        this.log.delivered(message);
        receiver.receive(message, undefined);
      });
    }
  }

  /** Like the real transport, always reports the outcome to the sender eventually. */
  #sendSnapshot(sender: CoreMember, message: Message, content: ListSnapshot): void {
    const receiver = this.slots.get(message.to)?.member;
    let isOver = false;
    const report = (outcome: "delivered" | "failed") => {
      if (isOver) return;
      isOver = true;
      sender.process.after(1, () => {
        sender.core.reportSnapshot(message.to, outcome);
        sender.schedule();
      });
    };
    sender.process.after(SNAPSHOT_MS_MAX, () => report("failed"));
    if (receiver === undefined) return;
    this.network.send(sender, receiver, () => {
      this.log.delivered(message);
      receiver.receive(message, content);
      report("delivered");
    });
  }

  #applied(entry: Entry, member: CoreMember): void {
    const value = Buffer.from(entry.data).toString();
    if (entry.kind !== "normal" || value === "") return;
    const known = this.#indexOf.get(value);
    if (known !== undefined && known !== entry.index) {
      throw new Violation(
        "once",
        `${value.slice(0, 9)} was proposed once and is at ${known} and ${entry.index}`,
      );
    }
    this.#indexOf.set(value, entry.index);
    if (this.#proposed.get(value) !== member) return;
    this.#proposed.delete(value);
    this.acknowledged += 1;
    this.#acknowledgedIndex = Math.max(this.#acknowledgedIndex, entry.index);
  }

  #served(context: bigint, member: CoreMember): void {
    const pending = this.#reads.get(context);
    if (pending === undefined || pending.member !== member) return;
    this.#reads.delete(context);
    this.readsServed += 1;
    if (member.appliedIndex >= pending.atIndex) return;
    throw new Violation(
      "linearizable read",
      `${member.id.toString(16)} serves a read at ${member.appliedIndex}; ${pending.atIndex} was acknowledged before it came`,
    );
  }
}

function addVoter(id: bigint, index: number): Entry {
  const change: ConfChange = {
    transition: "auto",
    changes: [{ kind: "addVoter", id }],
    context: new Uint8Array(0),
  };
  return { term: 1, index, kind: "confChange", data: encodeConfChange(change) };
}
