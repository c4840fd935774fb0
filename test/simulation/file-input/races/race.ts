import { getCallSites } from "node:util";
import type { Random } from "../../../../base/random.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";
import type { Inode } from "../inode.ts";
import { ModelLog } from "../once/model-log.ts";
import { pick } from "../plan.ts";
import { showAsWorld } from "../shown-stats.ts";
import { type FsWatcher, real, watchFs } from "../watched-fs.ts";
import { World } from "../world.ts";
import { Agents, type Folder } from "./agents.ts";
import { Host, type HostCall, type Rotation } from "./host.ts";
import { Reader } from "./reader.ts";

const LOG = "a.log";
const GLOBS = ["*.log", "*.log", "a.log", "*.log*"];
const COMPRESS = ["no", "at once", "at once", "delayed"] as const;
const TICKS_MS = [0, 4, 10];
const ROTATIONS_MAX = 5;
/** The chance that the agent is held up before a call about a file. */
const HOLD_UP_CHANCES = [0, 0.005, 0.02, 0.06];
/** The host makes so many calls meanwhile. */
const HOST_CALLS_MAX = 10;
const STEPS_MS = [5, 50, 250, 250, 1_000];
const DOWN_MS = [0, 300, 2_000, 8_000];
const FOLDERS: readonly Folder[] = ["kept", "kept", "lost", "stale"];
/** The chance of each fault in a step. */
const FAULT_CHANCES = [0, 0.02, 0.06];
const CALL_SITES = 10;
const END_STEPS_MAX = 90;
/** A search follows within this many steps after the last line. It must find nothing more. */
const QUIET_STEPS = 12;

/** An agent races logrotate. The host may make its next calls before any call of the agent. */
export class Race {
  readonly history: string[] = [];
  readonly reader = new Reader(this.history);
  readonly #clock = new ManualClock();
  readonly #random: Random;
  readonly #world: World;
  readonly #log: ModelLog<Reader>;
  readonly #agents: Agents;
  readonly #host: Iterator<HostCall, void>;
  readonly #faultChance: number;
  #holdUpChance = 0;
  /** The host's next call, and when it is due. Undefined: the host has ended. */
  #next: { readonly call: HostCall; readonly atMs: number } | undefined;
  #calls = 0;

