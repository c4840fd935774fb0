import { EventEmitter } from "node:events";
import { pino } from "pino";
import type { Clock } from "../../../../base/async/clock.ts";
import type { Random } from "../../../../base/random.ts";
import type { Entry } from "../../../../conf/collect/entry.ts";
import { ConfigWatcher } from "../../../../logagent/control/config-watcher.ts";
import type { SessionHandlers } from "../../../../logagent/control/session-deps.ts";
import { buildStatus } from "../../../../logagent/control/status/build-status.ts";
import type { ConnectionEvents } from "../../../../logagent/control/store-client.ts";
import { UNKNOWN_BACKLOG } from "../../../../logagent/inputs/stop-goal.ts";
import { NO_COUNTS, type Sender } from "../../../../logagent/inputs/task.ts";
import { Supervisor } from "../../../../logagent/runtime/supervisor.ts";
import { NO_BYTES } from "../../../../logagent/state/checkpoints/checkpoint.ts";
import { CheckpointStore } from "../../../../logagent/state/checkpoints/checkpoint-store.ts";
import { checkInvariant } from "../../../support/simulation/violation.ts";
import { agentView, taskStatus } from "../../../unit/logagent/control/status/task-status.ts";
import type { History } from "../store/history.ts";
import { StoreLink } from "../store/store-link.ts";
import { DATA_DIR, type Server } from "./server.ts";

const log = pino({ level: "silent" });
/** The fraction of requests, responses and watch events that are delayed by one second. */
const SLOW_SHARE = 0.1;

/** The agent's view of the simulation. */
export interface Environment {
  readonly clock: Clock;
  readonly random: Random;
  readonly store: History;
  shipped(line: {
    readonly pos: string;
    readonly text: string;
    readonly server: Server;
    readonly sender: Sender;
  }): void;
  renewed(server: Server): void;
  failed(error: unknown): void;
}

/** An agent process with the real identity, config, status, supervisor and checkpoint code. Tasks only count lines. */
export class SimAgent {
  readonly server: Server;
  readonly watcher: ConfigWatcher;
  readonly link: StoreLink;
  readonly #parts: Parts;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;

