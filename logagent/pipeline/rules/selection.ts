/** The rules that decide which of a file's records are shipped. */
import type { Entry } from "../../../conf/collect/entry.ts";
import { removedFields } from "../../../conf/collect/field-rules.ts";
import type { PipelineOutput } from "./types.ts";

export type SelectionRules = Pick<
  Entry,
  | "include"
  | "exclude"
  | "includeWhen"
  | "excludeWhen"
  | "sample"
  | "parse"
  | "multiline"
  | "stripColors"
  | "levelField"
  | "levelValues"
> & {
  readonly maxLineBytes?: number | undefined;
  /** Set for the rules that 0.4.0 logged. It sampled all records with an all-zero ID as one trace. */
  readonly hashesZeroIds?: boolean;
};

export const NO_FILTERS = { include: [], exclude: [], includeWhen: undefined, excludeWhen: undefined };

export function hasFilters({
  include,
  exclude,
  includeWhen = [],
  excludeWhen = [],
}: SelectionRules): boolean {
  return include.length + exclude.length + includeWhen.length + excludeWhen.length > 0;
}

/** Whether a rule keeps text on the host, so that the rest of a line must not pass for a whole line. */
export function protectsText(entry: Entry): boolean {
  const { redact, exclude, parse } = entry;
  if (redact.length + exclude.length > 0) return true;
  return parse !== undefined && removedFields(entry, parse) !== undefined;
}

/** Undefined if the entry ships every record. */
export function selectionOf(entry: SelectionRules): SelectionRules | undefined {
  const { include, exclude, includeWhen, excludeWhen, sample, parse, multiline, maxLineBytes } = entry;
  const { stripColors, levelField, levelValues } = entry;
  const selects = hasFilters(entry) || sample !== undefined;
  return selects
    ? {
        include,
        exclude,
        includeWhen,
        excludeWhen,
        sample,
        parse,
        multiline,
        maxLineBytes,
        stripColors,
        levelField,
        levelValues,
      }
    : undefined;
}

export type DropCounts = Pick<PipelineOutput, "droppedRecords" | "sampledRecords" | "skippedRecords">;

/** The records of a run that are not shipped, by cause. */
export function withheldIn({ droppedRecords, sampledRecords = 0, skippedRecords = 0 }: DropCounts) {
  return {
    filtered: droppedRecords - sampledRecords - skippedRecords,
    sampled: sampledRecords,
    skipped: skippedRecords,
  };
}
