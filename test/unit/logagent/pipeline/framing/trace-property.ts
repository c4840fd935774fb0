import assert from "node:assert/strict";
import * as fc from "fast-check";
import { FINAL_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { entryOf, ship, values } from "../rules/pipeline-fixture.ts";
import type { LoggedTrace } from "./logged-traces.ts";

const OBJECT = '{"time":"2030-01-02T03:04:05Z","level":"error","msg":"request failed"}';
const LOGGED = [
  "2030-01-02 03:04:05 INFO next",
  "10:00:01 ERROR no trace comes with it",
  "Jan  2 03:04:05 host app[12]: next",
  "INFO: next",
  "2030-01-02T03:04:05.678Z next",
  // An address ends like a frame's `file:line`.
  "2030-01-02 03:04:05 INFO connected to 10.0.0.1:5432",
  OBJECT,
];
const OTHERS = [
  "a line without a time",
  "  an indented line",
  "\tat noon",
  "",
  "done (all of it)",
  "}",
  "* Listening on http://0.0.0.0:3000",
  "example.com",
];

/** Presets whose bare traces start a new record. Other presets would join a bare trace to the preceding log line. */
const SELF_STARTING_PRESETS = ["go"];

/** Checks that each trace and each surrounding line becomes one record, wherever the reads are split. */
export async function assertTracesAreJoined(preset: string, all: readonly LoggedTrace[]): Promise<void> {
  assert.ok(all.length > 3);
  const part = fc.record({ before: ordinaryLines(preset), trace: fc.constantFrom(...all) });
  const parts = fc.array(part, { minLength: 1, maxLength: 8 });
  const sizes = fc.array(fc.nat(), { maxLength: 5 });
  const rules = entryOf({ multiline: { preset, maxLines: 1000 } });
  const holds = (chosen: readonly { before: string[]; trace: LoggedTrace }[], cuts: readonly number[]) => {
    const records = chosen.flatMap(({ before, trace }) =>
      trace.isLogged || SELF_STARTING_PRESETS.includes(preset)
        ? [...before, trace.record]
        : [...before, OBJECT, trace.record],
    );
    records.push(OBJECT);
    const file = Buffer.from(records.map((record) => `${record}\n`).join(""));
    const reading = { sizes: cuts.map((cut) => cut % file.length), flush: FINAL_FLUSH };
    assert.deepEqual(values(ship(rules, file, reading)), records);
  };
  for (const trace of all) holds([{ before: [], trace }], []);
  await fc.assert(fc.property(parts, sizes, holds), { numRuns: 100 });
}

/** Ordinary lines to put between two traces. */
function ordinaryLines(preset: string): fc.Arbitrary<string[]> {
  const lines = fc.array(fc.constantFrom(...LOGGED, ...OTHERS), { maxLength: 4 });
  // Many loggers write an empty line after a trace, so it would be joined to the trace.
  if (preset === "java") return lines.filter(([first]) => first !== "");
  if (preset !== "python") return lines;
  // A traceback ends with a message of any number of lines. Only the next log line marks its end.
  return fc.tuple(fc.constantFrom(...LOGGED), lines).map(([first, others]) => [first, ...others]);
}
