import type { Clock } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { problem } from "../../../conf/diagnostics/problems.ts";
import type { Rejection } from "../../outputs/output.ts";
import { topicOfFile } from "../../pipeline/rules/path-variables.ts";
import type { Checkpoint } from "../../state/checkpoints/checkpoint.ts";
import type { MissingLines } from "../missing-lines.ts";
import type { Problems } from "./problems.ts";

/** While a destination refuses lines of an entry, the log says so this often, with their number. */
export const REFUSED_TELL_MS = 60_000;

/** The problem is shown for this long after the last refusal. The dead letters and their counter stay. */
export const REFUSED_SHOWN_MS = 3_600_000;

const REJECTION_CODES: Readonly<Record<string, "lines-too-large" | "lines-exceed-request-limit">> = {
  MESSAGE_TOO_LARGE: "lines-too-large",
  RECORD_LIST_TOO_LARGE: "lines-too-large",
  REQUEST_CUT_OFF: "lines-exceed-request-limit",
};

/** Bytes of a file that the destination refused permanently. */
export interface RefusedRange {
  readonly from: number;
  readonly to: number;
  readonly lines: number;
  readonly error: Rejection;
}

interface RefusedLinesParts {
  readonly entry: Entry;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly problems: Problems;
  readonly onMissing: ((lines: MissingLines) => void) | undefined;
}

/** Reports the lines of an entry that the destination refuses permanently. The dead letters contain each line. */
export class RefusedLines {
  readonly #parts: RefusedLinesParts;
  /** The lines refused since the last log message. */
  #lines = 0;
  #toldAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: RefusedLinesParts) {
    this.#parts = parts;
  }

  clearIfOver(): void {
    const { clock, problems } = this.#parts;
    if (clock.monotonicMs() - this.#toldAtMs >= REFUSED_SHOWN_MS) problems.clear("rejected");
  }

  recordGap(
    { id, path }: Pick<Checkpoint, "id" | "path">,
    { from, to, error }: Omit<RefusedRange, "lines">,
  ): void {
    const { entry, onMissing } = this.#parts;
    const topic = error.topic ?? topicOfFile(entry, path);
    const cause = `lines were rejected (${error.code})`;
    onMissing?.({
      fate: "rejected",
      closesBy: "replay",
      entry: entry.path,
      topic,
      path,
      file: id,
      ranges: [[from, to]],
      cause,
    });
  }

  /** Logs the first refusal at once. Further ones within REFUSED_TELL_MS are counted, and logged with the first one after that time. */
  add({ id, path }: Pick<Checkpoint, "id" | "path">, { from, to, lines, error }: RefusedRange): void {
    const { clock, entry, logger, problems } = this.#parts;
    const nowMs = clock.monotonicMs();
    const topic = error.topic ?? topicOfFile(entry, path);
    this.recordGap({ id, path }, { from, to, error });
    this.#lines += lines;
    if (nowMs - this.#toldAtMs < REFUSED_TELL_MS) return;
    const reason = error.message;
    const params = { topic, error: error.code, reason };
    problems.set("rejected", problem(REJECTION_CODES[error.code] ?? "lines-rejected", params));
    logger.error({ file: id, path, from, to, lines: this.#lines, reason }, "lines were rejected permanently");
    this.#lines = 0;
    this.#toldAtMs = nowMs;
  }
}
