// Counts the lines of some logs that each `redact` preset changes. With --show, it prints the distinct shapes of what was
// masked, so that true matches can be told from false ones.
//
//     node bench/false-matches.ts [--show] FILE...
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { entrySchema } from "../conf/collect/entry.ts";
import { REDACTION_PRESETS } from "../conf/collect/redaction.ts";
import { LogRecord } from "../logagent/pipeline/rules/log-record.ts";
import { RecordPipeline } from "../logagent/pipeline/rules/record-pipeline.ts";
import { UNLIMITED } from "../logagent/pipeline/rules/work-budget.ts";

const ORIGIN = { ip: "", host: "", path: "", fileId: "", readAt: "", fields: {} };
const CONTEXT_CHARACTERS = 12;
const MARK = "\0";

const { values, positionals } = parseArgs({ allowPositionals: true, options: { show: { type: "boolean" } } });
const lines = positionals
  .flatMap((path) => readFileSync(path, "utf8").split(/\r?\n/))
  .filter((line) => line !== "");
console.log(`${lines.length} lines`);
for (const preset of REDACTION_PRESETS) {
  const entry = entrySchema.parse({ path: "/a", topic: "t", redact: [{ preset, replacement: MARK }] });
  const { redactor } = new RecordPipeline(entry, UNLIMITED);
  const record = new LogRecord(ORIGIN);
  const shapes = new Map<string, { count: number; readonly example: string }>();
  let changed = 0;
  for (const line of lines) {
    record.moveTo(Buffer.from(line));
    redactor?.redact(record);
    const masked = record.toString();
    if (masked === line) continue;
    changed += 1;
    for (const { before, match } of matchesIn(line, masked)) {
      const shape = `${before}${MARK}${match}`.replace(/\d+/g, "0");
      const known = shapes.get(shape) ?? { count: 0, example: `${before}⟦${match}⟧` };
      known.count += 1;
      shapes.set(shape, known);
    }
  }
  console.log(`${preset}: ${changed} lines`);
  if (values.show) for (const { count, example } of shapes.values()) console.log(`  ${count} ${example}`);
}

function matchesIn(
  line: string,
  masked: string,
): readonly { readonly before: string; readonly match: string }[] {
  const kept = masked.split(MARK);
  const pattern = kept.map((text) => text.replace(/\W/g, "\\$&")).join("(.+?)");
  const [, ...matches] = new RegExp(`^${pattern}$`).exec(line) ?? [];
  return matches.map((match, index) => ({ before: kept[index]!.slice(-CONTEXT_CHARACTERS), match }));
}
