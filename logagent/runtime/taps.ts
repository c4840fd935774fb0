import type { TailDeps } from "../inputs/task.ts";
import type { Delivery } from "../outputs/output.ts";

/** Observes a delivery on its way to the sink. It must not throw or retain the buffer. */
export type Tap = (delivery: Delivery) => void;

/** The observers of tasks' lines. A tap is tied to an entry's path, so it survives when the task is replaced. */
export class Taps {
  readonly #taps = new Map<Tap, string>();

  get size(): number {
    return this.#taps.size;
  }

  add(path: string, tap: Tap): Disposable {
    this.#taps.set(tap, path);
    return { [Symbol.dispose]: () => this.#taps.delete(tap) };
  }

  /** Wraps the sink of the tasks. Rules run before delivery, so a tap never sees redacted or dropped data. */
  wrap(sink: TailDeps["sink"], isTapped: (path: string) => boolean = () => true): TailDeps["sink"] {
    return {
      deliver: (delivery, options) => {
        for (const [tap, path] of this.#taps)
          if (path === delivery.file.entry && isTapped(path)) tap(delivery);
        return sink.deliver(delivery, options);
      },
      writer: sink.writer,
      topic: (name) => sink.topic(name),
      canAccept: (topic, file, key) => sink.canAccept?.(topic, file, key) === true,
      abandon: (task) => sink.abandon?.(task),
    };
  }
}
