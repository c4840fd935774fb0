import assert from "node:assert/strict";
import { test } from "node:test";
import { REPLAY_TIMES_FEATURE } from "../../../../conf/collect/entry.ts";
import { LIST_FIELDS } from "../../../../conf/collect/parse-config.ts";
import { parseEntry } from "../../../../conf/collect/parse-entry.ts";
import { checkKnownFields } from "../../../../ctl/fleet/lists/check-config.ts";

const OPTIONS = [{ timeZone: "UTC" }, { timeField: "at" }, { timePattern: "at (?P<time>.*)" }];
const WITHOUT_LINE_TIME = [{}, { format: "json", lineTime: false }];
const CASES = OPTIONS.flatMap((one) => WITHOUT_LINE_TIME.map((more) => ({ topic: "t", ...one, ...more })));

test("parseEntry() accepts time options without a line time only for files, which can be replayed", () => {
  for (const fields of CASES) {
    const inputs = [{ path: "/a.log" }, { journal: {} }, { syslog: { listen: "udp://0.0.0.0:5514" } }];
    const isValid = (entry: object) => parseEntry(entry).kind !== "invalid";
    assert.ok(inputs.every((input) => isValid({ ...input, topic: "t" })));
    assert.deepEqual(
      inputs.map((input) => isValid({ ...input, ...fields })),
      [true, false, false],
    );
  }
});

test("checkKnownFields() keeps such time options from an agent that would reject them", () => {
  const older = { ip: "web1", version: "0.3.0", knownFields: LIST_FIELDS, features: ["history"] };
  const listOf = (fields: object) => Buffer.from(JSON.stringify([{ path: "/a.log", ...fields }]));
  for (const fields of CASES) {
    assert.throws(() => checkKnownFields(listOf(fields), older), /upgrade the agent first/);
    checkKnownFields(listOf(fields), { ...older, features: [REPLAY_TIMES_FEATURE] });
  }
  checkKnownFields(listOf({ topic: "t", timeZone: "UTC", parse: { preset: "logfmt" } }), older);
});
