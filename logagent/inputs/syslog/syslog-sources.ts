import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { SyslogEntry } from "../../../conf/collect/inputs/syslog.ts";
import { problem } from "../../../conf/diagnostics/problems.ts";
import { initialStatus } from "../lazy-task.ts";
import { type Backlog, type EntryBacklog, startingBacklog, UNKNOWN_BACKLOG } from "../stop-goal.ts";
import {
  addCounts,
  type InputTask,
  NO_COUNTS,
  type Sender,
  type Shipper,
  type TaskCounts,
  type TaskStatus,
} from "../task.ts";
import { findLeftoverBuffers, type LeftoverBuffer, mayHaveFiles } from "./buffer-folders.ts";
import { BufferShipper } from "./buffer-shipper.ts";
import { SyslogPort } from "./syslog-port.ts";
import type { StopOptions, SyslogDeps } from "./types.ts";

const NEVER = new AbortController().signal;
/** The time between two attempts to read the buffers of earlier runs. */
const LEFTOVER_RETRY_MS = 30_000;

/** The desired state of a listen address. */
export type DesiredState =
  | { readonly kind: "listen" }
  /** No entry uses the address any more, but its buffer is still shipped. */
  | { readonly kind: "drain"; readonly sender: Sender }
  /** The agent is shutting down. */
  | { readonly kind: "close"; readonly signal: AbortSignal };

/** All syslog inputs of an agent, including the buffers of removed entries. */
export class SyslogSources {
  readonly #deps: SyslogDeps;
  readonly #desiredFor: (path: string) => DesiredState;
  readonly #slots = new Map<string, AddressSlot>();
  #adopted: Promise<void> | undefined;
  /** Stands for the buffers of earlier runs until they are adopted. */
  #unlisted: Backlog | undefined;
  readonly #closing = new AbortController();
  #endedCounts = NO_COUNTS;

  constructor(deps: SyslogDeps, desiredFor: (path: string) => DesiredState) {
    this.#deps = deps;
    this.#desiredFor = desiredFor;
  }

