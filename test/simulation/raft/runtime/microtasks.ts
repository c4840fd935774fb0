import { invariant } from "../../../../base/invariant.ts";

/**
 * Synchronously runs the microtask queue until it is empty, as Node does between callbacks. This takes 25 ns, compared
 * with 1 µs for `setImmediate`. It does not work from inside a microtask: see {@link outsideOfMicrotasks}.
 */
export const drainMicrotasks: () => void = (() => {
  const drain: unknown = Reflect.get(process, "_tickCallback");
  invariant(typeof drain === "function", "process._tickCallback runs the microtasks");
  return () => {
    drain.call(process);
  };
})();

/** Runs `work` in a `setImmediate` callback, where {@link drainMicrotasks} works. */
export function outsideOfMicrotasks<Result>(work: () => Result): Promise<Result> {
  return new Promise((resolve, reject) => {
    setImmediate(() => {
      try {
        assertDrains();
        resolve(work());
      } catch (error) {
        reject(error);
      }
    });
  });
}

/** If draining failed, the simulation would silently skip work. */
function assertDrains(): void {
  let hops = 0;
  const hop = async () => {
    for (; hops < 100; hops += 1) await undefined;
  };
  void hop();
  drainMicrotasks();
  invariant(hops === 100, `microtasks are drained by hand, ${hops} of 100 were`);
}
