import type { WatermarksDeps } from "../../../logagent/control/watermark/watermarks.ts";

type Sink = WatermarksDeps["sinks"][number];

/** A sink as the watermarks see it, with no checkpoints. */
export function watermarkSink(
  supervisor: Sink["supervisor"],
  newestLosses: Sink["checkpoints"]["newestLosses"] = [],
): Sink {
  const skips = { unsent: () => new Map(), summaryOf: () => undefined, aroundLoss: undefined };
  return {
    name: "default",
    supervisor,
    scanned: new Map(),
    shipperOf: ({ entry }) => entry,
    onMissing: () => undefined,
    bufferedWithoutTask: () => [],
    checkpoints: {
      newestLosses,
      all: () => [],
      everNamed: () => undefined,
      appliedEntries: () => new Map(),
      onSnapshot: [],
      onWritten: undefined,
      failure: undefined,
      persisted: () => Promise.resolve(),
      skips,
    },
  };
}
