import type { Logger } from "../../base/log/logger.ts";
import type { AgentConfig } from "../../conf/agent/config.ts";
import { configOfSink, sinkNames } from "../../conf/agent/sinks.ts";
import { DEFAULT_SINK, qualifiedTopic, splitQualifiedTopic } from "../../conf/collect/sink-names.ts";
import { type Condition, problem } from "../../conf/diagnostics/problems.ts";
import type { NamespaceBytes } from "../inputs/shared/volume-meter.ts";
import type { EntryBacklog, StopGoal } from "../inputs/stop-goal.ts";
import { addCounts, type InputTask, NO_COUNTS, type TaskCounts, type TaskStatus } from "../inputs/task.ts";
import type { SinkObserver } from "../outputs/options.ts";
import type { TopicStatus, TransactionCounts } from "../outputs/output.ts";
import type { CheckpointStore } from "../state/checkpoints/checkpoint-store.ts";
import { Ledger } from "../state/losses/ledger.ts";
import type { LossRecord } from "../state/losses/loss.ts";
import { abandonedBuffers } from "./abandoned-buffers.ts";
import { openFilesLimit } from "./open-files-limit.ts";
import { openSinkRuntime, type SinkRuntime, type SinkRuntimeDeps } from "./sink-runtime.ts";
import type { Supervisor } from "./supervisor.ts";

export interface SinkRuntimesDeps
  extends Omit<SinkRuntimeDeps, "name" | "observer" | "ledger" | "otherSinks"> {
  readonly observerOf: (name: string) => Omit<SinkObserver, "onGone" | "onOpenFile">;
}

/** What the config watch controls. */
export interface SinkControls {
  readonly supervisor: Pick<Supervisor, "apply" | "stopAll" | "renewIds" | "settled">;
  readonly checkpoints: Pick<CheckpointStore, "renewIds" | "persisted" | "failure">;
}

/** The sinks' part of the agent's status. */
export interface SinksView {
  tasks(): readonly TaskStatus[];
  topic(name: string): TopicStatus;
  /** Undefined until an exactly-once entry has started. */
  transactions?(): TransactionCounts | undefined;
  /** The error message of the last checkpoint write, if it failed. */
  checkpointFailure(): string | undefined;
  /** The checkpoints were corrupt at startup, so every file is read again. */
  readonly hasLostCheckpoints: boolean;
  readonly ledger: Pick<Ledger, "gaps" | "isOpen">;
  /** The last loss records, newest first. The ledger says which are open. */
  newestLosses(): readonly LossRecord[];
  /** The bytes lost in the last day, also in earlier runs. */
  recentBytesLost(): number;
  /** Lines that a rate limit skipped and that can no longer be sent, since the agent started. */
  skippedLinesLost(): number;
  /** Since the agent started. Each sink has its own queue. */
  inotifyOverflows(): number;
  /** What the running tasks don't count: the counts of ended tasks, and losses of files that no task owned any more. */
  countsWithoutTask(): TaskCounts;
  /** Lines that the sink has accepted and that are not acknowledged. */
  inFlight(): InFlight;
  /** The volume of pod logs since the agent started. */
  namespaces(): readonly {
    readonly sink: string;
    readonly namespace: string;
    readonly bytes: NamespaceBytes;
  }[];
}

interface InFlight {
  /** Bytes as they are in the files. */
  readonly inFlightBytes: number;
  /** Memory charged for them, framing included. */
  readonly heldBytes: number;
  /** Reading pauses when `heldBytes` reaches this. It varies, because `memory.max` may lower it. */
  readonly limitBytes: number;
}

/** A task, as queries see it. */
type TaskView = Omit<InputTask, "stop" | "catchUp">;

/**
 * All sinks of an agent, presented as one. Outside this class, a topic of a further sink is called `SINK/TOPIC`, so
 * that statuses and metrics tell the clusters apart.
 */
export class SinkRuntimes implements AsyncDisposable {
  /** Aborted with a DeliveryError if a sink is stdout and its reader goes away. */
  readonly gone: AbortSignal;
  readonly #all: readonly SinkRuntime[];
  readonly #resources: AsyncDisposableStack;

  private constructor(all: readonly SinkRuntime[], gone: AbortSignal, resources: AsyncDisposableStack) {
    this.gone = gone;
    this.#all = all;
    this.#resources = resources;
  }

