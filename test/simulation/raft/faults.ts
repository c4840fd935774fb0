import type { Chance } from "./chance.ts";
import type { MessageLog } from "./message-log.ts";
import type { SimProcess } from "./sim-process.ts";

/** A kind of fault that can be injected into a cluster and healed later. */
export interface Fault {
  readonly name: string;
  /** Its relative probability. */
  readonly weight: number;
  /** Returns undefined if the fault does not apply right now. */
  strike(): Struck | undefined;
}

export interface Struck {
  /** The target and parameters, for the log. */
  readonly what: string;
  /** Ends the fault. A no-op for instantaneous faults. */
  mend(): void;
}

export interface Intensity {
  /** Typical time between faults. */
  readonly pauseMs: number;
  /** Typical duration of a fault. Faults overlap if it exceeds `pauseMs`. */
  readonly durationMs: number;
}

/** Injects random faults until `stop()`, which heals them all. Jepsen calls this the nemesis. */
export class FaultDirector {
  readonly #process: SimProcess;
  readonly #chance: Chance;
  readonly #faults: readonly Fault[];
  readonly #intensity: Intensity;
  readonly #log: MessageLog;
  readonly #mends = new Set<() => void>();
  #isOver = false;

  constructor(options: {
    readonly process: SimProcess;
    readonly chance: Chance;
    readonly faults: readonly Fault[];
    readonly intensity: Intensity;
    readonly log: MessageLog;
  }) {
    this.#process = options.process;
    this.#chance = options.chance;
    this.#faults = options.faults;
    this.#intensity = options.intensity;
    this.#log = options.log;
  }

  start(): void {
    this.#process.after(this.#chance.longTail(this.#intensity.pauseMs), () => {
      if (this.#isOver) return;
      this.#strikeOne();
      this.start();
    });
  }

  stop(): void {
    this.#isOver = true;
    this.#log.note("faults stop");
    for (const mend of [...this.#mends]) mend();
  }

  #strikeOne(): void {
    const fault = this.#pick();
    const struck = fault?.strike();
    if (fault === undefined || struck === undefined) return;
    const label = `${fault.name} ${struck.what}`.trimEnd();
    this.#log.note(`fault: ${label}`);
    const mend = () => {
      if (!this.#mends.delete(mend)) return;
      this.#log.note(`mended: ${label}`);
      struck.mend();
    };
    this.#mends.add(mend);
    this.#process.after(this.#chance.longTail(this.#intensity.durationMs), mend);
  }

  #pick(): Fault | undefined {
    let rest = this.#chance.next() * this.#faults.reduce((sum, { weight }) => sum + weight, 0);
    return this.#faults.find(({ weight }) => {
      rest -= weight;
      return rest < 0;
    });
  }
}
