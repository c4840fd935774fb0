import { setTimeout } from "node:timers/promises";
import { nodeDisk } from "../../base/fs/node-disk.ts";
import { type Running, SourceFixture } from "./source-fixture.ts";

/** A source fixture for entries that wait for a rate limit. It counts the disk's pending operations, so that a test can wait until only timers are left. */
export async function openFixture(fails: (path: string) => boolean = () => false) {
  let pending = 0;
  const tracked = <T extends object>(target: T): T =>
    new Proxy(target, {
      get(_, name) {
        const member: unknown = Reflect.get(target, name);
        if (typeof member !== "function" || name === "writeNow") return undefined;
        return async (...args: unknown[]) => {
          if (name === "makeFolder" && fails(String(args[0])))
            throw Object.assign(new Error("no space"), { code: "ENOSPC" });
          pending += 1;
          const result = await member.apply(target, args).finally(() => pending--);
          return name === "open" ? tracked(result) : result;
        };
      },
    });
  const fixture = await SourceFixture.open({ disk: tracked(nodeDisk) });
  // A limit compares this clock with the creation times of files.
  fixture.clock.wallOffsetMs = Date.now();
  /** Runs for `ms` without waiting for shipments to end, and calls `each` every 250 ms. */
  const run = async ({ source, context }: Running, ms: number, each?: () => void) => {
    for (let passed = 0; passed < ms; passed += 250) {
      each?.();
      fixture.clock.advance(250);
      await source.poll();
      for (let read = -1, calm = 0; calm < 2; read = context.totals.bytesRead, await setTimeout(1))
        calm = pending === 0 && read === context.totals.bytesRead ? calm + 1 : 0;
    }
  };
  const shipped = (name: string) => fixture.sink.lines().filter((line) => line.startsWith(`${name} `));
  return Object.assign(fixture, { tick: run, shipped });
}
