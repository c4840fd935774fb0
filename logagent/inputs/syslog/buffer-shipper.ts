import { untilAborted } from "../../../base/async/abort.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { SyslogEntry } from "../../../conf/collect/inputs/syslog.ts";
import { holdsWatermark, problem } from "../../../conf/diagnostics/problems.ts";
import type { Message } from "../../pipeline/messages/message.ts";
import { type SyslogMessage, SyslogParser } from "../../pipeline/messages/syslog/syslog-parser.ts";
import { type Barrier, NO_WATERMARK, PendingEnds, type TaskWatermark } from "../barrier.ts";
import { MessageShipper } from "../shared/message-shipper.ts";
import type { Backlog, StopGoal } from "../stop-goal.ts";
import type { Sender, TaskStatus } from "../task.ts";
import type { BufferProgress, DiskBuffer } from "./buffer/disk-buffer.ts";
import type { StoredMessage } from "./buffer/frame.ts";
import { OpenMessages } from "./open-messages.ts";
import type { SyslogPort } from "./syslog-port.ts";
import type { StopOptions, SyslogDeps } from "./types.ts";

const RETRY_MS = 1_000;
/** Messages wait for the flush interval only while this share of their buffer is free. */
const FREE_SHARE_MIN = 3 / 4;
const NO_ATTRIBUTES = {};

/** Ships a port's buffer with one entry's rules, starting at the first unacknowledged message. */
export class BufferShipper {
  readonly entry: SyslogEntry;
  readonly #deps: SyslogDeps;
  readonly #ends = new PendingEnds<number>();
  #scanned: Barrier | undefined;
  readonly #open = new OpenMessages();
  readonly #shipper: MessageShipper<BufferProgress, SyslogMessage<BufferProgress>>;
  #port: SyslogPort | undefined;
  #stopCounting: (() => void) | undefined;
  #pumped: Promise<void> | undefined;
  #emptied: PromiseWithResolvers<void> | undefined;
  /** The end of the buffer when the goal was set. */
  #target: { readonly goal: StopGoal | undefined; readonly end: number } | undefined;

