import { errorMessage } from "../../../base/errors.ts";
import type { SyslogEntry } from "../../../conf/collect/entry.ts";
import { problem } from "../../../conf/diagnostics/problems.ts";
import { initialStatus } from "../../runtime/loaded-task.ts";
import { NO_COUNTS, type TaskCounts } from "../../runtime/task-counts.ts";
import type { InputTask, Sender, TaskStatus } from "../../runtime/types.ts";
import { type LeftBuffer, mayHaveFiles } from "./buffer-folders.ts";
import { BufferShipper } from "./buffer-shipper.ts";
import { SyslogPort } from "./syslog-port.ts";
import type { StopOptions, SyslogDeps } from "./types.ts";

const NEVER = new AbortController().signal;

/** The desired state of a listen address. */
export type Wish =
  | { readonly kind: "listen" }
  /** No entry uses the address any more, but its buffer is still shipped. */
  | { readonly kind: "ship the rest"; readonly sender: Sender }
  /** The agent is shutting down. */
  | { readonly kind: "close"; readonly signal: AbortSignal };

interface SlotOwner {
  readonly wish: () => Wish;
  /** Receives the counters that no status shows any more. */
  readonly onEnded: (counts: TaskCounts) => void;
}

/** Serializes the lifecycle of one listen address. Tasks come and go, and the port stays open as long as needed. */
export class AddressSlot {
  readonly #deps: SyslogDeps;
  readonly #wish: SlotOwner["wish"];
  readonly #onEnded: SlotOwner["onEnded"];
  #steps = Promise.resolve();
  #stepsLeft = 0;
  #port: SyslogPort | undefined;
  #hasTask = false;
  /** Ships the buffer of a removed entry. */
  #rest: BufferShipper | undefined;
  #stranded: TaskStatus | undefined;

  constructor(deps: SyslogDeps, { wish, onEnded }: SlotOwner) {
    this.#deps = deps;
    this.#wish = wish;
    this.#onEnded = onEnded;
  }

  get isIdle(): boolean {
    return this.#stepsLeft === 0 && this.#port === undefined && this.#stranded === undefined;
  }

  /** The status of a buffer that no longer has an entry. */
  get restStatus(): TaskStatus | undefined {
    if (this.#hasTask) return undefined;
    const status = this.#rest?.status;
    if (status === undefined || status.problems.length === 0) return status ?? this.#stranded;
    const folder = this.#port?.folder ?? "";
    return {
      ...status,
      problems: [...status.problems, problem("syslog-buffer-not-drained", { folder })],
    };
  }

  /** The previous task must have stopped. Throws PatternError. */
  startTask(entry: SyslogEntry, sender: Sender): InputTask {
    const shipper = new BufferShipper(entry, { ...this.#deps, ...sender });
    this.#hasTask = true;
    void this.#step(async () => {
      await this.#stopRest({ drain: false, signal: NEVER });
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
      stop: (options) => (stopped ??= this.#step(() => this.#stopTask(shipper, options))),
    };
  }

  /** Takes over a buffer left by a previous run. */
  adopt(left: LeftBuffer): Promise<void> {
    return this.#step(async () => {
      if (this.#hasTask || this.#port !== undefined) return;
      if (left.kind === "known") this.#port = new SyslogPort(left.entry, this.#deps);
      else {
        this.#deps.logger.error(
          { code: left.problem.code, problem: left.problem.message },
          "syslog buffer is not shipped",
        );
        this.#stranded = { ...initialStatus(left.entry), state: "waiting", problems: [left.problem] };
      }
      await this.#followWish();
    });
  }

  renewId(): void {
    this.#port?.buffer?.renewId();
  }

  /** Call when the desired state may have changed. */
  review(): Promise<void> {
    return this.#step(() => this.#followWish());
  }

  async #stopTask(shipper: BufferShipper, options: StopOptions): Promise<void> {
    const { kind } = this.#wish();
    if (kind !== "listen") await this.#port?.stopListening(options);
    // Drain the whole buffer, because the agent may never run on this machine again.
    if (kind === "close" && options.drain && this.#port?.buffer !== undefined)
      await shipper.whenEmpty(options);
    await shipper.stop(options);
    this.#hasTask = false;
    await this.#followWish();
  }

  async #followWish(): Promise<void> {
    const port = this.#port;
    const wish = this.#wish();
    if (this.#hasTask || port === undefined || wish.kind === "listen") return;
    if (wish.kind === "close") {
      await port.stopListening(wish);
      await this.#stopRest({ drain: true, signal: wish.signal });
      await this.#closePort({ isEmpty: false });
    } else if (this.#rest === undefined) {
      await port.stopListening({ signal: NEVER });
      await this.#shipRest(port, wish.sender);
    }
  }

  async #shipRest(port: SyslogPort, sender: Sender): Promise<void> {
    await port.run(port.entry, { listens: false });
    // Without a buffer folder, there is nothing to drain.
    if (port.buffer === undefined && !(await mayHaveFiles({ disk: this.#deps.disk, folder: port.folder })))
      return this.#closePort({ isEmpty: false });
    const rest = new BufferShipper(port.entry, { ...this.#deps, ...sender });
    this.#rest = rest;
    rest.start(port);
    const { bytesBehind } = rest.status;
    if (bytesBehind > 0)
      port.logger.info({ bytesBehind }, "the buffer of a removed entry is shipped to its end");
    void rest.whenEmpty().then((isEmpty) =>
      this.#step(async () => {
        if (!isEmpty || this.#rest !== rest) return;
        await this.#stopRest({ drain: false, signal: NEVER });
        await this.#closePort({ isEmpty });
      }),
    );
  }

  async #stopRest(options: StopOptions): Promise<void> {
    await this.#rest?.stop(options);
    if (this.#rest !== undefined) this.#onEnded(this.#rest.status);
    this.#rest = undefined;
    this.#stranded = undefined;
  }

  async #closePort(how: { readonly isEmpty: boolean }): Promise<void> {
    const port = this.#port;
    if (port === undefined) return;
    this.#port = undefined;
    await port.close(how).finally(() => this.#onEnded({ ...NO_COUNTS, bytesLost: port.uncountedBytesLost }));
  }

  /** Runs the action after all earlier ones. Never rejects. */
  #step(action: () => Promise<void>): Promise<void> {
    this.#stepsLeft += 1;
    this.#steps = this.#steps
      .then(action)
      .catch((error: unknown) =>
        this.#deps.logger.error(
          { reason: errorMessage(error) },
          "syslog port not started or stopped in order",
        ),
      )
      .finally(() => {
        this.#stepsLeft -= 1;
      });
    return this.#steps;
  }
}
