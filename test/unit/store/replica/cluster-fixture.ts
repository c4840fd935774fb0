import assert from "node:assert/strict";
import { pino } from "pino";
import type { Clock } from "../../../../base/async/clock.ts";
import type { Disk } from "../../../../base/fs/disk.ts";
import type { Random } from "../../../../base/random.ts";
import type { PeerTransport } from "../../../../store/peer/transport.ts";
import type { ConfChange } from "../../../../store/raft/conf-change.ts";
import { openReplica } from "../../../../store/replica/open-replica.ts";
import type { ReadyLoop } from "../../../../store/replica/ready-loop.ts";
import type { ReplicaLimits } from "../../../../store/replica/replica-limits.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";
import { MemoryDisk } from "../../../support/fakes/memory-disk.ts";
import { EMPTY_LIST, type ListImage, ListState } from "../../../support/raft/list-state.ts";
import { bootstrapEntries } from "../../../support/raft/no-peers.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import { ListSnapshots, recoverImage } from "./list-snapshots.ts";
import { MemoryNetwork } from "./memory-network.ts";
import { turns } from "./replica-fixture.ts";

const WAL = "/data/wal";
const SNAPSHOTS = "/data/snap";
const STEP_MS = 2;
/** Event loop iterations per step. A disk operation takes one. */
const TURNS = 4;

export const TICK_MS = 100;
export const ELECTION_MS = 10 * TICK_MS;

/** An in-process cluster with a simulated clock, network and disks. */
export class ClusterFixture implements AsyncDisposable {
  readonly clock = new ManualClock();
  readonly random: Random;
  readonly network: MemoryNetwork;
  readonly #members = new Map<bigint, Member>();
  readonly #limits: Partial<ReplicaLimits>;

  private constructor(seed: number, limits: Partial<ReplicaLimits>) {
    this.random = seededRandom(seed);
    this.network = new MemoryNetwork(this.clock, seededRandom(seed + 1));
    this.#limits = { tickMs: TICK_MS, segmentBytes: 8 * 1024, ...limits };
  }

  /** Starts members 1n to 3n. `prepare` is called for each before it starts. */
  static async open(
    options: {
      readonly seed?: number;
      readonly limits?: Partial<ReplicaLimits>;
      readonly prepare?: (member: Member, fixture: ClusterFixture) => void;
    } = {},
  ): Promise<ClusterFixture> {
    const fixture = new ClusterFixture(options.seed ?? 1, options.limits ?? {});
    for (const id of [1n, 2n, 3n]) {
      const member = fixture.#add(id, [1n, 2n, 3n]);
      options.prepare?.(member, fixture);
      await member.start();
    }
    return fixture;
  }

  /** Starts a joining member with an empty log. */
  async join(id: bigint): Promise<Member> {
    const member = this.#add(id, []);
    await member.start();
    return member;
  }

