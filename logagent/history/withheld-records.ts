import type { Abortable } from "../../base/async/abort.ts";
import {
  type ByteRange,
  bytesIn,
  clip,
  hasOffset,
  indexOfOffset,
  subtract,
  union,
} from "../../base/byte-ranges.ts";
import { checksumOfKeys, splitRecordKey, withheldOf } from "../../conf/fleet/segment.ts";
import type { ReadyFileSettings } from "../inputs/file/public.ts";
import { withoutRecordRules } from "../pipeline/rules/explain.ts";
import { NO_FILTERS, type SelectionRules } from "../pipeline/rules/selection.ts";
import type { FileSegment } from "../state/deliveries/segment-codec.ts";
import { recordKeys } from "./read-records.ts";
import type { StoredFile } from "./stored-files.ts";

/** Bytes of one file that were shipped under the same rules. */
export interface Stretch {
  readonly range: ByteRange;
  readonly rules: SelectionRules;
  /** The filters of that time, if they still apply and the current ones differ. */
  readonly filters?: SelectionRules | undefined;
  /** Undefined if the delivery log lacks the stretch. `rules` are then a guess. */
  readonly logged: FileSegment | undefined;
}

/** The offsets of a stretch's records. */
interface LoadedStretch {
  readonly index: number;
  /** Undefined if they can't be reproduced. */
  readonly shipped: ReadonlySet<number> | undefined;
  /** Those that pass its `filters`, if it has any. */
  readonly passing: ReadonlySet<number> | undefined;
}

/** The withheld records of one file. Ask for ascending offsets. */
export class WithheldRecords {
  /** The delivery log does not confirm the records that were found. */
  isInexact = false;
  readonly #file: StoredFile;
  /** Those of the time range. */
  readonly #skipped: readonly ByteRange[];
  readonly #allSkipped: readonly ByteRange[];
  readonly #stretches: readonly Stretch[];
  readonly #ranges: readonly ByteRange[];
  #loaded: LoadedStretch | undefined;

  constructor(
    file: StoredFile,
    found: Readonly<Record<"skipped" | "allSkipped", readonly ByteRange[]>> & {
      readonly stretches: readonly Stretch[];
    },
  ) {
    this.#file = file;
    this.#skipped = found.skipped;
    this.#allSkipped = found.allSkipped;
    this.#stretches = found.stretches;
    this.#ranges = found.stretches.map(({ range }) => range);
  }

  /** The bytes that may have withheld records. */
  get ranges(): readonly ByteRange[] {
    return union([...this.#skipped, ...this.#ranges]);
  }

  /** An estimate. */
  bytesIn(range: ByteRange): number {
    let bytes = bytesIn(clip(this.#skipped, range));
    const rest = subtract(clip(this.#ranges, range), this.#skipped);
    for (const [from, to] of rest) {
      const {
        records = 0,
        filtered = 1,
        sampled = 0,
      } = this.#stretches[indexOfOffset(this.#ranges, from)]?.logged ?? {};
      bytes += Math.ceil(((to - from) * (filtered + sampled)) / Math.max(1, records + filtered + sampled));
    }
    return bytes;
  }

  /** Whether to send the record at `offset`. The next one is at `next`. Returns a promise if it has to run former rules first. */
  has(offset: number, next: number, options: Abortable): boolean | Promise<boolean> {
    const index = indexOfOffset(this.#ranges, offset);
    const isSkipped = hasOffset(this.#skipped, offset);
    if (isSkipped && this.#stretches[index]?.filters === undefined) return true;
    const isFiltered = () => index !== -1 && this.#loaded?.passing?.has(offset) === false;
    const isWithheld = () => index !== -1 && this.#loaded?.shipped?.has(offset) !== true;
    const last = indexOfOffset(this.#ranges, next - 1);
    const isLoaded = index === -1 || this.#loaded?.index === index;
    if (isLoaded && (last === index || last === -1)) return isWithheld() && !isFiltered();
    return (async () => {
      await this.#load(index, options);
      if (isFiltered()) return false;
      if (isWithheld()) return true;
      // The record may include a withheld one, which a timeout had made of its last lines.
      await this.#load(last, options);
      return last !== -1 && this.#loaded?.shipped === undefined;
    })();
  }

  async #load(index: number, { signal }: Abortable): Promise<void> {
    const { range: [from, to] = [0, 0], rules, filters, logged } = this.#stretches[index] ?? {};
    if (rules === undefined || this.#loaded?.index === index) return;
    const keysUnder = (selection: SelectionRules, skipped: readonly ByteRange[]) => {
      const rulesOf = (current: ReadyFileSettings) => ({
        ...withoutRecordRules(current.rules),
        template: undefined,
        ...selection,
        multiline: current.rules.multiline,
        maxLineBytes: current.rules.maxLineBytes,
      });
      return recordKeys(this.#file, { from, to }, { signal, rulesOf, skipped });
    };
    const keys = await keysUnder(rules, this.#allSkipped);
    const matches = async (segment: FileSegment, shipped: readonly number[]) =>
      areRecordsOf(segment, shipped) &&
      (await keysUnder(NO_FILTERS, []))?.length === segment.records + withheldOf(segment);
    // If other records were made, repeating all is better than leaving some out.
    const isWrong = keys === undefined || (logged?.to === to && !(await matches(logged, keys)));
    // A truncation is not a mismatch. The replay continues in the file's copy.
    this.#file.checkUnchanged();
    this.isInexact ||= isWrong || logged === undefined;
    const offsetsOf = (some: readonly number[] = []) =>
      new Set(some.map((key) => splitRecordKey(key).offset));
    const passing = filters && offsetsOf(await keysUnder(filters, []));
    this.#loaded = { index, shipped: isWrong ? undefined : offsetsOf(keys), passing };
  }
}

/**
 * The same rules can choose other records after an upgrade, if a preset parses more lines. The checksum of several topics depends
 * on the former routes, which are unknown.
 */
function areRecordsOf({ records, checksum, topics }: FileSegment, keys: readonly number[]): boolean {
  return keys.length === records && (topics.length > 1 || checksumOfKeys(keys) === checksum);
}
