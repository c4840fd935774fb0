import { backoffMs } from "../../base/async/backoff.ts";
import { sleepUnlessAborted } from "../../base/async/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import { LogRateLimiter } from "../../base/log/rate-limiter.ts";
import { idText } from "../raft/id-text.ts";
import type { Message } from "../raft/types.ts";
import { dialPeer } from "./dial.ts";
import { type DialBack, isRefusedByPeer } from "./dial-back.ts";
import type { FrameChannel } from "./frame-channel.ts";
import { type ConnectionKind, PeerRefusal, type Refusal } from "./handshake.ts";
import { MessageLink } from "./message-link.ts";
import type { PeerContext, PeerCounters } from "./peer-context.ts";
import { PeerError } from "./peer-error.ts";

interface Attempt {
  readonly url: string;
  /** How long the connection lasted. Undefined if it was never established. */
  readonly uptimeMs: number | undefined;
  readonly error: unknown;
}

/** State shared by all connections of one peer. */
interface SharedState {
  readonly counters: PeerCounters;
  readonly dialBack: DialBack;
  /** Called when the peer, reached at `url`, requests a dial-back. */
  readonly onDialBack: (kind: ConnectionKind, url: string) => void;
}

/**
 * The outbound message connection to one peer, redialled whenever it is lost. If none of the peer's URLs is reachable,
 * the peer is asked to dial back.
 */
export class PeerConnection {
  readonly #id: bigint;
  readonly #context: PeerContext;
  readonly #counters: PeerCounters;
  readonly #shared: SharedState;
  readonly #stopping = new AbortController();
  readonly #logLimits: LogRateLimiter;
  #urls: readonly string[];
  #urlTurn = 0;
  /** Consecutive failed dials. */
  #failedDials = 0;
  #link: MessageLink | undefined;
  #linkedAtMs = 0;
  /** Whether the handler has been notified that the peer is unreachable. */
  #isReported = false;
  #backoff = new AbortController();
  #running: Promise<void> | undefined;

  constructor(
    peer: { readonly id: bigint; readonly peerUrls: readonly string[] },
    context: PeerContext,
    shared: SharedState,
  ) {
    this.#id = peer.id;
    this.#urls = peer.peerUrls;
    this.#context = context;
    this.#counters = shared.counters;
    this.#shared = shared;
    const { clock, limits } = context;
    this.#logLimits = new LogRateLimiter({ clock, intervalMs: limits.errorLogMs });
  }

  /** Starts dialling. Idempotent. */
  start(): void {
    this.#running ??= this.#run();
  }

  get urls(): readonly string[] {
    return this.#urls;
  }

  get isActive(): boolean {
    return this.#link?.isActive ?? false;
  }

  /** Whether the connection has been up for at least `ms`. */
  isActiveFor(ms: number): boolean {
    return this.isActive && this.#context.clock.monotonicMs() - this.#linkedAtMs >= ms;
  }

  get waitingBytes(): number {
    return this.#link?.outbox.bytes ?? 0;
  }

  /** Queues or drops a message. Never blocks. */
  send(message: Message): void {
    const outcome = this.#link?.isActive ? this.#link.outbox.offer(message) : undefined;
    if (outcome === "taken") return;
    this.#counters.droppedMessages += 1;
    if (outcome === "tooLarge")
      this.#log("error", "message exceeds the peer message size limit", { kind: message.kind });
    this.#reportUnreachable();
  }

  /** Reconnects if the URLs have changed. */
  setUrls(urls: readonly string[]): void {
    if (urls.length === this.#urls.length && urls.every((url, index) => url === this.#urls[index])) return;
    this.#urls = urls;
    this.#urlTurn = 0;
    this.#failedDials = 0;
    this.#link?.channel.destroy(new PeerError("EPEERCLOSED", "The peer's URLs have changed"));
    this.wake();
  }

  /** Cuts the backoff short. Called when the peer is known to be alive. */
  wake(): void {
    this.#backoff.abort();
  }

  /** Flushes for up to `closeMs`, then closes. Idempotent. */
  async close(): Promise<void> {
    const link = this.#link;
    this.#stopping.abort();
    this.wake();
    const timer = setTimeout(
      () => link?.channel.destroy(new PeerError("EPEERCLOSED", "Connection was closed by this member")),
      this.#context.limits.closeMs,
    );
    await link?.outbox.flushed();
    link?.channel.end();
    await this.#running;
    clearTimeout(timer);
  }

  async #run(): Promise<void> {
    const { limits, random } = this.#context;
    const { signal } = this.#stopping;
    for (let failures = 0; !signal.aborted;) {
      const attempt = await this.#attempt(signal);
      if (signal.aborted) return;
      const isStable = attempt.uptimeMs !== undefined && attempt.uptimeMs >= limits.stableMs;
      if (isStable) this.#logLimits.reset();
      this.#onFailure(attempt);
      this.#reportUnreachable();
      failures = isStable ? 0 : failures + 1;
      await this.#backOff(backoffMs(failures, limits.backoff, random));
    }
  }

