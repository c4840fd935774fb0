/** Runs an entry of a draft on sample lines, with the agent's own pipeline. */

import { coerceEntry } from "../../../conf/collect/coerce-entry.ts";
import { type Entry, isFileEntry, pathOf } from "../../../conf/collect/entry.ts";
import { sourceFields, testedFields } from "../../../conf/collect/field-rules.ts";
import { parseEntry } from "../../../conf/collect/parse-entry.ts";
import { FINAL_FLUSH } from "../../../logagent/pipeline/framing/types.ts";
import { Explainer, recordIn, withoutRecordRules } from "../../../logagent/pipeline/rules/explain.ts";
import { LinePipeline } from "../../../logagent/pipeline/rules/line-pipeline.ts";
import { UNLIMITED, type WorkBudget } from "../../../logagent/pipeline/rules/work-budget.ts";
import type { TryRequest, TryResult } from "../../protocol/change.ts";
import { readDraft } from "./draft.ts";

const RECORDS_MAX = 20;
/** The rules run on the console's event loop. This many steps take about a second at worst. */
const STEPS_MAX = 20_000_000;

class TooExpensive extends Error {}

export function tryDraft({ path, lines, ...draft }: TryRequest, nowMs: number): TryResult {
  const request = readDraft(draft);
  const items = "error" in request ? [] : request.items.map(coerceEntry);
  const paths = [...new Set(items.flatMap((item) => pathOf(item) ?? []))];
  const chosen = path !== null && paths.includes(path) ? path : paths[0];
  const result = { paths, path: chosen ?? null, records: [], problem: null };
  if (lines.trim() === "") return result;
  const parsed = parseEntry(items.find((item) => pathOf(item) === chosen));
  if (parsed.kind === "invalid")
    return { ...result, problem: "The entry is missing, disabled or has errors." };
  try {
    return {
      ...result,
      records: explainLines(parsed.value, lines, nowMs),
      problem: untestable(parsed.value) ?? unhashed(parsed.value),
    };
  } catch (error) {
    if (!(error instanceof TooExpensive)) throw error;
    return {
      ...result,
      problem: "The rules are too expensive for the console. Try fewer lines, or use logagent preview.",
    };
  }
}

/** A sample is only text, without the stream of a container or the attributes of a message. */
function untestable(entry: Entry): string | null {
  const names = sourceFields(entry);
  const { name } =
    testedFields(entry).find((one) => names.some((source) => `${one.name}.`.startsWith(`${source}.`))) ?? {};
  return name === undefined
    ? null
    : `Samples have only the text, so conditions on "${name}" can give other results on a host. Use logagent preview there.`;
}

function unhashed({ redact }: Entry): string | null {
  return redact.some(({ hash }) => hash)
    ? "Only the hosts have the key, so hashes are shown as the rule's replacement."
    : null;
}

function explainLines(written: Entry, lines: string, nowMs: number): TryResult["records"] {
  // Samples are decoded already, and the console knows no host's variables.
  const key = written.key.startsWith("field:") ? written.key : "none";
  const entry: Entry = { ...written, encoding: "utf-8", container: "none", key };
  const origin = {
    ip: "sample",
    host: "sample",
    path: entry.path,
    fileId: "sample",
    readAt: new Date(nowMs).toISOString(),
    fields: entry.fields,
  };
  const budget = limitedBudget();
  const bytes = Buffer.from(lines);
  const [starts, ends] = [new Uint32Array(bytes.length + 1), new Uint32Array(bytes.length + 1)];
  const input = { bytes, base: 0, from: 0, end: bytes.length, flush: FINAL_FLUSH, starts, ends, origin };
  const { spans } = new LinePipeline(withoutRecordRules(entry), budget).run(input);
  const explainer = new Explainer(entry, budget);
  return Array.from({ length: Math.min(spans.count, RECORDS_MAX) }, (_, index) => {
    const record = recordIn(spans, index, { entry, origin });
    if (!isFileEntry(entry)) record.message = { time: undefined, attributes: {} };
    return explainer.explain(record, spans);
  });
}

function limitedBudget(): WorkBudget {
  let left = STEPS_MAX;
  return {
    ...UNLIMITED,
    spend: (steps) => {
      left -= steps;
      if (left < 0) throw new TooExpensive();
    },
  };
}
