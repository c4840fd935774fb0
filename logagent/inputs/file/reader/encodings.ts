import { unlessSystemError } from "../../../../base/errors.ts";
import { UTF_16 } from "../../../../conf/collect/encodings.ts";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { problem } from "../../../../conf/diagnostics/problems.ts";
import { bytesAt } from "../../../files/probe.ts";
import { isDockerLocalLog } from "../../../pipeline/container/docker-local.ts";
import {
  encodingOfFile,
  HEAD_BYTES,
  otherEncoding,
  UTF_32,
} from "../../../pipeline/framing/file-encoding.ts";
import { LinePipeline } from "../../../pipeline/rules/line-pipeline.ts";
import type { WorkBudget } from "../../../pipeline/rules/work-budget.ts";
import type { Problems } from "../../shared/problems.ts";
import type { OpenFile } from "../registry/open-file.ts";
import type { SourceContext } from "../task/context.ts";
import type { FileSettingsTable } from "../task/file-settings.ts";
import { readOnce, type Shipment } from "./read-chunk.ts";

/** A wrong encoding is reported for at most this many paths at a time. The latest ones are kept. */
const REPORTED_MAX = 10;
/** The prefix of the subject of an encoding problem. The path follows it. */
export const ABOUT_ENCODING = "encoding of ";

/** Chooses the encoding of each file of an entry, from the entry's setting or the file's byte order mark. */
export class FileEncodings {
  readonly #entry: FileEntry;
  readonly #problems: Problems;
  readonly #budget: WorkBudget;
  readonly #hashKey: Uint8Array | undefined;
  readonly #settings: FileSettingsTable;
  /** By the file's rules, and then by encoding. */
  readonly #pipelines = new Map<FileEntry, Map<string, LinePipeline>>();
  readonly #reported = new Set<string>();

  /** Throws PatternError. */
  constructor({ entry, problems, settings, deps }: SourceContext, budget: WorkBudget) {
    this.#budget = budget;
    this.#hashKey = deps.hashKey;
    this.#entry = entry;
    this.#problems = problems;
    this.#settings = settings;
    this.#pipelineWith(entry, entry.encoding);
  }

  /** The pipeline for the file's encoding, as far as that is known yet. */
  pipelineOf({ cursor, checkpoint }: Shipment): LinePipeline {
    return this.#pipelineWith(
      this.#settings.rulesOf(checkpoint),
      cursor.encoding?.name ?? this.#entry.encoding,
    );
  }

  /** Reads the first bytes of a file whose cursor is past them. Undefined: they are unreadable. */
  async readHead({ file }: Shipment): Promise<Buffer | undefined> {
    const head = Buffer.alloc(HEAD_BYTES);
    try {
      return head.subarray(0, await readOnce(file, head, 0));
    } catch (error) {
      // Only UTF-16 needs the first bytes, for the byte order. Other encodings can be read without them.
      if (this.#entry.encoding === UTF_16) throw error;
      return undefined;
    }
  }

  /** `head` has the known bytes from the start of the stream. It is undefined if they can give no more information. */
  pipelineFor(shipment: Shipment, head: Buffer | undefined): LinePipeline {
    const headBytes = Math.min(head?.length ?? 0, HEAD_BYTES);
    if (head === undefined || shipment.cursor.encoding?.headBytes === headBytes) {
      return this.pipelineOf(shipment);
    }
    const encoding = encodingOfFile(this.#entry.encoding, head);
    const isDockerLocal = isDockerLocalLog(head);
    shipment.cursor.encoding = { name: encoding, headBytes, isDockerLocal };
    if (!isDockerLocal) this.#compare(shipment.stream.logPath, encoding, head.subarray(0, headBytes));
    return this.pipelineOf(shipment);
  }

  /** Reports the wrong encoding of a file that an earlier run has read, and that has no new bytes to show it. */
  checkShipped({ fd, cursor, stream, checkpoint }: OpenFile): void {
    if (cursor.encoding !== undefined || checkpoint.account.acked === 0) return;
    const head = unlessSystemError(() => bytesAt(fd, 0, HEAD_BYTES));
    if (head !== undefined) this.#compare(stream.logPath, encodingOfFile(this.#entry.encoding, head), head);
  }

  /** Whether the file is known to have no lines of text. If so, this reports a problem. */
  refuses({ cursor, stream: { logPath: path } }: Shipment): boolean {
    if (cursor.encoding?.isDockerLocal !== true) return false;
    this.#problems.set(`${ABOUT_ENCODING}${path}`, problem("docker-local-driver", { path }));
    return true;
  }

  #pipelineWith(rules: FileEntry, encoding: string): LinePipeline {
    const byEncoding = this.#pipelines.getOrInsertComputed(rules, () => new Map<string, LinePipeline>());
    return byEncoding.getOrInsertComputed(
      encoding,
      () =>
        new LinePipeline(
          encoding === rules.encoding ? rules : { ...rules, encoding },
          this.#budget,
          this.#hashKey,
        ),
    );
  }

  /** Reports a problem if the text is clearly not in the encoding that is used to read it. */
  #compare(path: string, encoding: string, head: Buffer): void {
    const about = (of: string) => `${ABOUT_ENCODING}${of}`;
    const seen = otherEncoding(encoding, head);
    if (seen === undefined) {
      this.#reported.delete(path);
      this.#problems.clear(about(path));
      return;
    }
    const advice =
      seen === UTF_32
        ? "which is not supported: configure the application to write UTF-8"
        : `so set "encoding": "${seen}"`;
    this.#reported.delete(path);
    this.#reported.add(path);
    this.#problems.set(
      about(path),
      problem("wrong-encoding", { path, encoding, found: seen, reason: advice }),
    );
    const [oldest] = this.#reported;
    if (this.#reported.size <= REPORTED_MAX || oldest === undefined) return;
    this.#reported.delete(oldest);
    this.#problems.clear(about(oldest));
  }
}
