import type { Delivery } from "../../outputs/port.ts";
import type { TailDeps } from "../../runtime/types.ts";

/** Sees a delivery on its way to the sink. It must not throw, nor keep the bytes. */
export type Tap = (delivery: Delivery) => void;

/** Those who look at the lines of tasks. A tap belongs to an entry's path, so it outlasts a task that a new config replaces. */
export class Taps {
  readonly #taps = new Map<Tap, string>();

  get size(): number {
    return this.#taps.size;
  }

  add(path: string, tap: Tap): Disposable {
    this.#taps.set(tap, path);
    return { [Symbol.dispose]: () => this.#taps.delete(tap) };
  }

  /** The sink as tasks see it. Their rules have run before they deliver, so no tap sees what those redact or leave out. */
  before(sink: TailDeps["sink"]): TailDeps["sink"] {
    return {
      deliver: (delivery, options) => {
        for (const [tap, path] of this.#taps) if (path === delivery.file.entry) tap(delivery);
        return sink.deliver(delivery, options);
      },
      topic: (name) => sink.topic(name),
      flows: (topic, file, key) => sink.flows?.(topic, file, key) === true,
      letGo: (task) => sink.letGo?.(task),
    };
  }
}