  private constructor(parts: Parts) {
    this.#parts = parts;
    ({ server: this.server, watcher: this.watcher, link: this.link } = parts);
    this.#running = parts.watcher
      .watch(parts.handlers, this.#stop.signal)
      .catch((error) => parts.fleet.failed(error));
  }

  static async start(server: Server, fleet: Environment): Promise<SimAgent> {
    const { random } = fleet;
    const process = { isDead: false, bytesRead: 0, hasDrained: false };
    // A dead process never wakes up.
    const unlessDead = () => (process.isDead ? new Promise<void>(() => undefined) : undefined);
    const clock: Clock = {
      monotonicMs: () => fleet.clock.monotonicMs(),
      wallMs: () => fleet.clock.wallMs() + server.wallOffsetMs,
      sleep: (ms, options) => fleet.clock.sleep(ms, options).finally(unlessDead),
    };
    const disk = server.disk.forProcess();
    const checkpoints = await CheckpointStore.open({
      folder: `${DATA_DIR}/checkpoints`,
      disk,
      clock,
      random,
      logger: log,
    });
    const tasks = new Set<Task>();
    const supervisor = newSupervisor(tasks, { clock, random });
    const renewIds = checkpoints.renewIds.bind(checkpoints);
    checkpoints.renewIds = (isExempt) => {
      checkInvariant("no task runs while ids are renewed", tasks.size === 0, () => server.name);
      fleet.renewed(server);
      renewIds(isExempt);
    };
    const connection: ConnectionEvents = new EventEmitter();
    const link = new StoreLink({
      name: server.name,
      delayMs: () => (random.next() < SLOW_SHARE && !server.hasFastLink ? 1_000 : 0),
      reach: () => (server.isCutOff || server.address === undefined ? undefined : fleet.store),
      hidesChange: () => server.hasProxy,
      onConnected: () => connection.emit("state", { kind: "connected", endpoint: "store" }),
      clock,
      random,
    });
    const instance = { id: random.uint64().toString(16), host: server.name, pid: 1 };
    const store = {
      endpoints: ["store"],
      key: "/logagent/%s/collect_config",
      statusKey: "/logagent/%s/status",
      leaseSeconds: 30,
    };
    const watcher = await ConfigWatcher.open({
      config: { ip: server.ip, groups: [], dataDir: DATA_DIR, allow: ["/**"], variables: {}, store },
      store: link,
      machine: server,
      connection,
      disk,
      clock,
      random,
      log,
    });
    const handlers = {
      supervisor,
      checkpoints,
      countsWithoutTask: () => ({ ...NO_COUNTS, bytesRead: process.hasDrained ? process.bytesRead : 0 }),
      buildStatus: () =>
        buildStatus(
          agentView({
            ip: watcher.session?.ip ?? "",
            address: watcher.otherAddress,
            instance,
            tasks: () => (process.hasDrained ? [] : [taskStatus({ bytesRead: process.bytesRead })]),
            nowMs: clock.wallMs,
            config: () => watcher.state,
            hasIdentityConflict: () => watcher.session?.hasConflict === true,
            conditions: () => watcher.conditions,
          }),
        ),
    };
    link.check();
    return new SimAgent({ handlers, server, fleet, watcher, link, supervisor, checkpoints, tasks, process });
  }

  get tasks(): readonly Task[] {
    return [...this.#parts.tasks];
  }

  get checkpoints(): CheckpointStore {
    return this.#parts.checkpoints;
  }

  ship(): void {
    const { checkpoints, fleet, server, process } = this.#parts;
    checkInvariant("a line has one task", this.tasks.length <= 1, () => server.name);
    const [task] = this.tasks;
    if (task === undefined) return;
    const { path, topic } = task.entry;
    const file = { dev: 1n, ino: 1n, birthtimeNs: 1n };
    const record =
      checkpoints.find(file)[0] ??
      checkpoints.create({
        ...file,
        path,
        entry: path,
        topic,
        fingerprint: NO_BYTES,
        offset: 0,
        tail: NO_BYTES,
        seen: 0,
        seenAtMs: fleet.clock.wallMs(),
      });
    while (record.offset < server.lines) {
      fleet.shipped({
        pos: `${record.id}:${record.offset}`,
        text: server.textOf(record.offset),
        server,
        sender: task.sender,
      });
      // A line uses its `pos` even if it is never acknowledged.
      process.bytesRead += 1;
      const offset = record.offset + 1;
      checkpoints.update(record, { ...record, offset, seen: offset });
    }
  }

  kill(): void {
    this.#parts.process.isDead = true;
  }

  /** Stops as on SIGTERM. The caller must advance the clock meanwhile. */
  async stop(): Promise<void> {
    const { signal } = new AbortController();
    this.#stop.abort(new Error("stopped"));
    await this.#parts.supervisor.close({ signal });
    await this.#running;
    this.#parts.process.hasDrained = true;
    await this.watcher.close(signal);
    await this.#parts.checkpoints.close();
  }
}

interface Task {
  readonly entry: Entry;
  readonly sender: Sender;
}

interface Parts {
  readonly handlers: SessionHandlers;
  readonly server: Server;
  readonly fleet: Environment;
  readonly watcher: ConfigWatcher;
  readonly link: StoreLink;
  readonly supervisor: Supervisor;
  readonly checkpoints: CheckpointStore;
  readonly tasks: ReadonlySet<Task>;
  readonly process: { isDead: boolean; bytesRead: number; hasDrained: boolean };
}

function newSupervisor(
  tasks: Set<Task>,
  { clock, random }: Pick<Environment, "clock" | "random">,
): Supervisor {
  const nothing = () => undefined;
  const startTask = (entry: Entry, sender: Sender) => {
    const task = { entry, sender };
    tasks.add(task);
    return {
      entry,
      status: taskStatus(),
      catchUp: () => UNKNOWN_BACKLOG,
      stop: () => clock.sleep(random.next() * 3_000).then(() => void tasks.delete(task)),
    };
  };
  return new Supervisor({
    startTask,
    onConfig: nothing,
    drainMs: 10_000,
    clock,
    log,
  });
}