  /** Includes crashed and closed members. */
  get members(): readonly Member[] {
    return [...this.#members.values()];
  }

  get running(): readonly Member[] {
    return this.members.filter(({ isRunning }) => isRunning);
  }

  member(id: bigint): Member {
    const member = this.#members.get(id);
    assert.ok(member !== undefined, `there is a member ${id}`);
    return member;
  }

  /** The leader with the highest term, if any. */
  get leader(): Member | undefined {
    const leaders = this.running.filter(({ replica }) => replica.status.role === "leader");
    return leaders.sort((a, b) => b.replica.status.term - a.replica.status.term)[0];
  }

  get followers(): readonly Member[] {
    return this.running.filter((member) => member !== this.leader);
  }

  /** Waits for a leader that all running members follow. */
  async elected(): Promise<Member> {
    await this.until("a leader that all follow", () => {
      const { leader } = this;
      return leader !== undefined && this.running.every(({ replica }) => replica.status.leader === leader.id);
    });
    return this.leader as Member;
  }

  /** Waits until every running member has applied all committed entries, and asserts that their states match. */
  async settled(): Promise<readonly string[]> {
    await this.until("all have the same", () => {
      const commit = Math.max(...this.running.map(({ replica }) => replica.status.commit));
      return this.running.every(({ replica }) => replica.status.applied === commit);
    });
    const [first, ...others] = this.running.map(({ state }) => state.values);
    for (const other of others) assert.deepEqual(other, first);
    return first ?? [];
  }

  /** Advances simulated time. */
  async run(ms: number): Promise<void> {
    for (const endMs = this.clock.monotonicMs() + ms; this.clock.monotonicMs() < endMs;) await this.#step();
  }

  /** Advances time until the condition holds, and returns the elapsed time. Fails after `withinMs`. */
  async until(what: string, condition: () => boolean, withinMs = 20_000): Promise<number> {
    const sinceMs = this.clock.monotonicMs();
    while (!condition()) {
      const passedMs = this.clock.monotonicMs() - sinceMs;
      assert.ok(passedMs < withinMs, `${what}: not within ${withinMs} ms\n${this.describe()}`);
      await this.#step();
    }
    return this.clock.monotonicMs() - sinceMs;
  }

  /** Advances time until the promise settles. */
  async result<T>(promise: Promise<T>, withinMs?: number): Promise<T> {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await this.until("it is settled", () => isSettled, withinMs);
    return promise;
  }

  /** Partitions this member from all others. */
  isolate({ id }: Member): void {
    for (const other of this.members) if (other.id !== id) this.network.cut(id, other.id);
  }

  describe(): string {
    return this.running
      .map(({ id, replica, state, fatal }) => {
        const { role, term, leader, commit, applied, lastIndex } = replica.status;
        const log = `commit ${commit}, applied ${applied}, last ${lastIndex}`;
        return `${id}: ${role} of term ${term} under ${leader}, ${log}, ${state.values.length} values, ${fatal}`;
      })
      .join("\n");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.network.heal();
    await this.result(Promise.allSettled(this.running.map((member) => member.close())));
  }

  async #step(): Promise<void> {
    this.clock.advance(STEP_MS);
    this.network.deliver();
    await turns(TURNS);
  }

  #add(id: bigint, voters: readonly bigint[]): Member {
    const { clock, network, random } = this;
    const member = new Member({ id, voters, clock, network, random, limits: this.#limits });
    this.#members.set(id, member);
    return member;
  }
}

interface MemberOptions {
  readonly id: bigint;
  readonly voters: readonly bigint[];
  readonly clock: Clock;
  readonly network: MemoryNetwork;
  readonly random: Random;
  readonly limits: Partial<ReplicaLimits>;
}

interface Incarnation {
  readonly replica: ReadyLoop<ListState>;
  readonly snapshots: ListSnapshots;
  readonly ended: Promise<void>;
  end(): void;
}

/** A member's disk and flushed state image, and its replica while it runs. */
export class Member {
  readonly id: bigint;
  readonly disk = new MemoryDisk();
  readonly fatal: unknown[] = [];
  /** Wraps the disk at the next start. */
  wrapDisk: (disk: Disk) => Disk = (disk) => disk;
  /** Customizes the state at the next start. */
  prepareState: (state: ListState) => void = () => undefined;
  readonly #options: MemberOptions;
  #image: ListImage = EMPTY_LIST;
  #incarnation: Incarnation | undefined;
  /** The number of starts that had to finish an interrupted snapshot install. */
  recovered = 0;

  constructor(options: MemberOptions) {
    this.id = options.id;
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#incarnation !== undefined;
  }

