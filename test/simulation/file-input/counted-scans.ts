import { ScanQueue } from "../../../logagent/inputs/file/discovery/scan-schedule.ts";

/** Scans of which it is known how many go on: what they unpack takes its time in the thread pool. */
export class CountedScans extends ScanQueue {
  running = 0;

  override async run<Result>(
    scan: () => Promise<Result>,
    options: { readonly signal: AbortSignal },
  ): Promise<Result> {
    this.running += 1;
    try {
      return await super.run(scan, options);
    } finally {
      this.running -= 1;
    }
  }
}
