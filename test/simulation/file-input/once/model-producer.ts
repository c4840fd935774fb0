import { rejectWhenAborted, untilAborted } from "../../../../base/async/abort.ts";
import type { PositionWrite } from "../../../../kafka/records/committed-records.ts";
import type {
  Delivery,
  PositionedFile,
  Session,
  SessionLoss,
  SessionOptions,
  SessionState,
  ShippedFile,
  StagedChanges,
  TopicStatus,
  TransactionalSink,
} from "../../../../logagent/outputs/output.ts";
import { type ModelDelivery, reportRejected, toModelDelivery } from "../model-sink.ts";
import type { ModelLog } from "./model-log.ts";

export interface Lines extends ModelDelivery {
  readonly file: PositionedFile;
  /** They go to the dead letters, and their position is committed without them. */
  isRefused: boolean;
}

export interface Transaction {
  /** `asked`: its commit is on its way. `committed`: the answer is. */
  stage: "written" | "asked" | "committed";
  readonly deliveries: readonly Lines[];
  readonly staged: readonly StagedChanges[];
  readonly writes: readonly PositionWrite[];
}

type Abortable = { readonly signal: AbortSignal };

/** The transactional sink of one agent, as its port describes it. It moves only when its log is told to. */
export class ModelProducer implements TransactionalSink {
  readonly counts = { committed: 0, aborted: 0, fenced: 0, commitSeconds: 0 };
  state: SessionState = { kind: "closed", loss: undefined };
  /** Accepted and not acknowledged, in order. */
  deliveries: Lines[] = [];
  transaction: Transaction | undefined;
  readonly #log: ModelLog;
  #isClosed = false;
  readonly #staged = new Set<StagedChanges>();
  /** It stands for the session. */
  #lost: PromiseWithResolvers<SessionLoss> | undefined;
  #barrier: SessionOptions["barrier"];
  readonly #sessionOf = new WeakMap<ShippedFile, object | undefined>();

  constructor(log: ModelLog) {
    this.#log = log;
  }

  get inFlightBytes(): number {
    return this.deliveries.reduce((sum, { from, to }) => sum + to - from, 0);
  }

  /** Whether a transaction is open, or can begin. */
  get hasWork(): boolean {
    if (this.transaction !== undefined) return true;
    return this.deliveries.length + this.#staged.size > 0 && this.#barrier?.() === undefined;
  }

  async open({ signal, barrier }: SessionOptions): Promise<Session> {
    this.#barrier = barrier;
    this.#end({ kind: "opening", failure: undefined });
    if (!this.#log.isOpen) await this.#log.whenOpen({ signal });
    // The log has moved on to another agent, or to the positions of another agent ID.
    if (this.#isClosed) await rejectWhenAborted({ signal });
    const positions = await this.#log.fence(this, { signal });
    this.#lost = Promise.withResolvers();
    this.state = { kind: "open", failure: undefined };
    return { positions, lost: this.#lost.promise };
  }

  async deliver(offered: Delivery & { readonly file: PositionedFile }, options: Abortable): Promise<void> {
    const { file } = offered;
    if (!this.#sessionOf.has(file)) this.#sessionOf.set(file, this.#lost);
    await this.#log.whenOpen(options);
    if (this.#lost === undefined || this.#sessionOf.get(file) !== this.#lost)
      await untilAborted(new Promise(() => undefined), options);
    const delivery = { ...toModelDelivery<PositionedFile>(offered), isRefused: false };
    this.#log.delivered(this, delivery);
    this.deliveries.push(delivery);
  }

  stage(changes: StagedChanges): void {
    if (this.#lost !== undefined) this.#staged.add(changes);
  }

  abandon({ files }: { readonly files: readonly ShippedFile[] }): void {
    for (const file of files) this.#sessionOf.set(file, undefined);
    if (this.transaction?.deliveries.some(({ file }) => files.includes(file)) === true) {
      if (this.transaction.stage === "written") this.abort();
      else this.lose({ kind: "in-doubt", reason: "A task has ended during a commit." });
    }
    this.deliveries = this.deliveries.filter(({ file }) => !files.includes(file));
  }

  /** It takes so many of the oldest deliveries, and all staged changes, as committer.ts does. */
  begin(count: number): void {
    const deliveries = this.deliveries.slice(0, count);
    const staged = [...this.#staged];
    for (const changes of staged) this.#staged.delete(changes);
    const ends = new Map(deliveries.map(({ file, to }) => [file, to]));
    const writes = [
      ...staged.flatMap((changes) => changes.writes()),
      ...[...ends].flatMap(([file, to]) => file.positionAt(to)),
    ];
    this.transaction = { stage: "written", deliveries, staged, writes };
  }

  /** Its lines and changes go into a later transaction. */
  abort(): void {
    for (const changes of this.transaction?.staged ?? []) this.#staged.add(changes);
    this.transaction = undefined;
  }

  /** The answer to a commit arrives. */
  acknowledge(): void {
    const { deliveries = [], staged = [] } = this.transaction ?? {};
    this.transaction = undefined;
    this.deliveries = this.deliveries.filter((delivery) => !deliveries.includes(delivery));
    for (const changes of staged) changes.committed();
    for (const delivery of deliveries)
      if (delivery.isRefused) reportRejected(delivery);
      else delivery.file.acked(delivery.from, delivery.to, delivery.records.length);
  }

  lose(loss: SessionLoss): void {
    const lost = this.#lost;
    if (lost === undefined) return;
    this.#end({ kind: "closed", loss });
    lost.resolve(loss);
  }

  /** The model lets no time pass for it: all is committed at once, or nothing. */
  async flush(): Promise<void> {
    await this.#barrier?.();
    this.#log.settleAll();
  }

  topic(name: string): TopicStatus {
    return this.#log.topic(name);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#end({ kind: "closed", loss: undefined });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #end(state: SessionState): void {
    this.#log.left(this);
    this.state = state;
    this.#lost = undefined;
    this.transaction = undefined;
    this.deliveries = [];
    this.#staged.clear();
  }
}
