import { pino } from "pino";
import type { Clock } from "../../../../base/async/clock.ts";
import type { Random } from "../../../../base/random.ts";
import type { Entry } from "../../../../conf/collect/entry.ts";
import type { AgentStatus } from "../../../../conf/diagnostics/agent-status.ts";
import { Session } from "../../../../logagent/control/session.ts";
import type { SessionDeps } from "../../../../logagent/control/session-deps.ts";
import { buildStatus } from "../../../../logagent/control/status/build-status.ts";
import { UNKNOWN_BACKLOG } from "../../../../logagent/inputs/stop-goal.ts";
import { type InputTask, NO_COUNTS } from "../../../../logagent/inputs/task.ts";
import { Supervisor } from "../../../../logagent/runtime/supervisor.ts";
import { MemoryDisk } from "../../../support/fakes/memory-disk.ts";
import { agentView, taskStatus } from "../../../unit/logagent/control/status/task-status.ts";
import { ProcessClock } from "../../shared/world-clock.ts";
import { Server } from "../identities/server.ts";
import type { History } from "../store/history.ts";
import { StoreLink } from "../store/store-link.ts";
import { harmOf } from "./lists.ts";
import { type HostSpec, ownKey, PREFIX } from "./oracle.ts";
import { type StoreTimeline, TaskInvariants } from "./task-invariants.ts";

const log = pino({ level: "silent" });
const DATA_DIR = "/data";
const DRAIN_MS_MAX = 2_000;
/** A "deadly" entry crashes the agent after this time, and systemd restarts it after the same delay. */
const DEATH_MS = 4_000;
/** A placeholder: a session never uses its machine. */
const MACHINE = new Server("any");

/** The host's view of the simulation. */
export interface Environment extends StoreTimeline {
  readonly clock: Clock;
  readonly random: Random;
  readonly store: History;
  /** Undefined while the store is offline. */
  readonly reachable: History | undefined;
  readonly isHealed: boolean;
  delayMs(): number;
  losesResponse(): boolean;
}

/** An agent process with the real config, status, lease and supervisor code. Tasks only report stats. */
interface Agent {
  readonly clock: ProcessClock;
  readonly link: StoreLink;
  readonly session: Session;
  readonly supervisor: Supervisor;
}

/** A machine of the fleet, with its disk and its agent. */
export class Host implements HostSpec {
  readonly ip: string;
  readonly groups: readonly string[];
  readonly invariants: TaskInvariants;
  /** Whether it runs the released version. Takes effect at the next start. */
  isLegacy: boolean;
  /** When its latest injected outage ends. */
  outageEndMs = Number.NEGATIVE_INFINITY;
  /** It has run a harmful entry at least once. */
  wasHarmed = false;
  readonly #world: Environment;
  readonly #disk = new MemoryDisk();
  #agent: Agent | undefined;
  #isCutOff = false;

  constructor({ ip, groups, isLegacy }: HostSpec, world: Environment) {
    this.ip = ip;
    this.groups = groups;
    this.isLegacy = isLegacy;
    this.#world = world;
    this.invariants = new TaskInvariants(this, world);
    this.#disk.turn = async () => undefined;
    void this.#disk.makeFolder(DATA_DIR);
  }

