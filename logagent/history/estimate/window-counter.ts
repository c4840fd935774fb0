/** Counts what an entry's rules make of windows of a file. */
import { hostname } from "node:os";
import { crc32 } from "node:zlib";
import type { Abortable } from "../../../base/async/abort.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { NO_VOLUME, type PeriodVolume } from "../../../conf/fleet/estimate-query.ts";
import { findAlignedHole } from "../../files/holes.ts";
import { bytesAt } from "../../files/probe.ts";
import { frameChunk } from "../../inputs/file/generations.ts";
import type { ReadyFileSettings } from "../../inputs/file/public.ts";
import { readInPool } from "../../pipeline/encode/read-bytes.ts";
import { encodingOfFile, HEAD_BYTES } from "../../pipeline/framing/file-encoding.ts";
import { FINAL_FLUSH, LINE_START, type LineSpans, NO_FLUSH } from "../../pipeline/framing/types.ts";
import { omitsUnparsed } from "../../pipeline/redact/unparsed-text.ts";
import { LinePipeline } from "../../pipeline/rules/line-pipeline.ts";
import { msToRfc3339 } from "../../pipeline/rules/time/instant.ts";
import type { PipelineInput, PipelineOutput } from "../../pipeline/rules/types.ts";
import { RuleScheduler } from "../../pipeline/scheduling/rule-scheduler.ts";
import type { StoredFile } from "../stored-files.ts";
import { type DraftEntry, topicsByRoute } from "./draft-config.ts";

/** Framing starts this far before a window. The next length is tried if records are too long for it. */
const LEAD_BYTES = [4, 32, 256, 2048].map((kib) => kib * 1024);
/** The first line of a lead is a fragment, and can make the rest of its multiline group look like a record. */
const LEAD_RECORDS_MIN = 3;
const RUN_LINES_MAX = 1024;

export interface FileWindow {
  readonly file: StoredFile;
  readonly from: number;
  readonly to: number;
}

/** The rules that ship a log. */
export interface Shipping {
  readonly entry: DraftEntry;
  readonly settings: ReadyFileSettings;
}

export interface WindowCounts {
  readonly volume: PeriodVolume;
  /** The NUL bytes of holes, which are not read as lines. */
  readonly holeBytes: number;
}

/** Compiles each entry's rules once. A record counts for the window in which it is complete, so long ones count in full. */
export class WindowCounter {
  readonly #signal: AbortSignal;
  readonly #compiled = new Map<FileEntry, Map<string, Compiled>>();

  constructor({ signal }: Abortable) {
    this.#signal = signal;
  }

