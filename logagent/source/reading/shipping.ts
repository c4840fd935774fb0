import { hostname } from "node:os";
import { RateLimit } from "../../rules/rate-limit.ts";
import type { SourceContext } from "../context/source-context.ts";
import { FileEncodings } from "./file-encodings.ts";
import { LineReport } from "./line-report.ts";
import { TopicTurns } from "./topic-turns.ts";

/** The state that the files of one entry share while their lines are shipped. */
export class Shipping {
  readonly context: SourceContext;
  /** The name of this server when the task began. */
  readonly host: string;
  /** Turns bytes into records, using the encoding of each file. */
  readonly encodings: FileEncodings;
  readonly topicTurns: TopicTurns;
  /** One limit for all files of the entry together. */
  readonly rateLimit: RateLimit | undefined;
  readonly report: LineReport;

  /** Throws PatternError. */
  constructor(context: SourceContext) {
    const { entry, problems } = context;
    this.context = context;
    this.host = context.deps.machineName ?? hostname();
    this.encodings = new FileEncodings(entry, problems);
    this.topicTurns = new TopicTurns(context);
    this.rateLimit = entry.rateLimit === undefined ? undefined : new RateLimit(entry.rateLimit);
    this.report = new LineReport(context);
  }
}
