import { Event } from "../../../../store/proto/gen/kv.ts";
import { WatchRequest, WatchResponse } from "../../../../store/proto/gen/rpc.ts";
import { Violation } from "../../../support/simulation/violation.ts";
import type { Span } from "../checks/history.ts";
import type { OpenStream } from "../runtime/caller.ts";
import type { Timer } from "../runtime/timeline.ts";
import { type ClientWorld, EndpointPicker } from "./client-context.ts";

/** The reconnect delay. */
const PAUSE_MS = 20;
/** The reconnect delay after an unreachable endpoint. */
const UNREACHABLE_PAUSE_MS = 200;

export interface WatchLoad {
  readonly span: Span;
  /** The time the client takes to consume each message. */
  readonly slownessMs: number;
  /** Typical time before it switches to another member. */
  readonly stayMs: number;
  /** The probability that it goes offline for about `stayMs` before it reconnects. */
  readonly offlineRate: number;
}

/**
 * A client that watches a range, moving between members and resuming after the last revision that it received. It
 * checks its events against the history: every revision must arrive in order, complete and exactly once.
 */
export class WatchClient {
  readonly #world: ClientWorld;
  readonly #load: WatchLoad;
  readonly #members: EndpointPicker;
  /** All lower revisions were received or compacted. */
  #next: number;
  /** The highest revision received, which may not be in the history yet. */
  #received = 0;
  #stream: OpenStream | undefined;
  #attempt = 0;
  /** Set while it waits to reconnect. */
  #pendingReconnect: { readonly timer: Timer; readonly reconnect: () => void } | undefined;
  #isEager = false;
  eventsReceived = 0;
  /** How often the revision to resume from had been compacted. */
  compactions = 0;

  constructor(world: ClientWorld, load: WatchLoad) {
    this.#world = world;
    this.#load = load;
    this.#members = new EndpointPicker(world);
    this.#next = 2;
  }

  /** Opens a watch stream, and reopens it whenever it ends. */
  start(): void {
    const { caller, rng } = this.#world;
    const { span, slownessMs, stayMs } = this.#load;
    this.#attempt += 1;
    const attempt = this.#attempt;
    const again = (pauseMs: number) => {
      if (attempt !== this.#attempt) return;
      this.#stream?.close();
      caller.process.cancel(leaving);
      this.#attempt += 1;
      this.#members.change();
      const isOffline = !this.#isEager && rng.chance(this.#load.offlineRate);
      const reconnect = () => {
        this.#pendingReconnect = undefined;
        this.start();
      };
      const timer = caller.process.after(rng.longTail(isOffline ? stayMs : pauseMs), reconnect);
      this.#pendingReconnect = { timer, reconnect };
    };
    const request = WatchRequest.fromPartial({
      requestUnion: {
        $case: "createRequest",
        value: {
          key: Buffer.from(span.start, "latin1"),
          rangeEnd: Buffer.from(span.end ?? "", "latin1"),
          startRevision: Math.max(this.#next, this.#received + 1),
          progressNotify: rng.chance(0.3),
        },
      },
    });
    const leaving = caller.process.after(rng.longTail(this.#isEager ? 1500 : stayMs), () => again(PAUSE_MS));
    this.#stream = caller.open(
      this.#members.get(),
      "/etcdserverpb.Watch/Watch",
      WatchRequest.encode(request).finish(),
      {
        onMessage: (bytes) => {
          const { isCanceled } = this.#take(bytes);
          if (isCanceled) again(PAUSE_MS);
        },
        onEnd: (code) => again(code === "unreachable" ? UNREACHABLE_PAUSE_MS : PAUSE_MS),
        slownessMs,
      },
    );
  }

  /** Called after the last fault. The client no longer goes offline, and switches members sooner. */
  reconnectEagerly(): void {
    this.#isEager = true;
    if (this.#pendingReconnect === undefined) return;
    this.#world.caller.process.cancel(this.#pendingReconnect.timer);
    this.#pendingReconnect.reconnect();
  }

  /** True if it has received every event in its range. */
  get isCurrent(): boolean {
    const { history } = this.#world;
    return history.nextIn(this.#load.span, this.#next, history.revision) === undefined;
  }

  describe(): string {
    return `watch of ${this.#load.span.start} at ${this.#next} of ${this.#world.history.revision}`;
  }

  #take(bytes: Uint8Array): { readonly isCanceled: boolean } {
    const response = WatchResponse.decode(Buffer.from(bytes));
    const { created, canceled: isCanceled } = response;
    if (created) return { isCanceled };
    const eventsReceived = response.events.map(({ kv }) => kv?.modRevision ?? 0);
    this.#received = Math.max(this.#received, ...eventsReceived);
    this.#world.history.whenApplied(this.#received, () => this.#verify(response));
    return { isCanceled };
  }

  /** Checks a response against the history. */
  #verify(response: WatchResponse): void {
    if (response.compactRevision > 0) this.#takeCompacted(response.compactRevision);
    if (response.canceled) return;
    const byRevision = Map.groupBy(response.events, ({ kv }) => kv?.modRevision ?? 0);
    for (const [revision, events] of byRevision) this.#takeRevision(revision, events);
    // A response without events is a progress notification.
    if (response.events.length === 0) this.#takeProgress(response.header?.revision ?? 0);
  }

  #takeCompacted(revision: number): void {
    if (revision <= this.#next) {
      throw new Violation(
        "watch complete",
        `what is below ${revision} is compacted, and a watch that goes on from ${this.#next} is refused`,
      );
    }
    this.#next = revision;
    this.compactions += 1;
  }

  #takeRevision(revision: number, events: readonly Event[]): void {
    const { history } = this.#world;
    const { span } = this.#load;
    if (revision < this.#next) {
      throw new Violation(
        "watch once",
        `revision ${revision} is told again or late, after ${this.#next - 1}`,
      );
    }
    const missed = history.nextIn(span, this.#next, revision - 1);
    if (missed !== undefined) {
      throw new Violation("watch complete", `revision ${missed} is left out before ${revision}`);
    }
    const expected = history.eventsOf(span, revision);
    const isWhole =
      expected.length === events.length &&
      events.every(
        (event, i) => Buffer.compare(Event.encode(event).finish(), expected[i] as Uint8Array) === 0,
      );
    if (!isWhole) {
      throw new Violation(
        "watch atomic",
        `revision ${revision} is told with ${events.length} events, it has ${expected.length} for ${span.start}`,
      );
    }
    this.#next = revision + 1;
    this.eventsReceived += events.length;
  }

  #takeProgress(revision: number): void {
    const { history } = this.#world;
    const missed = history.nextIn(this.#load.span, this.#next, revision);
    if (missed !== undefined) {
      throw new Violation(
        "watch complete",
        `progress is told at ${revision}, and revision ${missed} was not`,
      );
    }
    this.#next = Math.max(this.#next, revision + 1);
  }
}