  get replica(): ReadyLoop<ListState> {
    assert.ok(this.#incarnation !== undefined, `member ${this.id} runs`);
    return this.#incarnation.replica;
  }

  get state(): ListState {
    return this.replica.state;
  }

  /** Resolves when the current process ends. */
  get ended(): Promise<void> {
    assert.ok(this.#incarnation !== undefined, `member ${this.id} runs`);
    return this.#incarnation.ended;
  }

  get snapshots(): ListSnapshots {
    assert.ok(this.#incarnation !== undefined, `member ${this.id} runs`);
    return this.#incarnation.snapshots;
  }

  async start(): Promise<void> {
    assert.equal(this.#incarnation, undefined);
    const { id, voters, clock, network, random, limits } = this.#options;
    const disk = this.wrapDisk(this.disk.forProcess());
    const image = await recoverImage(disk, { wal: WAL, snapshots: SNAPSHOTS }, this.#image);
    if (image !== this.#image) this.recovered += 1;
    this.#image = image;
    const state = new ListState(image);
    this.prepareState(state);
    const snapshots = new ListSnapshots({ disk, folder: SNAPSHOTS, state });
    const processClock = new ProcessClock(clock);
    let end = () => processClock.end();
    let setPeers: PeerTransport["setPeers"] = () => undefined;
    const replica = await openReplica({
      disk,
      folder: WAL,
      clock: processClock,
      later: (work) => processClock.later(work),
      random: seededRandom(Math.floor(random.next() * 2 ** 32)),
      logger: pino({ level: "silent" }),
      clusterId: 0xc1n,
      memberId: id,
      firstEntries: bootstrapEntries(voters),
      snapshots,
      connect: (handler) => {
        const connected = network.connect(id, handler);
        setPeers = (peers) => connected.transport.setPeers(peers);
        end = () => {
          processClock.end();
          connected.end();
        };
        return connected.transport;
      },
      state,
      onMembers: () => {
        const { voters: all, votersOutgoing, learners, learnersNext } = state.confState;
        const ids = [...all, ...votersOutgoing, ...learners, ...learnersNext];
        // A member outside the configuration keeps its previous peers.
        if (ids.includes(id)) setPeers(new Map(ids.map((peer) => [peer, { peerUrls: [] }])));
      },
      onFatal: (error) => {
        if (!processClock.isOver) this.fatal.push(error);
      },
      limits,
    });
    this.#incarnation = { replica, snapshots, ended: processClock.ended, end };
  }

  /** Simulates a power loss, which may drop anything not synced or flushed. */
  crash(): void {
    const { image } = this.state;
    this.#image = image;
    this.#incarnation?.end();
    this.#incarnation = undefined;
    this.disk.crash({ random: this.#options.random });
  }

  /** Simulates a power loss during start(). */
  crashStart(): void {
    assert.equal(this.#incarnation, undefined);
    this.disk.crash({ random: this.#options.random });
  }

  async close(): Promise<void> {
    const incarnation = this.#incarnation;
    if (incarnation === undefined) return;
    await incarnation.replica.close();
    if (this.#incarnation !== incarnation) return;
    this.#image = incarnation.replica.state.image;
    incarnation.end();
    this.#incarnation = undefined;
  }

  /** Changes the configuration; resolves when this member has applied it. */
  async change(...changes: ConfChange["changes"]): Promise<void> {
    const { replica } = this;
    const requestId = replica.nextRequestId();
    const context = Buffer.alloc(8);
    context.writeBigUInt64BE(requestId);
    const signal = new AbortController().signal;
    await replica.proposeConfChange(requestId, { transition: "auto", changes, context }, { signal });
  }
}

/** A process's clock: no timer fires after the process has ended. */
class ProcessClock implements Clock {
  readonly #clock: Clock;
  readonly #over = Promise.withResolvers<void>();
  #isOver = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  end(): void {
    this.#isOver = true;
    this.#over.resolve();
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  get ended(): Promise<void> {
    return this.#over.promise;
  }

  later(work: () => void): void {
    setImmediate(() => {
      if (!this.#isOver) work();
    });
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  wallMs(): number {
    return this.#clock.wallMs();
  }

  async sleep(ms: number, options?: { readonly signal?: AbortSignal | undefined }): Promise<void> {
    await this.#clock.sleep(ms, options);
    if (this.#isOver) await new Promise(() => undefined);
  }
}