  /** Runs one connection from dial to close. */
  async #attempt(signal: AbortSignal): Promise<Attempt> {
    const urls = this.#urls;
    const url = urls[this.#urlTurn % urls.length] ?? "";
    try {
      const { channel, dialError } = await this.#connect(url, signal);
      const isDialledBack = dialError !== undefined;
      this.#shared.dialBack.isPreferred = isDialledBack;
      if (isDialledBack) this.#log("warn", DIALLED_BACK, { url, reason: dialError, remote: channel.remote });
      else this.#log("info", "established connection with peer", { url });
      // The URLs may have changed during the dial.
      if (isDialledBack ? urls !== this.#urls : !this.#urls.includes(url))
        channel.destroy(new PeerError("EPEERCLOSED", "The peer's URLs have changed"));
      const error = await this.#serve(channel, isDialledBack ? undefined : url);
      return { url, uptimeMs: this.#context.clock.monotonicMs() - this.#linkedAtMs, error };
    } catch (error) {
      return { url, uptimeMs: undefined, error };
    }
  }

  /** `dialError` is set if the peer had to dial back. Rejects with the dial's error. */
  async #connect(
    url: string,
    signal: AbortSignal,
  ): Promise<{ readonly channel: FrameChannel; readonly dialError?: string }> {
    try {
      const peer = { id: this.#id, url, kind: "messages" } as const;
      const channel = await dialPeer(this.#context, peer, { meter: this.#counters, signal });
      this.#failedDials = 0;
      return { channel };
    } catch (error) {
      this.#urlTurn += 1;
      this.#failedDials += 1;
      if (this.#failedDials < this.#urls.length || isRefusedByPeer(error)) throw error;
      const channel = await this.#shared.dialBack
        .request("messages", { signal })
        .catch(() => Promise.reject(error));
      return { channel, dialError: errorMessage(error) };
    }
  }

  /** `url` is where this member dialled the peer. Without one, it cannot offer to dial back. */
  async #serve(channel: FrameChannel, url: string | undefined): Promise<Error> {
    const link = new MessageLink(channel, {
      context: this.#context,
      counters: this.#counters,
      onRoom: () => {
        this.#isReported = false;
      },
      onDialBack: url === undefined ? undefined : (kind) => this.#shared.onDialBack(kind, url),
    });
    this.#link = link;
    this.#linkedAtMs = this.#context.clock.monotonicMs();
    this.#isReported = false;
    if (this.#stopping.signal.aborted) channel.end();
    const reason = await link.ended;
    this.#link = undefined;
    return reason;
  }

  #onFailure({ url, uptimeMs, error }: Attempt): void {
    const fields = { url, reason: errorMessage(error) };
    if (error instanceof PeerRefusal) {
      this.#log("warn", REFUSED[error.reason], fields);
      if (error.reason === "removed") this.#context.onRemoved();
    } else {
      this.#log(
        "warn",
        uptimeMs === undefined ? "cannot reach peer, trying again" : "lost connection with peer",
        fields,
      );
    }
  }

  #log(level: "info" | "warn" | "error", message: string, fields: object): void {
    const suppressed = this.#logLimits.admit(message);
    if (suppressed === undefined) return;
    this.#context.logger[level]({ peer: idText(this.#id), ...fields, suppressed }, message);
  }

  /** Deferred, so that `send()` doesn't re-enter its caller. */
  #reportUnreachable(): void {
    if (this.#isReported) return;
    this.#isReported = true;
    const { later, handler } = this.#context;
    later(() => {
      if (!this.#stopping.signal.aborted) handler.unreachable(this.#id);
    });
  }

  async #backOff(ms: number): Promise<void> {
    const backoff = new AbortController();
    this.#backoff = backoff;
    await sleepUnlessAborted(this.#context.clock, ms, backoff);
  }
}

const DIALLED_BACK =
  "cannot reach peer at its URLs, using a reverse connection; if the peer has moved, run logctl member update";

const REFUSED: Readonly<Record<Refusal, string>> = {
  cluster: "request sent was ignored by remote peer due to cluster ID mismatch",
  version: "request sent was ignored by remote peer due to server version incompatibility",
  removed: "request sent was ignored by remote peer because this member was removed",
  unknown: "remote peer failed to find this member",
  target: "a different member is listening at the peer's URL",
  busy: "remote peer is busy",
  unasked: "remote peer did not request the reverse connection",
  malformed: "remote peer could not read this member's handshake",
};
