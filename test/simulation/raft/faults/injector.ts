import type { MessageLog } from "../runtime/message-log.ts";
import type { SimProcess } from "../runtime/sim-process.ts";
import type { SplittableRng } from "../runtime/splittable-rng.ts";

/** A kind of fault that can be injected into a cluster and healed later. */
export interface Fault {
  readonly name: string;
  /** Its relative probability. */
  readonly weight: number;
  /** Returns undefined if the fault does not apply right now. */
  inject(): InjectedFault | undefined;
}

interface InjectedFault {
  /** The target and parameters, for the log. */
  readonly what: string;
  /** Ends the fault. A no-op for instantaneous faults. */
  heal(): void;
}

export interface Intensity {
  /** Typical time between faults. */
  readonly pauseMs: number;
  /** Typical duration of a fault. Faults overlap if it exceeds `pauseMs`. */
  readonly durationMs: number;
}

/** Injects random faults until `stop()`, which heals them all. Jepsen calls this the nemesis. */
export class FaultInjector {
  readonly #process: SimProcess;
  readonly #rng: SplittableRng;
  readonly #faults: readonly Fault[];
  readonly #intensity: Intensity;
  readonly #log: MessageLog;
  readonly #active = new Set<() => void>();
  #isStopped = false;

  constructor(options: {
    readonly process: SimProcess;
    readonly rng: SplittableRng;
    readonly faults: readonly Fault[];
    readonly intensity: Intensity;
    readonly log: MessageLog;
  }) {
    this.#process = options.process;
    this.#rng = options.rng;
    this.#faults = options.faults;
    this.#intensity = options.intensity;
    this.#log = options.log;
  }

  start(): void {
    this.#process.after(this.#rng.longTail(this.#intensity.pauseMs), () => {
      if (this.#isStopped) return;
      this.#injectOne();
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#log.note("faults stop");
    for (const heal of [...this.#active]) heal();
  }

  #injectOne(): void {
    const fault = this.#pick();
    const injected = fault?.inject();
    if (fault === undefined || injected === undefined) return;
    const label = `${fault.name} ${injected.what}`.trimEnd();
    this.#log.note(`fault: ${label}`);
    const heal = () => {
      if (!this.#active.delete(heal)) return;
      this.#log.note(`healed: ${label}`);
      injected.heal();
    };
    this.#active.add(heal);
    this.#process.after(this.#rng.longTail(this.#intensity.durationMs), heal);
  }

  #pick(): Fault | undefined {
    let rest = this.#rng.next() * this.#faults.reduce((sum, { weight }) => sum + weight, 0);
    return this.#faults.find(({ weight }) => {
      rest -= weight;
      return rest < 0;
    });
  }
}