  /** Rejects with disk errors, and with the signal's reason. */
  async count(window: FileWindow, shipping: Shipping): Promise<WindowCounts> {
    const { masked, unmasked, scheduler } = this.#compile(window.file, shipping);
    const reading = {
      window,
      shipping,
      scheduler,
      readAt: msToRfc3339(window.file.context.deps.clock.wallMs()),
    };
    const topics = topicsByRoute(shipping.entry, shipping.settings, window.file.logPath);
    const routes = topics.map(() => ({ bytes: 0, records: 0 }));
    const volume = { ...NO_VOLUME };
    const checksums = new Map<number, number>();
    const holeBytes = await this.#frame({ ...reading, pipeline: masked }, (output) => {
      const { spans, droppedRecords, droppedBytes = 0, parseFailures = 0, redactions } = output;
      volume.readBytes += spans.to - spans.from;
      volume.readLines += spans.count + droppedRecords;
      volume.droppedBytes += droppedBytes;
      volume.droppedLines += droppedRecords;
      volume.parseFailures += parseFailures;
      for (let record = 0; record < spans.count; record++) {
        const route = routes[spans.routes?.[record] ?? 0] ?? { bytes: 0, records: 0 };
        route.bytes += recordValue(spans, record).length;
        route.records += 1;
        if (redactions !== undefined)
          checksums.set(offsetOf(spans, record), crc32(recordValue(spans, record)));
      }
    });
    // The rules count matches, of which a line can have many.
    if (checksums.size > 0)
      await this.#frame({ ...reading, pipeline: unmasked() }, ({ spans }) => {
        for (let record = 0; record < spans.count; record++) {
          const checksum = checksums.get(offsetOf(spans, record));
          if (checksum !== undefined && checksum !== crc32(recordValue(spans, record)))
            volume.redactedLines += 1;
        }
      });
    volume.topics = routes.flatMap((counts, route) =>
      (topics[route] ?? []).map((topic) => ({ topic, ...counts })),
    );
    return { volume, holeBytes };
  }

  #compile({ fd }: StoredFile, { entry: { context }, settings: { rules } }: Shipping): Compiled {
    const encoding = encodingOfFile(rules.encoding, bytesAt(fd, 0, HEAD_BYTES));
    return this.#compiled
      .getOrInsertComputed(rules, () => new Map())
      .getOrInsertComputed(encoding, (): Compiled => {
        const scheduler = new RuleScheduler(context.deps);
        const compile = (some: FileEntry) =>
          new LinePipeline({ ...some, encoding }, scheduler.budget, context.deps.hashKey);
        const parse = rules.parse && {
          ...rules.parse,
          omitUnparsed: omitsUnparsed(rules) || rules.parse.omitUnparsed,
        };
        let unmasked: LinePipeline | undefined;
        return {
          scheduler,
          masked: compile(rules),
          unmasked: () => (unmasked ??= compile({ ...rules, parse, redact: [] })),
        };
      });
  }

  /** Passes the window's runs to `take`. Returns the bytes of the window that are skipped because of holes. */
  async #frame(reading: Reading, take: (output: PipelineOutput) => void): Promise<number> {
    const {
      window: { file, from, to },
      shipping,
      pipeline,
      scheduler,
      readAt,
    } = reading;
    const options = { signal: this.#signal };
    const { ip, machineName: host = hostname() } = shipping.entry.context.deps;
    const {
      texts: { fields },
      metadata,
    } = shipping.settings;
    const origin = {
      ip,
      host,
      fileId: file.id,
      path: file.logPath,
      readAt,
      modifiedAtMs: file.mtimeMs,
      fields,
      metadata,
    };
    const framing = { pipeline, linesMax: Math.min(RUN_LINES_MAX, pipeline.linesPerRun(file.logPath)) };
    const run = (input: PipelineInput) =>
      scheduler.run({ inline: () => pipeline.run(input), job: () => pipeline.job(input) }, options);
    const { unitBytes } = pipeline;
    const lastFlush = file.isLive ? { ...NO_FLUSH, group: true } : FINAL_FLUSH;
    for (const leadBytes of LEAD_BYTES) {
      const base = Math.max(0, from - (from % unitBytes) - leadBytes);
      const buffer = Buffer.allocUnsafeSlow(to - base);
      const bytes = buffer.subarray(0, await readInPool(file.fd, buffer, base));
      const textFrom = afterHoles(bytes, { base, unitBytes });
      const chunk = { bytes, base, preceding: Buffer.alloc(0), origin };
      let next = { from: textFrom, position: LINE_START };
      let records = 0;
      const lead = { ...chunk, ...next, end: Math.min(from - base, bytes.length), flush: NO_FLUSH };
      for await (const { spans, position, droppedRecords } of frameChunk(lead, framing, run)) {
        next = { from: spans.to - base, position };
        records += spans.count + droppedRecords;
      }
      const isFramed = records >= LEAD_RECORDS_MIN || base === 0 || textFrom > 0;
      if (!isFramed && leadBytes !== LEAD_BYTES.at(-1)) continue;
      const rest = { ...chunk, ...next, end: bytes.length, flush: to === file.size ? lastFlush : NO_FLUSH };
      for await (const output of frameChunk(rest, framing, run)) take(output);
      return Math.max(0, base + textFrom - from);
    }
    return 0;
  }
}

interface Compiled {
  readonly scheduler: RuleScheduler;
  readonly masked: LinePipeline;
  /** The same rules without `redact`. */
  readonly unmasked: () => LinePipeline;
}

interface Reading {
  readonly window: FileWindow;
  readonly shipping: Shipping;
  readonly pipeline: LinePipeline;
  readonly scheduler: RuleScheduler;
  readonly readAt: string;
}

/** The index after the last hole, or 0. */
function afterHoles(bytes: Buffer, chunk: Readonly<Record<"base" | "unitBytes", number>>): number {
  let from = 0;
  for (;;) {
    const to = findAlignedHole(bytes, { ...chunk, from })?.to ?? from;
    if (to <= from) return from;
    from = to;
  }
}

function recordValue({ bytes, starts, ends }: LineSpans, record: number): Buffer {
  return bytes.subarray(starts[record], ends[record]);
}

function offsetOf({ base, positions, starts }: LineSpans, record: number): number {
  return base + ((positions ?? starts)[record] ?? 0);
}
