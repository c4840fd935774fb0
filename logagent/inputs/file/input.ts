import type { FileEntry } from "../../../conf/collect/entry.ts";
import { isExactlyOnce } from "../../../conf/collect/inputs/file.ts";
import { startLazyTask } from "../../runtime/lazy-task.ts";
import type { Input, InputDeps } from "../input.ts";
import { startTailTask } from "./tail-task.ts";

/** The exactly-once code is loaded on demand. */
export function openFileInput(shared: InputDeps): Input<FileEntry> {
  const { exactlyOnce, scheduler, taps } = shared;
  return {
    start(entry, sender) {
      const deps = { ...shared, ...sender };
      if (!isExactlyOnce(entry)) return startTailTask(entry, deps, scheduler);
      return startLazyTask(entry, deps, async (options) => {
        const start = await exactlyOnce.load();
        await exactlyOnce.recordBeginning(entry, deps, options);
        return () =>
          start(entry, sender, (sink) => {
            const beginning = exactlyOnce.enterBeginning(entry, deps);
            return startTailTask(entry, { ...deps, beginning, sink: taps.wrap(sink) }, scheduler);
          });
      });
    },
  };
}