  constructor(seed: number, folder: string) {
    const [random, clock, history] = [seededRandom(seed), this.#clock, this.history];
    this.#random = random;
    const rotation: Rotation = { copies: random.next() < 0.7, compress: this.#pick(COMPRESS) };
    const [glob, tickMs, isWide] = [this.#pick(GLOBS), this.#pick(TICKS_MS), random.next() < 0.3];
    const flushIntervalMs = seed % 2 === 0 ? 1_000 : 0;
    history.push(JSON.stringify({ ...rotation, glob, tickMs, isWide, flushIntervalMs }));
    const world = new World({ folder, wallMs: () => clock.wallMs(), tickMs, hasBirthTimes: true, lanes: [] });
    const log = new ModelLog(this.reader, random);
    const rotations = 1 + Math.floor(random.next() * ROTATIONS_MAX);
    const onLine = (line: string) => this.reader.wrote(line);
    const ofHost = {
      path: world.path(LOG),
      rotation,
      rotations,
      onLine,
      random: seededRandom(Number(random.uint64() >> 32n)),
    };
    this.#host = new Host({ world, ...ofHost }).calls();
    this.#agents = new Agents({
      world,
      log,
      glob,
      isWide,
      flushIntervalMs,
      clock,
      random,
      history,
      calls: () => this.#calls,
    });
    this.#world = world;
    this.#log = log;
    this.#faultChance = this.#pick(FAULT_CHANCES);
    watchFs(this.#watcher());
  }

  /** The faults begin when the topic knows the entry. Before that a lost data folder is a first start. */
  async run(): Promise<void> {
    await this.#agents.start("kept");
    await this.#calmStep();
    await this.#agents.backUp();
    this.#holdUpChance = this.#pick(HOLD_UP_CHANCES);
    this.#takeNextCall();
    while (this.#next !== undefined && this.reader.violation === undefined) await this.#step();
    this.#holdUpChance = 0;
    this.#log.open();
    if (this.#agents.life === undefined) await this.#start();
    for (let steps = 0, quiet = 0; steps < END_STEPS_MAX && quiet < QUIET_STEPS; steps += 1) {
      if (this.reader.violation !== undefined) return;
      await this.#calmStep();
      quiet = this.reader.hasAll ? quiet + 1 : 0;
    }
    this.reader.checkEnd();
  }

  async close(): Promise<void> {
    this.#holdUpChance = 0;
    await this.#agents.bury();
    watchFs(undefined);
    this.#world.close();
  }

  async #step(): Promise<void> {
    if (this.#agents.life === undefined) {
      await this.#agents.bury();
      this.#pass(this.#pick(DOWN_MS));
      await this.#start();
    }
    this.#pass(this.#pick(STEPS_MS));
    await this.#poll();
    if (this.#chance(0.7)) this.#log.settleAll();
    else this.#log.settle(this.#log.deliveries.length - 1);
    if (this.#chance(0.3)) this.#log.open();
    if (this.#chance(this.#faultChance)) this.#do("kill", () => this.#agents.kill());
    if (this.#chance(this.#faultChance)) this.#do("the brokers go", () => void this.#log.close());
    if (this.#chance(this.#faultChance / 3)) this.#do("lose session", () => this.#agents.loseSession());
    if (this.#chance(this.#faultChance)) await this.#agents.backUp();
    await this.#agents.life?.rest();
  }

  async #calmStep(): Promise<void> {
    this.#pass(1_000);
    await this.#poll();
    this.#log.settleAll();
  }

  async #poll(): Promise<void> {
    this.history.push(`  poll at ${this.#clock.monotonicMs()}`);
    await this.#agents.life?.poll();
    this.#agents.tellRecords();
  }

  async #start(): Promise<void> {
    const folder = this.#pick(FOLDERS);
    this.history.push(`start, and the data folder is ${folder}`);
    await this.#agents.start(folder);
  }

  /** The host goes on. In the agent's next turn, a commit, a look or a kill may come. */
  #holdUp(): void {
    this.#agents.tellRecords();
    this.history.push(`  held up in ${callers()}`);
    for (let left = 1 + Math.floor(this.#random.next() * HOST_CALLS_MAX); left > 0; left -= 1)
      this.#callHost();
    const [commits, looks, dies] = [this.#chance(0.5), this.#chance(0.5), this.#chance(this.#faultChance)];
    setImmediate(() => {
      if (commits) this.#log.settleAll();
      if (looks) void this.#agents.life?.source?.pollDuringScan();
      if (dies) this.#do("kill", () => this.#agents.kill());
    });
  }

  #pass(ms: number): void {
    const endMs = this.#clock.monotonicMs() + ms;
    while (this.#next !== undefined && this.#next.atMs <= endMs) this.#callHost();
    this.#clock.advance(endMs - this.#clock.monotonicMs());
  }

  #callHost(): void {
    if (this.#next === undefined) return;
    const { call, atMs } = this.#next;
    this.#clock.advance(atMs - this.#clock.monotonicMs());
    this.#do(`${atMs} ${call.what}`, call.act);
    this.#takeNextCall();
  }

  #takeNextCall(): void {
    const { done, value: call } = this.#host.next();
    this.#next = done === true ? undefined : { call, atMs: this.#clock.monotonicMs() + call.afterMs };
  }

  #watcher(): FsWatcher {
    const world = this.#world;
    const open = new Map<number, Inode>();
    return {
      beforeCall: (path) => {
        // Whether the agent asks for that depends on the races before this one.
        if (path?.startsWith("/proc/") === true) return;
        this.#calls += 1;
        if (this.#agents.life !== undefined && this.#chance(this.#holdUpChance)) this.#holdUp();
      },
      looked: (stats, path) => void showAsWorld(stats, path, world),
      opened: (fd) => {
        const inode = world.byRealIno(real.fstatSync(fd, { bigint: true }).ino);
        if (inode === undefined) return;
        open.set(fd, inode);
        inode.agentFds += 1;
      },
      closes: (fd) => {
        const inode = open.get(fd);
        if (inode === undefined) return;
        open.delete(fd);
        inode.agentFds -= 1;
        world.forgetGone();
      },
    };
  }

  #do(what: string, act: () => void): void {
    this.history.push(what);
    act();
  }

  #chance(share: number): boolean {
    return share > 0 && this.#random.next() < share;
  }

  #pick<T>(items: readonly T[]): T {
    return pick(items, this.#random.next());
  }
}

/** The functions of the agent that are about to make a call, the innermost first. */
function callers(): string {
  const sites = getCallSites(CALL_SITES).filter(
    ({ scriptName }) => scriptName.includes("/logagent/") && !scriptName.includes("/test/"),
  );
  return sites.map(({ functionName }) => functionName).join(" < ");
}
