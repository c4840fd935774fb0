import type { Entry } from "../../../conf/collect-config.ts";
import { UTF_16 } from "../../../conf/encodings.ts";
import { encodingOfFile, HEAD_BYTES, otherEncoding, UTF_32 } from "../../framing/file-encoding.ts";
import { LinePipeline } from "../../rules/line-pipeline.ts";
import type { Problems } from "../context/problems.ts";
import type { TailedFile } from "../held/tailed-file.ts";
import { readOnce } from "./read-chunk.ts";

/** Paths whose files are said to be read in a wrong encoding at one time: the last ones. */
export const TOLD_MAX = 10;

/** What each file of an entry is read in: what the entry names, or what the file's byte order mark does. */
export class FileEncodings {
  readonly #entry: Entry;
  readonly #problems: Problems;
  readonly #own: LinePipeline;
  /** By encoding. */
  readonly #others = new Map<string, LinePipeline>();
  readonly #told = new Set<string>();

  /** Throws PatternError. */
  constructor(entry: Entry, problems: Problems) {
    this.#entry = entry;
    this.#problems = problems;
    this.#own = new LinePipeline(entry);
  }

  /** As far as it is known by now. */
  pipelineOf({ cursor }: TailedFile): LinePipeline {
    return cursor.encoding?.pipeline ?? this.#own;
  }

  /** The first bytes of a file that is read further down; undefined when they have told what they can. */
  async readHead(file: TailedFile): Promise<Buffer | undefined> {
    if (file.cursor.encoding !== undefined) return undefined;
    const head = Buffer.alloc(HEAD_BYTES);
    try {
      return head.subarray(0, await readOnce(file, head, 0));
    } catch (error) {
      // Only there the order of bytes hangs on them. Whatever else is in the file can be read without.
      if (this.#entry.encoding === UTF_16) throw error;
      return undefined;
    }
  }

  /** `head`: bytes from the start of its content, as many as are known; undefined: they have told what they can. */
  pipelineFor(file: TailedFile, head: Buffer | undefined): LinePipeline {
    const headBytes = Math.min(head?.length ?? 0, HEAD_BYTES);
    if (head === undefined || file.cursor.encoding?.headBytes === headBytes) {
      return this.pipelineOf(file);
    }
    const encoding = encodingOfFile(this.#entry.encoding, head);
    const pipeline = this.#pipelineIn(encoding);
    file.cursor.encoding = { pipeline, headBytes };
    this.#compare(file.generation.lane, encoding, head.subarray(0, headBytes));
    return pipeline;
  }

  #pipelineIn(encoding: string): LinePipeline {
    if (encoding === this.#entry.encoding) return this.#own;
    const pipeline = this.#others.get(encoding) ?? new LinePipeline({ ...this.#entry, encoding });
    this.#others.set(encoding, pipeline);
    return pipeline;
  }

  /** Says it when a text is plainly in another encoding than that which it is read in. */
  #compare(path: string, encoding: string, head: Buffer): void {
    const about = (of: string) => `encoding of ${of}`;
    const seen = otherEncoding(encoding, head);
    if (seen === undefined) {
      if (this.#told.delete(path)) this.#problems.clear(about(path));
      return;
    }
    const advice =
      seen === UTF_32 ? "which no encoding names: have it written in UTF-8" : `set "encoding": "${seen}"`;
    this.#told.delete(path);
    this.#told.add(path);
    this.#problems.set(about(path), `Cannot read ${path} as ${encoding}: its text is in ${seen}, ${advice}`);
    const [oldest] = this.#told;
    if (this.#told.size <= TOLD_MAX || oldest === undefined) return;
    this.#told.delete(oldest);
    this.#problems.clear(about(oldest));
  }
}