  /** Throws PatternError. */
  constructor(entry: SyslogEntry, deps: SyslogDeps & Sender) {
    this.entry = entry;
    this.#deps = deps;
    this.#shipper = new MessageShipper<BufferProgress, SyslogMessage<BufferProgress>>(entry, deps, {
      source: "a syslog port",
      parser: new SyslogParser(entry),
      onAcked: (progress) => {
        this.#port?.buffer?.acknowledge(progress);
        if (this.#bytesBehind === 0) this.#emptied?.resolve();
      },
    });
  }

  get status(): TaskStatus {
    const status = this.#shipper.status({ isStarting: this.#port === undefined, unreadBytes: 0 });
    const problems = [...(this.#port?.problems.list() ?? []), ...status.problems];
    const bytes = this.#bytesBehind;
    return {
      ...status,
      problems,
      bytesBehind: bytes,
      ...(status.heldBy && { heldBy: { ...status.heldBy, bytes } }),
    };
  }

  start(port: SyslogPort): void {
    this.#port = port;
    this.#stopCounting = port.countLossesIn(this.#shipper.totals);
    this.#pumped = this.#pump(port);
  }

  /** See `InputTask`. */
  catchUp(): Backlog {
    return this.#shipper.catchUp(this.#bytesToTarget(), this.#port?.problems.all);
  }

  /** See `InputTask`. */
  watermark(newest: Barrier): TaskWatermark {
    const acked = this.#port?.buffer?.state.acked;
    if (acked === undefined) return NO_WATERMARK;
    const areSendersWaiting = this.#port?.problems.list().some(holdsWatermark);
    if (newest !== this.#scanned && !areSendersWaiting) {
      this.#ends.add(this.#scanned, acked + this.#bytesBehind);
      this.#scanned = newest;
    }
    const lag = this.#ends.lag((end) => acked >= end || this.#bytesBehind === 0);
    if (lag !== undefined && newest.isUrgent) this.#deps.flush?.hurry();
    return { scanned: this.#scanned, lags: lag === undefined ? [] : [lag] };
  }

  /** Call after the listener has closed. Resolves with true once all is acknowledged, or false if the wait ends before that. */
  async whenEmpty(options: { readonly signal?: AbortSignal } = {}): Promise<boolean> {
    const signal = AbortSignal.any([this.#shipper.signal, options.signal ?? this.#shipper.signal]);
    try {
      while (this.#port !== undefined && this.#port.buffer === undefined)
        await this.#port.changed({ signal });
      this.#emptied = Promise.withResolvers();
      this.#deps.flush?.hurry();
      if (this.#bytesBehind > 0 && this.#shipper.isLeftToLimit) return false;
      if (this.#bytesBehind > 0) await untilAborted(this.#emptied.promise, { signal });
      return true;
    } catch (error) {
      if (!signal.aborted) throw error;
      return false;
    }
  }

  async stop(options: StopOptions): Promise<void> {
    try {
      await this.#shipper.stop(options);
      await this.#pumped;
    } finally {
      this.#stopCounting?.();
    }
  }

  #bytesToTarget(): number | undefined {
    const acked = this.#port?.buffer?.state.acked;
    if (acked === undefined) return undefined;
    if (this.#shipper.signal.aborted) return this.#bytesBehind;
    const goal = this.#deps.stopGoal?.();
    if (this.#target === undefined || this.#target.goal !== goal)
      this.#target = { goal, end: acked + this.#bytesBehind };
    return Math.max(0, Math.min(this.#target.end - acked, this.#bytesBehind));
  }

  get #bytesBehind(): number {
    const buffer = this.#port?.buffer;
    return buffer === undefined ? 0 : buffer.state.synced - buffer.state.acked + buffer.unsyncedBytes;
  }

  async #pump(port: SyslogPort): Promise<void> {
    const { signal, problems } = this.#shipper;
    let position: number | undefined;
    while (!signal.aborted) {
      try {
        const { buffer } = port;
        position ??= buffer?.state.frame;
        if (buffer === undefined || position === undefined || position >= buffer.state.synced)
          await port.changed({ signal });
        else position = await this.#shipFrom(position, port, buffer);
        problems.clear("read");
      } catch (error) {
        if (signal.aborted) return;
        problems.set(
          "read",
          problem("syslog-buffer-read-failed", { folder: port.folder, reason: errorMessage(error) }),
        );
        await sleepUnlessAborted(this.#deps.clock, RETRY_MS, { signal });
      }
    }
  }

  /** Returns the position of the next frame. */
  async #shipFrom(position: number, port: SyslogPort, buffer: DiskBuffer): Promise<number> {
    const result = await buffer.read(position);
    const { acked } = buffer.state;
    const { to } = result;
    this.#shipper.signal.throwIfAborted();
    if (result.kind === "messages") {
      const wanted = result.messages.filter((message) => message.to > acked);
      await this.#shipper.ship(
        wanted.map((message) => messageOf(message, result.id, this.#open.textBefore(message))),
      );
      // Only acknowledgments free the buffer, and a full one drops datagrams.
      if (this.#emptied !== undefined || buffer.freeBytes < port.entry.syslog.bufferBytes * FREE_SHARE_MIN)
        this.#deps.flush?.hurry();
    } else {
      const from = Math.max(position, acked, port.damageReportedTo);
      port.damageReportedTo = Math.max(port.damageReportedTo, to);
      if (from < to) port.reportLoss({ from, bytes: to - from, reason: "syslog: the buffer is damaged" });
      // Persist the loss record before the buffer skips the corrupt bytes.
      await this.#deps.checkpoints.persisted();
    }
    this.#shipper.advanceTo({ acked: to, frame: to });
    return to;
  }
}

function messageOf(
  stored: StoredMessage,
  source: string,
  before: Message["before"],
): SyslogMessage<BufferProgress> {
  const { bytes, from, to, frame } = stored;
  return {
    source,
    offset: from,
    bytes,
    before,
    isOpen: stored.isOpen,
    arrival: stored,
    sender: stored.peer.address,
    attributes: NO_ATTRIBUTES,
    mark: { acked: to, frame },
  };
}
