import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { isIP } from "node:net";
import os from "node:os";
import { test } from "node:test";
import { ensureGoProgram, ensureNodePackages } from "../../support/deps/language-packages.js";
import { run } from "../../support/process.ts";
import { assertSameLines, asText, fileOf, joined, LINES } from "./lines.ts";
import { here } from "./programs.ts";
import { ship } from "./topics.ts";

type Fields = Readonly<Record<string, unknown>>;

/** What otel/main.go prints. */
interface LogRecord {
  readonly resource: Fields;
  readonly attributes: Fields;
  readonly body: string;
  readonly time: string;
  readonly observed: string;
}

const FIRST_LINE_TIME = "2026-03-04T04:06:07.123456Z";
const isText = (value: unknown) => typeof value === "string";
const FITS_ECS_TYPE: Readonly<Record<string, (value: unknown) => boolean>> = {
  keyword: isText,
  match_only_text: isText,
  long: Number.isSafeInteger,
  ip: (value) => [value].flat().every((address) => isIP(String(address)) !== 0),
  date: (value) => isText(value) && /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3,9}Z$/.test(value),
};
/** ECS allows custom fields. `log.offset` is the name that Filebeat uses. */
const CUSTOM_FIELDS: Readonly<Record<string, string>> = { "log.offset": "long", "logagent.part": "keyword" };

test("schema: otel passes the OpenTelemetry Collector's parser, which rejects unknown fields", async () => {
  const parser = await ensureGoProgram(here("otel"));
  const misspelled = await run(parser, [], {
    stdin: '{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"bodi":{}}]}]}]}',
  });
  assert.match(misspelled.stderr, /bodi/);

  const { records } = await ship([{ schema: "otel", fields: { env: "test" } }]);
  const { code, stdout, stderr } = await run(parser, [], {
    stdin: fileOf(records.map(({ value }) => value)).toString(),
  });
  assert.equal(code, 0, stderr);
  const logs = stdout
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as LogRecord);
  for (const [n, { resource, attributes, observed }] of logs.entries()) {
    assert.equal(attributes["log.record.uid"], records[n]?.headers.pos);
    assert.equal(attributes["log.file.path"], records[n]?.headers.path);
    assert.equal(resource["host.name"], os.hostname());
    assert.equal({ ...resource, ...attributes }.env, "test");
    assert.doesNotMatch(observed, /^1970/);
  }
  assert.equal(logs[0]?.time, FIRST_LINE_TIME);
  const pieces = logs.map(({ body, attributes }) => ({
    text: body,
    part: attributes["logagent.part"]?.toString(),
  }));
  assertSameLines(joined(pieces), asText(fileOf(LINES)));
});

test("schema: ecs has the names and types that Elastic publishes", async () => {
  const load = createRequire(`${await ensureNodePackages(here("ecs"))}/`);
  const { EcsFlat } = load("@elastic/ecs") as {
    EcsFlat: Record<string, { type: string; object_type?: string; required?: boolean }>;
  };
  const required = Object.keys(EcsFlat).filter((name) => EcsFlat[name]?.required);
  assert.ok(required.includes("@timestamp"));

  const { records } = await ship([{ schema: "ecs", fields: { env: "test" } }]);
  const events = records.map(({ value }) => Object.fromEntries(leaves(JSON.parse(value.toString()))));
  for (const [n, event] of events.entries()) {
    for (const [name, value] of Object.entries(event)) {
      const type = /^labels\.[^.]+$/.test(name)
        ? EcsFlat.labels?.object_type
        : (EcsFlat[name]?.type ?? CUSTOM_FIELDS[name]);
      assert.ok(type, `ECS has no field ${name}`);
      assert.ok(FITS_ECS_TYPE[type]?.(value), `${name} is no ${type}: ${value}`);
    }
    for (const name of required) assert.ok(name in event, `ECS requires ${name}`);
    assert.equal(event["event.id"], records[n]?.headers.pos);
    assert.equal(event["log.file.path"], records[n]?.headers.path);
    assert.equal(event["host.name"], os.hostname());
    assert.equal(event["labels.env"], "test");
  }
  assert.equal(events[0]?.["@timestamp"], FIRST_LINE_TIME);
  const pieces = events.map((event) => ({
    text: String(event.message),
    part: event["logagent.part"]?.toString(),
  }));
  assertSameLines(joined(pieces), asText(fileOf(LINES)));
});

/** Flattens nested objects to pairs of dotted name and value. */
function leaves(value: unknown, names: readonly string[] = []): [string, unknown][] {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return [[names.join("."), value]];
  return Object.entries(value).flatMap(([name, inner]) => leaves(inner, [...names, name]));
}
