import { errorMessage } from "../../../../base/errors.ts";
import { type Member, unstartedMember } from "../../../../store/membership/types.ts";
import { Violation } from "../../../support/simulation/violation.ts";
import type { Observer } from "../checks/observer.ts";
import { closeEndpoint, type Endpoint } from "../runtime/caller.ts";
import type { MessageLog } from "../runtime/message-log.ts";
import { SimProcess } from "../runtime/sim-process.ts";
import type { SplittableRng } from "../runtime/splittable-rng.ts";
import type { Timeline } from "../runtime/timeline.ts";
import { type MemberTuning, SimMachine, SimMember } from "./sim-member.ts";
import type { PeerNetwork } from "./sim-transport.ts";

/** The service manager's restart delay. */
const RESTART_MS = 1500;

export interface SimClusterOptions {
  readonly timeline: Timeline;
  readonly rng: SplittableRng;
  readonly log: MessageLog;
  readonly peers: PeerNetwork;
  readonly observer: Observer;
  readonly tuning: MemberTuning;
  readonly members: number;
  /** Reports an unexpected exit, which ends the run. */
  readonly onViolation: (violation: unknown) => void;
}

/** The machines of a cluster and their member processes. Like a service manager, it restarts members that exit. */
export class SimCluster {
  /** The process that runs the clients and the operator. It is never killed. */
  readonly external: SimProcess;
  readonly machines = new Map<bigint, SimMachine>();
  readonly #options: SimClusterOptions;
  readonly #firstMembers: readonly Member[];
  readonly #endpoints = new Map<bigint, Endpoint | undefined>();
  #processes = 0;

  constructor(options: SimClusterOptions) {
    this.#options = options;
    this.external = this.#process("outside");
    const ids = Array.from({ length: options.members }, (_, i) => BigInt(0xa1 + i));
    this.#firstMembers = ids.map((id) => unstartedMember(id, [urlOf(id)]));
    for (const id of ids) {
      this.#addMachine(id, this.#firstMembers);
      this.start(id);
    }
  }

  /** The ids of all machines that are not retired, whether up or down. */
  ids(): readonly bigint[] {
    return [...this.machines.values()].filter(({ isRetired }) => !isRetired).map(({ id }) => id);
  }

  /** The leader with the highest term. */
  leader(): bigint | undefined {
    const leaders = this.running().filter(({ replica }) => replica.status.role === "leader");
    return leaders.sort((a, b) => b.replica.status.term - a.replica.status.term)[0]?.replica.memberId;
  }

  /** The members that have finished starting, including paused ones. */
  running(): readonly SimMember[] {
    return [...this.machines.values()].flatMap(({ member }) => member ?? []);
  }

  endpoints(): readonly (Endpoint | undefined)[] {
    return this.ids().map((id) => this.#endpoints.get(id));
  }

  processOf(id: bigint): SimProcess | undefined {
    return this.machines.get(id)?.process;
  }

  start(id: bigint): void {
    const machine = this.machines.get(id);
    if (
      machine === undefined ||
      machine.process !== undefined ||
      machine.isRetired ||
      machine.restartBlocks > 0
    )
      return;
    const { rng, peers, observer, tuning, log } = this.#options;
    const process = this.#process(machine.name);
    machine.process = process;
    const isFirst = this.#firstMembers.some((member) => member.id === id);
    log.note(`${machine.name} starts`);
    const failuresBefore = machine.disk.failures;
    const onFatal = (error: unknown) =>
      this.#ended(machine, process, error, machine.disk.failures > failuresBefore);
    process.after(0, () => {
      SimMember.open({
        machine,
        process,
        rng: rng.fork(),
        peers,
        observer,
        tuning,
        firstMembers: isFirst ? this.#firstMembers : [],
        onFatal,
        onRemoved: () => this.#removed(machine, process),
      }).then((member) => {
        machine.member = member;
        this.#endpoints.set(id, {
          name: machine.name,
          process,
          table: member.services.table,
          isClosed: false,
          connections: new Set(),
        });
      }, onFatal);
    });
  }

  /** Simulates SIGKILL, or a power loss, which can also lose unsynced data. */
  crash(id: bigint, kind: "kill" | "power"): void {
    const machine = this.machines.get(id);
    if (machine?.process === undefined) return;
    machine.process.kill();
    machine.process = undefined;
    machine.member = undefined;
    this.#endpoints.set(id, undefined);
    if (kind === "power") machine.disk.powerCut();
  }

  /** Simulates SIGTERM. A member that is still starting, or takes too long to stop, is killed. */
  stop(id: bigint): void {
    const machine = this.machines.get(id);
    const process = machine?.process;
    if (process === undefined) return;
    const kill = () => {
      if (machine?.process !== process) return;
      this.crash(id, "kill");
      this.external.after(RESTART_MS, () => this.start(id));
    };
    const member = machine?.member;
    if (member === undefined) {
      kill();
      return;
    }
    process.after(0, () => {
      const endpoint = this.#endpoints.get(id);
      if (endpoint !== undefined) closeEndpoint(endpoint);
      member.close().then(
        () => this.external.after(0, kill),
        () => this.external.after(0, kill),
      );
    });
    this.external.after(10_000, kill);
  }

  /** Adds and starts a machine for a joining member. */
  join(id: bigint, knownMembers: readonly Member[]): void {
    if (this.machines.has(id)) return;
    this.#addMachine(id, knownMembers);
    this.start(id);
  }

  /** Kills a member and never restarts it. */
  retire(id: bigint): void {
    const machine = this.machines.get(id);
    if (machine === undefined) return;
    machine.isRetired = true;
    this.crash(id, "kill");
  }

  #addMachine(id: bigint, knownMembers: readonly Member[]): SimMachine {
    const { timeline, rng } = this.#options;
    const machine = new SimMachine({ id, timeline, rng: rng.fork(), knownMembers });
    this.machines.set(id, machine);
    return machine;
  }

  #process(name: string): SimProcess {
    this.#processes += 1;
    return new SimProcess({ name, number: this.#processes, timeline: this.#options.timeline });
  }

  /** Handles a fatal error in a member. It is a violation unless the member's disk has failed. */
  #ended(machine: SimMachine, process: SimProcess, error: unknown, isExcused: boolean): void {
    if (process.isDead) return;
    const { onViolation, log } = this.#options;
    if (error instanceof Violation || !isExcused) {
      const stack = error instanceof Error ? error.stack : String(error);
      const violation = new Violation("no reason to end", `${machine.name} ended itself: ${stack}`);
      onViolation(error instanceof Violation ? error : violation);
      return;
    }
    log.note(`${machine.name} ended itself: ${errorMessage(error)}`);
    this.external.after(0, () => {
      if (machine.process !== process) return;
      // The disk's content is undefined after a failed write.
      this.crash(machine.id, "power");
      this.external.after(RESTART_MS, () => this.start(machine.id));
    });
  }

  #removed(machine: SimMachine, process: SimProcess): void {
    if (machine.isRetired) return;
    machine.isRetired = true;
    this.#options.log.note(`${machine.name} learnt that it is removed`);
    process.after(1000, () => this.stop(machine.id));
  }
}

function urlOf(id: bigint): string {
  return `http://${id.toString(16)}:2380`;
}