  start(): void {
    if (this.#agent !== undefined) return;
    this.#agent = this.#newAgent();
    this.#agent.session.run().catch((error) => this.#world.failed(error));
    this.checkLink();
  }

  /** Simulates SIGKILL. */
  kill(): void {
    if (this.#agent === undefined) return;
    this.invariants.killed();
    this.#agent.clock.freeze();
    this.#agent = undefined;
  }

  /** Simulates SIGTERM, which removes the status key immediately. */
  shutDown(): void {
    const { store } = this.#world;
    const lease = store.get(`${PREFIX}/${this.ip}/status`)?.lease;
    this.kill();
    if (lease !== undefined) store.revoke(lease);
  }

  cutOff(isCutOff: boolean): void {
    this.#isCutOff = isCutOff;
    this.checkLink();
  }

  checkLink(): void {
    this.#agent?.link.check();
  }

  #newAgent(): Agent {
    const world = this.#world;
    const { ip, groups, invariants } = this;
    const { random } = world;
    const clock = new ProcessClock(world.clock);
    const link = new StoreLink({
      name: ip,
      reach: () => (this.#isCutOff ? undefined : world.reachable),
      delayMs: () => world.delayMs(),
      losesResponse: () => world.losesResponse(),
      onConnected: () => session.connectionChanged({ kind: "connected", endpoint: "store" }),
      clock,
      random,
    });
    const stats = { sinkErrors: 0 };
    const supervisor = new Supervisor({
      startTask: (entry) => this.#startTask(entry, { clock, stats }),
      onConfig: (entries) => invariants.applied(entries),
      drainMs: 10_000,
      clock,
      log,
    });
    const view = agentView({
      ip,
      instance: { id: random.uint64().toString(16), host: ip, pid: 1 },
      startedAtMs: clock.wallMs(),
      nowMs: () => clock.wallMs(),
      config: () => session.config.state,
      tasks: () => supervisor.tasks.map(({ status }) => status),
      sinkErrors: () => stats.sinkErrors,
      hasIdentityConflict: () => session.status.hasConflict,
    });
    // Without `%s` in the key, the agent ignores groups and follows only that key, like the released version.
    const key = this.isLegacy ? ownKey(ip) : ownKey("%s");
    const store = { endpoints: ["store"], key, statusKey: `${PREFIX}/%s/status`, leaseSeconds: 30 };
    const deps: SessionDeps = {
      config: { ip, groups: [...groups], dataDir: DATA_DIR, allow: ["/var/log/**"], variables: {}, store },
      store: link,
      machine: MACHINE,
      supervisor,
      checkpoints: { renewIds: () => undefined, persisted: async () => undefined, failure: undefined },
      countsWithoutTask: () => NO_COUNTS,
      buildStatus: () => (this.isLegacy ? toReleasedFormat(buildStatus(view)) : buildStatus(view)),
      disk: this.#disk,
      clock,
      random,
      log,
    };
    const events = { onChange: () => undefined, onResync: () => undefined };
    const session: Session = new Session({ ip, partitionBy: ip }, deps, events);
    return { clock, link, session, supervisor };
  }

  #startTask(
    entry: Entry,
    agent: { readonly clock: Clock; readonly stats: { sinkErrors: number } },
  ): InputTask {
    const { clock, stats } = agent;
    const { path, topic } = entry;
    const stopping = new AbortController();
    const task = {
      entry,
      status: taskStatus({ path, topic }),
      catchUp: () => UNKNOWN_BACKLOG,
      stop: async () => {
        this.invariants.stopping(entry);
        stopping.abort("stopped");
        await clock.sleep(this.#world.random.next() * DRAIN_MS_MAX);
        this.invariants.stopped(entry);
      },
    };
    const harm = harmOf(topic);
    const doHarm = async () => {
      for (let ms = 1_000; ; ms += 1_000) {
        await clock.sleep(1_000, stopping);
        if (harm === "failing") stats.sinkErrors += 1;
        if (harm === "losing") task.status = { ...task.status, bytesLost: ms };
        if (harm === "lagging")
          task.status = { ...task.status, bytesBehind: ms * 1e4, oldestUnackedAgeMs: ms };
        if (harm === "deadly" && ms >= DEATH_MS && !this.#world.isHealed) return this.#crash();
      }
    };
    this.invariants.starting(entry);
    this.wasHarmed ||= harm !== undefined;
    if (harm !== undefined) doHarm().catch(() => undefined);
    return task;
  }

  async #crash(): Promise<void> {
    this.kill();
    await this.#world.clock.sleep(DEATH_MS);
    this.start();
  }
}

function toReleasedFormat(status: AgentStatus): AgentStatus {
  const { applied, failed } = status.config;
  const { sinkErrors: _, ...totals } = status.totals;
  const config = { applied, ...(failed && { failed: { revision: failed.revision, reason: failed.reason } }) };
  return { ...status, config, totals, knownFields: status.knownFields.filter((name) => name !== "off") };
}
