import { hostname } from "node:os";
import { type Entry, isFileEntry } from "../../../conf/collect/entry.ts";
import { RedactionCounts } from "../../inputs/shared/redaction-counts.ts";
import type { Delivery } from "../../outputs/output.ts";
import { Explainer, recordIn, type StageResult, withoutRecordRules } from "../../pipeline/rules/explain.ts";
import type { LogRecord } from "../../pipeline/rules/log-record.ts";
import { textsOfFile } from "../../pipeline/rules/path-variables.ts";
import { fromRfc3339, msToRfc3339 } from "../../pipeline/rules/time/instant.ts";
import { UNLIMITED } from "../../pipeline/rules/work-budget.ts";

const STAGE_COLUMNS = 8;

/** `logagent preview --explain`: the input runs without record rules, and each of its records is then explained. */
export class ExplainedPreview {
  /** The entry for the input to run. */
  readonly inputEntry: Entry;
  linesDropped = 0;
  linesSampled = 0;
  parseFailures = 0;
  readonly redactions: RedactionCounts;
  readonly #entry: Entry;
  readonly #explainer: Explainer;

  constructor(entry: Entry, hashKey: Uint8Array | undefined) {
    const bare = withoutRecordRules(entry);
    // A message's time and attributes reach the sink only in a JSON record.
    this.inputEntry = isFileEntry(entry) ? bare : { ...bare, format: "json", fields: {}, lineTime: false };
    this.redactions = new RedactionCounts(entry.redact);
    this.#entry = entry;
    this.#explainer = new Explainer(entry, UNLIMITED, hashKey);
  }

  /** A heading, and a line for each stage. */
  format({ spans, file, readAtMs }: Delivery, index: number): Buffer {
    const entry = this.#entry;
    const found = textsOfFile(entry, file.path);
    const { fields } = "texts" in found ? found.texts : entry;
    const origin = {
      ip: file.ip,
      host: hostname(),
      path: file.path,
      fileId: file.id,
      readAt: msToRfc3339(readAtMs),
      fields,
    };
    const record = recordIn(spans, index, { entry, origin });
    if (!isFileEntry(entry)) unwrapMessage(record);
    const results = this.#explainer.explain(record, spans);
    const matches = this.#explainer.takeRedactions();
    // A task doesn't redact the records that it drops.
    const drop = results.find(({ outcome }) => outcome === "dropped");
    if (drop?.stage === "sample") this.linesSampled += 1;
    else if (drop !== undefined) this.linesDropped += 1;
    else this.redactions.add(matches);
    if (results.some(({ outcome }) => outcome === "failed")) this.parseFailures += 1;
    return Buffer.from([`${file.path}:${record.offset}`, ...results.map(stageLine), ""].join("\n"));
  }
}

function unwrapMessage(record: LogRecord): void {
  const { line, time, attributes } = JSON.parse(record.toString());
  record.moveTo(Buffer.from(line));
  record.message = { time: fromRfc3339(time), attributes };
}

function stageLine({ stage, outcome, text }: StageResult): string {
  const indented = text.replaceAll("\n", `\n  ${" ".repeat(STAGE_COLUMNS)}`);
  return `  ${stage.padEnd(STAGE_COLUMNS)}${outcome === "failed" ? "failed: " : ""}${indented}`;
}