  /** Throws as {@link openSinkRuntime} does. */
  static async open(config: AgentConfig, { observerOf, ...deps }: SinkRuntimesDeps): Promise<SinkRuntimes> {
    await using resources = new AsyncDisposableStack();
    const names = sinkNames(config);
    const shared = withDividedLimits(config, names.length, deps.log);
    const gone = new AbortController();
    const all: SinkRuntime[] = [];
    const ledger = new Ledger();
    for (const name of names) {
      const log = name === DEFAULT_SINK ? deps.log : deps.log.child({ sink: name });
      const observer: SinkObserver = {
        ...observerOf(name),
        onGone: (error) => gone.abort(error),
        onOpenFile: (topic) => deps.own.addTopics([topic]),
      };
      const otherSinks = () => all.filter((one) => one.name !== name);
      const parts = { ...deps, name, log, observer, ledger, otherSinks };
      all.push(resources.use(await openSinkRuntime(configOfSink(shared, name), parts)));
    }
    return new SinkRuntimes(all, gone.signal, resources.move());
  }

  get all(): readonly SinkRuntime[] {
    return this.#all;
  }

  get ledger(): Ledger {
    return this.#all[0]!.ledger;
  }

  get controls(): SinkControls {
    const supervisors = this.#all.map(({ supervisor }) => supervisor);
    const stores = this.#all.map(({ checkpoints }) => checkpoints);
    return {
      supervisor: {
        apply: (entries, sender) => forEach(supervisors, (one) => one.apply(entries, sender)),
        stopAll: () => forEach(supervisors, (one) => one.stopAll()),
        renewIds: () => forEach(supervisors, (one) => one.renewIds()),
        settled: async () => void (await Promise.all(supervisors.map((one) => one.settled()))),
      },
      checkpoints: {
        renewIds: (isExempt) => forEach(stores, (one) => one.renewIds(isExempt)),
        persisted: async () => void (await Promise.all(stores.map((one) => one.persisted()))),
        get failure() {
          return stores.find(({ failure }) => failure !== undefined)?.failure;
        },
      },
    };
  }

  get view(): SinksView {
    const all = this.#all;
    const { checkpoints } = this.controls;
    return {
      tasks: () =>
        all.flatMap(({ name, supervisor }) => supervisor.statuses.map((one) => qualified(one, name))),
      topic: (name) => this.topic(name),
      transactions: () => {
        const counts = all.flatMap(({ exactlyOnce }) => exactlyOnce.sink?.counts ?? []);
        return counts.length === 0
          ? undefined
          : sums(counts, "committed", "aborted", "fenced", "commitSeconds");
      },
      checkpointFailure: () => checkpoints.failure,
      hasLostCheckpoints: all.some((one) => one.checkpoints.lostEverything),
      ledger: this.ledger,
      newestLosses: () =>
        all.flatMap((one) => one.checkpoints.newestLosses).sort((a, b) => b.noticedAtMs - a.noticedAtMs),
      recentBytesLost: () => all.reduce((sum, one) => sum + one.checkpoints.recentBytesLost, 0),
      skippedLinesLost: () => all.reduce((sum, one) => sum + one.checkpoints.skips.linesLost, 0),
      inotifyOverflows: () => all.reduce((sum, one) => sum + (one.scheduler.watcher?.overflows ?? 0), 0),
      countsWithoutTask: () =>
        all
          .flatMap((one) => [
            one.supervisor.endedCounts,
            { ...NO_COUNTS, ...one.checkpoints.lossesWithoutTask },
          ])
          .reduce(addCounts, NO_COUNTS),
      namespaces: () =>
        all.flatMap(({ name: sink, meter }) =>
          [...meter.namespaces].map(([namespace, bytes]) => ({ sink, namespace, bytes })),
        ),
      inFlight: () =>
        sums(
          all.map(({ sink }) => sink),
          "inFlightBytes",
          "heldBytes",
          "limitBytes",
        ),
    };
  }

