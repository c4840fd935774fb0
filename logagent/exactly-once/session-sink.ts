import { rejectWhenAborted } from "../../base/async/abort.ts";
import { invariant } from "../../base/invariant.ts";
import type { PositionWrite } from "../../kafka/records/committed-records.ts";
import { AckTracker } from "../inputs/file/public.ts";
import type {
  Delivery,
  PositionedFile,
  Rejection,
  ShippedFile,
  Sink,
  StoppedTask,
  TopicStatus,
  TransactionalSink,
} from "../outputs/output.ts";
import type { Attempt, Mirror } from "./mirror.ts";

/** The sink for one session's tasks. Attaches a position to each file, and accepts nothing after the session ends. */
export class SessionSink implements Pick<Sink, "deliver" | "topic" | "abandon"> {
  /** The topics that this sink has delivered to. */
  readonly topics = new Set<string>();
  readonly #sink: TransactionalSink;
  readonly #mirror: Mirror;
  readonly #ended: AbortSignal;
  readonly #files = new WeakMap<ShippedFile, PositionedFile>();

  constructor(sink: TransactionalSink, mirror: Mirror, ended: AbortSignal) {
    this.#sink = sink;
    this.#mirror = mirror;
    this.#ended = ended;
  }

  get writer(): string {
    return this.#mirror.writer;
  }

  deliver(delivery: Delivery, options: { readonly signal: AbortSignal }): Promise<void> {
    // The next session may have started, and this task does not know its positions.
    if (this.#ended.aborted) return rejectWhenAborted(options);
    for (const topic of delivery.topics ?? [delivery.topic]) this.topics.add(topic);
    return this.#sink.deliver({ ...delivery, file: this.#positioned(delivery.file) }, options);
  }

  topic(name: string): TopicStatus {
    return this.#sink.topic(name);
  }

  abandon({ topics, files }: StoppedTask): void {
    const known = this.#ended.aborted ? [] : files.flatMap((file) => this.#files.get(file) ?? []);
    for (const topic of topics) this.topics.delete(topic);
    this.#sink.abandon({ topics, files: known });
  }

  #positioned(file: ShippedFile): PositionedFile {
    const known = this.#files.get(file);
    if (known !== undefined) return known;
    invariant(file instanceof AckTracker, "only the lines of files are shipped exactly once");
    const positioned = new PositionedLedger(file, this.#mirror);
    this.#files.set(file, positioned);
    return positioned;
  }
}

class PositionedLedger implements PositionedFile {
  readonly id: string;
  readonly ip: string;
  readonly partitionBy: string | undefined;
  readonly path: string;
  readonly #acks: AckTracker;
  readonly #mirror: Mirror;
  #attempt: { readonly to: number; readonly of: Attempt } | undefined;

  constructor(acks: AckTracker, mirror: Mirror) {
    this.id = acks.id;
    this.ip = acks.ip;
    this.partitionBy = acks.partitionBy;
    this.path = acks.path;
    this.#acks = acks;
    this.#mirror = mirror;
  }

  get entry(): string {
    return this.#acks.entry;
  }

  positionAt(to: number): readonly PositionWrite[] {
    this.#attempt = { to, of: this.#mirror.put(this.#acks.checkpoint, this.#acks.checkpointAt(to)) };
    return this.#attempt.of.writes;
  }

  acked(from: number, to: number, lines: number): void {
    this.#acks.acked(from, to, lines);
    this.#noteCommit();
  }

  rejected(from: number, to: number, lines: number, error: Rejection): void {
    this.#acks.rejected(from, to, lines, error);
    this.#noteCommit();
  }

  willReject(from: number, to: number, error: Rejection): void {
    this.#acks.willReject(from, to, error);
  }

  #noteCommit(): void {
    if (this.#attempt === undefined || this.#acks.ackedTo < this.#attempt.to) return;
    this.#attempt.of.committed();
    this.#attempt = undefined;
  }
}
