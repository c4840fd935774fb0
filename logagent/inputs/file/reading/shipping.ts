import { hostname } from "node:os";
import { ByteSemaphore } from "../../../../base/async/byte-semaphore.ts";
import { RateLimit } from "../../../pipeline/rules/rate-limit.ts";
import type { SourceContext } from "../context/source-context.ts";
import { LARGE_CHUNK_BYTES } from "../shared/chunk-pool.ts";
import { RuleScheduler } from "../shared/rule-scheduler.ts";
import { FileEncodings } from "./file-encodings.ts";
import { LineReport } from "./line-report.ts";
import { TopicTurns } from "./topic-turns.ts";

/** The read buffers that one entry with rules may hold. Files that wait for their rules must not exhaust the pool of all entries. */
export const CHUNK_QUOTA_BYTES = 4 * LARGE_CHUNK_BYTES;

/** The state that the files of one entry share while their lines are shipped. */
export class Shipping {
  readonly context: SourceContext;
  /** The name of this server when the task began. */
  readonly host: string;
  /** Turns bytes into records, using the encoding of each file. */
  readonly encodings: FileEncodings;
  readonly scheduler: RuleScheduler;
  readonly chunkQuota = new ByteSemaphore(CHUNK_QUOTA_BYTES);
  readonly topicTurns: TopicTurns;
  /** One limit for all files of the entry together. */
  readonly rateLimit: RateLimit | undefined;
  readonly report: LineReport;

  /** Throws PatternError. */
  constructor(context: SourceContext) {
    const { entry, problems } = context;
    this.context = context;
    this.host = context.deps.machineName ?? hostname();
    this.scheduler = new RuleScheduler(context.deps);
    this.encodings = new FileEncodings(entry, problems, this.scheduler.budget);
    this.topicTurns = new TopicTurns(context, this.chunkQuota);
    this.rateLimit = entry.rateLimit === undefined ? undefined : new RateLimit(entry.rateLimit);
    this.report = new LineReport(context);
  }
}