  /** An entry has one task for each of its sinks. */
  get tasks(): readonly TaskView[] {
    return this.#all.flatMap(({ name, supervisor }) =>
      supervisor.tasks.map((task) => ({
        entry: task.entry,
        get status() {
          return qualified(task.status, name);
        },
        files: () => task.files?.() ?? [],
        rotatedFiles: () => task.rotatedFiles?.() ?? [],
      })),
    );
  }

  get linesAcked(): number {
    return this.#all.reduce((sum, { supervisor }) => sum + supervisor.linesAcked, 0);
  }

  get hadUncleanShutdown(): boolean {
    return this.#all.some(({ checkpoints }) => checkpoints.hadUncleanShutdown);
  }

  /** One for each code, because a status has one flag for each. */
  get conditions(): readonly Condition[] {
    const all = this.#all.flatMap(({ sink, exactlyOnce }) => [...sink.conditions, ...exactlyOnce.conditions]);
    all.push(...lostSkipsConditions(this.#all));
    return all.filter(({ code }, index) => all.findIndex((one) => one.code === code) === index);
  }

  topic(qualifiedName: string): TopicStatus {
    const { sink, topic } = splitQualifiedTopic(qualifiedName);
    return this.#all.find(({ name }) => name === sink)?.topic(topic) ?? { kind: "unknown" };
  }

  /** Applies new limits to the running agent, divided equally. A lower limit deletes nothing. */
  setDeletedFiles(options: AgentConfig["deletedFiles"]): void {
    for (const runtime of this.#all) runtime.setDeletedFiles(dividedDeletedFiles(options, this.#all.length));
  }

  /** Divides the memory for in-flight lines equally. */
  limitInFlight(bytes: number): void {
    for (const runtime of this.#all) runtime.limitInFlight(Math.ceil(bytes / this.#all.length));
  }

  /** From now on, `catchUp()` works toward this goal. */
  pursue(goal: StopGoal): void {
    for (const runtime of this.#all) runtime.pursue(goal);
  }

  /** See `InputTask`. */
  catchUp(): readonly EntryBacklog[] {
    return this.#all.flatMap(({ supervisor }) => supervisor.catchUp());
  }

  /** Stops all tasks, and waits for acknowledgments until the signal is aborted. Resolves with what they have left behind. */
  async drain(options: { readonly signal: AbortSignal }): Promise<readonly EntryBacklog[]> {
    const buffered = abandonedBuffers(this.#all);
    const ofSinks = await Promise.all(
      this.#all.map(async ({ supervisor, exactlyOnce }) => {
        const backlogs = await supervisor.close(options);
        await exactlyOnce.close(options);
        return backlogs;
      }),
    );
    return [...ofSinks.flat(), ...buffered];
  }

  /** Closes the sinks and writes the checkpoints. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}

function lostSkipsConditions(all: readonly SinkRuntime[]): readonly Condition[] {
  const lost = all.flatMap(({ checkpoints, ledger }) =>
    checkpoints.skips
      .recentlyLost()
      .filter(({ path, lostAtMs }) => ledger.isOpen({ path, noticedAtMs: lostAtMs })),
  );
  const [newest] = lost.sort((a, b) => b.lostAtMs - a.lostAtMs);
  if (newest === undefined) return [];
  return [problem("skipped-lines-lost", { lines: sums(lost, "lostLines").lostLines, path: newest.path })];
}

/** The limits are for the whole agent. A fixed share each keeps a sink that is down from using up the others'. */
function withDividedLimits(config: AgentConfig, sinks: number, log: Logger): AgentConfig {
  const share = (limit: number) => Math.max(1, Math.floor(limit / sinks));
  const { limit, warning } = openFilesLimit(config.openFilesMax);
  if (warning !== undefined) log.warn({ warning }, "config warning");
  return {
    ...config,
    openFilesMax: share(limit),
    memory: { ...config.memory, maxInFlightBytes: share(config.memory.maxInFlightBytes) },
    deletedFiles: dividedDeletedFiles(config.deletedFiles, sinks),
  };
}

function dividedDeletedFiles(
  { maxHeldBytes, maxBufferBytes }: AgentConfig["deletedFiles"],
  sinks: number,
): AgentConfig["deletedFiles"] {
  return {
    maxBufferBytes: Math.floor(maxBufferBytes / sinks),
    ...(maxHeldBytes !== undefined && { maxHeldBytes: Math.floor(maxHeldBytes / sinks) }),
  };
}

function qualified(status: TaskStatus, sink: string): TaskStatus {
  if (sink === DEFAULT_SINK) return status;
  const topics = status.topics.map((topic) => qualifiedTopic({ sink, topic }));
  return { ...status, topic: qualifiedTopic({ sink, topic: status.topic }), topics };
}

function forEach<Item>(items: readonly Item[], act: (item: Item) => void): void {
  for (const item of items) act(item);
}

function sums<Name extends string>(
  items: readonly Readonly<Record<NoInfer<Name>, number>>[],
  ...names: readonly Name[]
): Record<Name, number> {
  const totals = names.map((name) => [name, items.reduce((sum, item) => sum + item[name], 0)]);
  return Object.fromEntries(totals);
}