  /** The statuses of buffers that no longer have an entry. */
  get drainStatuses(): readonly TaskStatus[] {
    return [...this.#slots.values()].flatMap((slot) => slot.drainStatus ?? []);
  }

  /** What ships those buffers. Undefined while one of them is unreadable, or they are not listed yet. */
  get drainers(): readonly Shipper[] | undefined {
    const slots = [...this.#slots.values()];
    if (this.#unlisted !== undefined || slots.some((slot) => slot.isOrphaned)) return undefined;
    return slots.flatMap((slot) => slot.drainer ?? []);
  }

  /** Counters of buffers that are no longer in `drainStatuses`, plus the final losses of closed ports. */
  get endedCounts(): TaskCounts {
    return this.#endedCounts;
  }

  startTask(entry: SyslogEntry, { ip, partitionBy }: Sender): InputTask {
    return this.#slotOf(entry.path).startTask(entry, { ip, partitionBy });
  }

  /** See `InputTask`. This covers the buffers that no longer have an entry. */
  catchUp(): readonly EntryBacklog[] {
    if (this.#unlisted !== undefined) return [{ path: this.#deps.folder, ...this.#unlisted }];
    return [...this.#slots].flatMap(([path, slot]) => {
      const backlog = slot.catchUp();
      return backlog === undefined ? [] : { path, ...backlog };
    });
  }

  renewIds(): void {
    for (const slot of this.#slots.values()) slot.renewId();
  }

  /** Resolves once every address without a task has applied its desired state. Never rejects. */
  async reconcile(): Promise<void> {
    this.#adopted ??= this.#adoptLeftovers();
    await this.#adopted;
    for (const [path, slot] of this.#slots) if (slot.isIdle) this.#slots.delete(path);
    await Promise.all(this.#slots.values().map((slot) => slot.reconcile()));
  }

  /** Call this at shutdown, before the last `reconcile()`. */
  stopRetrying(): void {
    this.#closing.abort("closed");
  }

  async #retryLeftovers(): Promise<void> {
    await sleepUnlessAborted(this.#deps.clock, LEFTOVER_RETRY_MS, this.#closing);
    if (!this.#closing.signal.aborted) this.#adopted = this.#adoptLeftovers();
  }

  async #adoptLeftovers(): Promise<void> {
    const { folder, logger } = this.#deps;
    this.#unlisted = UNKNOWN_BACKLOG;
    try {
      const leftovers = await findLeftoverBuffers(this.#deps);
      for (const leftover of leftovers) await this.#slotOf(leftover.entry.path).adopt(leftover);
      this.#unlisted = undefined;
      if (leftovers.some(({ kind }) => kind === "unreadable")) void this.#retryLeftovers();
    } catch (error) {
      logger.error(
        { folder, reason: errorMessage(error) },
        "syslog buffers of earlier runs cannot be listed",
      );
      this.#unlisted = startingBacklog([
        problem("syslog-buffer-read-failed", { folder, reason: errorMessage(error) }),
      ]);
      void this.#retryLeftovers();
    }
  }

  #slotOf(path: string): AddressSlot {
    const slot =
      this.#slots.get(path) ??
      new AddressSlot(this.#deps, {
        desired: () => this.#desiredFor(path),
        onEnded: (counts) => {
          this.#endedCounts = addCounts(this.#endedCounts, counts);
        },
      });
    this.#slots.set(path, slot);
    return slot;
  }
}

interface SlotOwner {
  readonly desired: () => DesiredState;
  /** Receives the counters that no status shows any more. */
  readonly onEnded: (counts: TaskCounts) => void;
}

/** Serializes the lifecycle of one listen address. Tasks come and go, and the port stays open as long as needed. */
class AddressSlot {
  readonly #deps: SyslogDeps;
  readonly #desired: SlotOwner["desired"];
  readonly #onEnded: SlotOwner["onEnded"];
  #queue = Promise.resolve();
  #queued = 0;
  #port: SyslogPort | undefined;
  #hasTask = false;
  /** Ships the buffer of a removed entry. */
  #drainer: BufferShipper | undefined;
  #orphanStatus: TaskStatus | undefined;

  constructor(deps: SyslogDeps, { desired, onEnded }: SlotOwner) {
    this.#deps = deps;
    this.#desired = desired;
    this.#onEnded = onEnded;
  }

  get isIdle(): boolean {
    return this.#queued === 0 && this.#port === undefined && this.#orphanStatus === undefined;
  }

  get isOrphaned(): boolean {
    return this.#orphanStatus !== undefined;
  }

  get drainer(): Shipper | undefined {
    return this.#drainer;
  }

  /** The status of a buffer that no longer has an entry. */
  get drainStatus(): TaskStatus | undefined {
    if (this.#hasTask) return undefined;
    const status = this.#drainer?.status;
    if (status === undefined || status.problems.length === 0) return status ?? this.#orphanStatus;
    const folder = this.#port?.folder ?? "";
    return {
      ...status,
      problems: [...status.problems, problem("syslog-buffer-not-drained", { folder })],
    };
  }

  /** Undefined unless it has a buffer without an entry. */
  catchUp(): Backlog | undefined {
    if (this.#hasTask) return undefined;
    return this.#drainer?.catchUp() ?? (this.#orphanStatus && startingBacklog(this.#orphanStatus.problems));
  }

  /** The previous task must have stopped. Throws PatternError. */
  startTask(entry: SyslogEntry, sender: Sender): InputTask {
    const shipper = new BufferShipper(entry, { ...this.#deps, ...sender });
    this.#hasTask = true;
    void this.#enqueue(async () => {
      await this.#stopDrain({ drain: false, signal: NEVER });
      this.#port ??= new SyslogPort(entry, this.#deps);
      await this.#port.run(entry, { listens: true });
      shipper.start(this.#port);
    });
    let stopped: Promise<void> | undefined;
    return {
      entry,
      get status() {
        return shipper.status;
      },
      catchUp: () => shipper.catchUp(),
      watermark: (newest) => shipper.watermark(newest),
      stop: (options) => (stopped ??= this.#enqueue(() => this.#stopTask(shipper, options))),
    };
  }

  /** Takes over a buffer left by a previous run. */
  adopt(leftover: LeftoverBuffer): Promise<void> {
    return this.#enqueue(async () => {
      if (this.#hasTask || this.#port !== undefined) return;
      this.#orphanStatus = undefined;
      if (leftover.kind === "known") this.#port = new SyslogPort(leftover.entry, this.#deps);
      else {
        this.#deps.logger.error(
          { code: leftover.problem.code, problem: leftover.problem.message },
          "syslog buffer is not shipped",
        );
        this.#orphanStatus = {
          ...initialStatus(leftover.entry),
          state: "waiting",
          problems: [leftover.problem],
        };
      }
      await this.#applyDesired();
    });
  }

  renewId(): void {
    this.#port?.buffer?.renewId();
  }

  /** Call when the desired state may have changed. */
  reconcile(): Promise<void> {
    return this.#enqueue(() => this.#applyDesired());
  }

  async #stopTask(shipper: BufferShipper, options: StopOptions): Promise<void> {
    const { kind } = this.#desired();
    if (kind !== "listen") await this.#port?.stopListening(options);
    // Drain the whole buffer, because the agent may never run on this machine again.
    if (kind === "close" && options.drain && this.#port?.buffer !== undefined)
      await shipper.whenEmpty(options);
    await shipper.stop(options);
    this.#hasTask = false;
    await this.#applyDesired();
  }

  async #applyDesired(): Promise<void> {
    const port = this.#port;
    const desired = this.#desired();
    if (this.#hasTask || port === undefined || desired.kind === "listen") return;
    if (desired.kind === "close") {
      await port.stopListening(desired);
      await this.#stopDrain({ drain: true, signal: desired.signal });
      await this.#closePort({ isEmpty: false });
    } else if (this.#drainer === undefined) {
      await port.stopListening({ signal: NEVER });
      await this.#startDrain(port, desired.sender);
    }
  }

  async #startDrain(port: SyslogPort, sender: Sender): Promise<void> {
    await port.run(port.entry, { listens: false });
    // Without a buffer folder, there is nothing to drain.
    if (port.buffer === undefined && !(await mayHaveFiles({ disk: this.#deps.disk, folder: port.folder })))
      return this.#closePort({ isEmpty: false });
    const drainer = new BufferShipper(port.entry, { ...this.#deps, ...sender });
    this.#drainer = drainer;
    drainer.start(port);
    const { bytesBehind } = drainer.status;
    if (bytesBehind > 0) port.logger.info({ bytesBehind }, "draining the buffer of a removed entry");
    void drainer.whenEmpty().then((isEmpty) =>
      this.#enqueue(async () => {
        if (!isEmpty || this.#drainer !== drainer) return;
        await this.#stopDrain({ drain: false, signal: NEVER });
        await this.#closePort({ isEmpty });
      }),
    );
  }

  async #stopDrain(options: StopOptions): Promise<void> {
    await this.#drainer?.stop(options);
    if (this.#drainer !== undefined) this.#onEnded(this.#drainer.status);
    this.#drainer = undefined;
    this.#orphanStatus = undefined;
  }

  async #closePort(how: { readonly isEmpty: boolean }): Promise<void> {
    const port = this.#port;
    if (port === undefined) return;
    this.#port = undefined;
    await port.close(how).finally(() => this.#onEnded({ ...NO_COUNTS, bytesLost: port.uncountedBytesLost }));
  }

  /** Runs the action after all earlier ones. Never rejects. */
  #enqueue(action: () => Promise<void>): Promise<void> {
    this.#queued += 1;
    this.#queue = this.#queue
      .then(action)
      .catch((error: unknown) =>
        this.#deps.logger.error({ reason: errorMessage(error) }, "syslog port did not start or stop cleanly"),
      )
      .finally(() => {
        this.#queued -= 1;
      });
    return this.#queue;
  }
}
