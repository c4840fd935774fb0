// The two invariants of redaction, over random lines, entries and inputs. The oracle knows only the words that it put
// into a line, and decodes the output with JSON.parse and regular expressions.
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { parseEntry } from "../../../../../conf/collect/parse-entry.ts";
import { FINAL_FLUSH, NO_FLUSH } from "../../../../../logagent/pipeline/framing/types.ts";
import { MessageRules } from "../../../../../logagent/pipeline/messages/message-rules.ts";
import { parserFor } from "../../../../../logagent/pipeline/messages/parsers.ts";
import { runtimeLog } from "../container/runtime-log.ts";
import { ORIGIN, ship, smallEntry, utf8 } from "../rules/pipeline-fixture.ts";

const { raw } = String;
const numRuns = 1500 * Number(process.env.FUZZ_TIMES ?? 1);

/** Each secret has a rule, and a core of which no piece may be shipped. No other text has these characters. */
const SECRETS = [
  {
    text: "password=ΩЖΩЖΩЖΩЖ",
    core: /[ΩЖ]/,
    rule: { pattern: raw`\bpassword=[^\s"&]+`, replacement: "password=***" },
  },
  { text: "8888888888888888", core: /8888/, rule: { pattern: raw`\b\d{16}\b` } },
  { text: 'pin "§/§§"', core: /§/, rule: { pattern: 'pin "(?P<pin>[^"]+)"', group: "pin" } },
  { text: "<<¶\n¶\n¶¶>>", core: /¶/, rule: { pattern: "(?s)<<.*?>>", replacement: '"\\' } },
  { text: "ŋŋŋ@ŋŋŋŋ.ŋŋ", core: /ŋ/, rule: { preset: "email", hash: true } },
  { text: "secret=¤¤¤¤", core: /¤/, rule: { fields: ["secret"] } },
] as const;

/** Rules that damage names and syntax. */
const OTHER_RULES = [
  { pattern: "token" },
  { pattern: "level|debug", replacement: "" },
  { pattern: "token", replacement: "msg" },
  { pattern: '","token":"| token=|,', replacement: "" },
  { pattern: '"', replacement: "'" },
  { pattern: raw`\d+`, replacement: "n/a" },
  { pattern: "pass|pin|@|<" },
  { pattern: raw`\s`, replacement: "" },
  { pattern: raw`ok\S*`, replacement: "y".repeat(1024) },
  { pattern: "inner|web1" },
  { fields: ["level", "n", "inner"] },
];

interface Fields {
  readonly level: string;
  readonly n: number;
  readonly msg: string;
  readonly token: string;
}

/** The value of `token`, which the entries may remove. */
const TOKEN = "ðððð";
/** A word in the lines whose level is `debug`, which the entries may drop. */
const DEBUG_WORD = "þþþþ";

const asciiJson = (value: unknown) =>
  JSON.stringify(value)
    .replace(/[^ -~]|[=@<&]/g, (character) =>
      raw`\u`.concat(character.charCodeAt(0).toString(16).padStart(4, "0")),
    )
    .replaceAll("/", "\\/");
const logfmt = ({ level, n, msg, token }: Fields) =>
  `level=${level} n=${n} msg=${JSON.stringify(msg)} token=${token}`;
const words = ({ level, n, msg, token }: Fields) => `${level} ${n} ${token} ${msg}`;
const GROK = "(?m)%{WORD:level} %{INT:n:int} %{NOTSPACE:token} %{GREEDYDATA:msg}";
const decoding = (rule: object) => ({
  preset: "json",
  decode: [{ field: "inner", target: "", remove: ["field"], ...rule }],
});

/** How a program writes its fields, and the parser that reads them. */
const FORMATS: readonly { readonly write: (fields: Fields) => string; readonly parse: object }[] = [
  { write: JSON.stringify, parse: { preset: "json" } },
  { write: asciiJson, parse: { preset: "json", types: { n: "integer" } } },
  { write: asciiJson, parse: { preset: "json", expandKeys: true } },
  { write: logfmt, parse: { preset: "logfmt" } },
  { write: words, parse: { grok: `${GROK}$` } },
  { write: (fields) => `> ${words(fields)}`, parse: { grok: GROK } },
  {
    write: ({ level, n, msg, token }) => `${level},${n},${token},"${msg.replaceAll('"', '""')}"`,
    parse: { columns: ["level", "n", "token", "msg"] },
  },
  { write: (fields) => asciiJson({ inner: asciiJson(fields) }), parse: decoding({}) },
  {
    write: (fields) => JSON.stringify({ inner: logfmt(fields) }),
    parse: decoding({ parser: { preset: "logfmt" } }),
  },
  { write: (fields) => asciiJson({ inner: words(fields) }), parse: decoding({ parser: { grok: GROK } }) },
];

const REMOVALS = [
  {},
  { dropFields: ["token"] },
  { keepFields: ["msg", "level"] },
  { template: "{{level}} {{msg}}" },
  { excludeWhen: [{ level: "debug" }] },
  { includeWhen: [{ level: "info", n: { min: 1 } }], dropFields: ["token"] },
  { exclude: ["debug"] },
];

const scenario = fc.record({
  secrets: fc.subarray([...SECRETS], { minLength: 1, maxLength: 3 }),
  separator: fc.constantFrom(" ", "\n", "\t", " & "),
  padding: fc.nat(40),
  level: fc.constantFrom("info", "debug"),
  format: fc.constantFrom(...FORMATS),
  reading: fc.constantFrom("parse", "parse", "parse", "keepLine", "raw", "json", "jsonField"),
  removal: fc.constantFrom(...REMOVALS),
  schema: fc.constantFrom("logagent", "logagent", "ecs", "otel", "filebeat", "fluent-bit", "vector"),
  key: fc.constantFrom("none", "field:msg"),
  others: fc.shuffledSubarray(OTHER_RULES, { maxLength: 2 }),
  input: fc.constantFrom("file", "file", "utf-16le", "docker", "containerd", "journal", "syslog"),
  cut: fc.option(
    fc.record({
      by: fc.constantFrom("cut", "truncate", "lines", "timeout"),
      bytes: fc.integer({ min: 24, max: 140 }),
      room: fc.integer({ min: 8, max: 20 }),
    }),
    { freq: 2, nil: undefined },
  ),
});
type Scenario = typeof scenario extends fc.Arbitrary<infer Value> ? Value : never;

function lineOf({ secrets, separator, padding, level, format }: Scenario): string {
  const parts = [
    `ok${"k".repeat(padding)}`,
    ...secrets.map(({ text }) => text),
    level === "debug" ? DEBUG_WORD : "end",
  ];
  return format.write({ level, n: 7, msg: parts.join(separator), token: TOKEN });
}

function optionsOf(
  { format, reading, removal, schema, key }: Scenario,
  redact: readonly object[],
): Record<string, unknown> {
  if (reading === "raw") return { redact, key };
  if (reading === "json") return { redact, key, schema };
  if (reading === "jsonField") return { redact, key, schema, jsonField: "data" };
  const parse = { ...format.parse, keepLine: reading === "keepLine" };
  return { redact, key, parse, ...removal, ...(!("template" in removal) && { schema }) };
}

/** The values and keys of the records. */
function shipped(given: Scenario, redact: readonly object[]): readonly string[] {
  const { input, cut } = given;
  const line = lineOf(given);
  const options = optionsOf(given, redact);
  const longLines = cut?.by === "truncate" ? "truncate" : "cut";
  const maxLineBytes = cut?.by === "cut" || cut?.by === "truncate" ? cut.bytes : 1024;
  const hashKey = Buffer.from("0123456789abcdef");
  if (input === "journal" || input === "syslog") {
    const source = input === "journal" ? { journal: {} } : { syslog: { listen: "tcp://127.0.0.1:5514" } };
    const parsed = parseEntry({ ...source, topic: "t", ...options, longLines });
    assert.ok(parsed.kind !== "invalid");
    const entry = { ...parsed.value, maxLineBytes };
    const inHeader = given.secrets[0]?.text.replace(/["\\\]]/g, "\\$&") ?? "";
    const header = `<13>1 2026-12-01T10:00:00Z web1 app - - [x@1 note="${inHeader}"] `;
    const bytes = Buffer.from(input === "syslog" ? header + line : line);
    const attributes = input === "journal" ? { journal: { NOTE: given.secrets[0]?.text ?? "" } } : {};
    const arrival = {
      peer: { address: "127.0.0.1", port: 1 },
      atMs: Date.UTC(2026, 11, 1),
      isContinuation: false,
    };
    const rules = new MessageRules(entry, { ...ORIGIN, fields: {} }, { parser: parserFor(entry), hashKey });
    const kept = cut?.by === "timeout" ? bytes.subarray(0, cut.bytes) : bytes;
    const skippedBytes = bytes.length - kept.length;
    const message = {
      source: "s",
      offset: 1,
      bytes: kept,
      skippedBytes,
      attributes,
      mark: undefined,
      arrival,
    };
    const { records, key } = rules.apply(message, ORIGIN.readAt);
    return [...records.map(({ value }) => Buffer.from(value).toString()), key?.toString() ?? ""];
  }
  const isContainer = input === "docker" || input === "containerd";
  const entry = smallEntry(
    {
      ...options,
      longLines,
      // Only a line with a newline in it needs this. A group ends at a long line, so it is cut by its own limit.
      ...(line.includes("\n") && { multiline: { start: "^(?:> )?(?:info|debug)" } }),
      ...(input === "utf-16le" && { encoding: input }),
      ...(isContainer && { container: "auto" }),
    },
    { maxLineBytes, maxLines: cut?.by === "lines" ? 1 + (cut.bytes % 3) : 100 },
  );
  const text = Buffer.from(`${line}\n`, input === "utf-16le" ? input : "utf8");
  const lateFrom = cut?.by === "timeout" ? Math.min(cut.bytes, text.length - 1) : text.length;
  const results = [];
  if (isContainer) {
    // A runtime's row holds whole characters here, because Docker would replace the halves.
    const early = Buffer.from([...`${line}\n`].slice(0, lateFrom).join(""));
    const write = (text: Buffer, atMs: number) =>
      runtimeLog([{ stream: "stdout", text, atMs }], { runtime: input, bufferBytes: 1000 });
    const other = runtimeLog([{ stream: "stderr", text: Buffer.from("x\n"), atMs: 30_000 }], {
      runtime: input,
      bufferBytes: 9,
    });
    const file = Buffer.concat([write(early, 0), other, write(text.subarray(early.length), 60_000)]);
    results.push(ship(entry, file, { flush: FINAL_FLUSH, hashKey, budget: EACH_RECORD_ALONE }));
  } else {
    const reading = { hashKey, ...(cut && { room: cut.room, sizes: [cut.bytes + cut.room] }) };
    const flush = { ...NO_FLUSH, partialLine: true, group: true };
    const first = ship(
      entry,
      text.subarray(0, lateFrom),
      lateFrom < text.length ? { hashKey, flush } : reading,
    );
    results.push(
      first,
      ship(entry, text, { hashKey, from: first.to, position: first.position, flush: FINAL_FLUSH }),
    );
  }
  return results.flatMap(({ records }) => records.flatMap(({ value, key = "" }) => [utf8(value), key]));
}

const EACH_RECORD_ALONE = { spend: () => undefined, framed: () => undefined, isOver: true };

/** The text with its `\u` escapes decoded, however many backslashes they have by now. */
function decoded(texts: readonly string[]): string {
  let text = texts.join("\n");
  for (let round = 0; round < 4; round++)
    text = text.replace(/\\+u([\da-f]{4})/g, (_, code) => String.fromCharCode(Number.parseInt(code, 16)));
  return text;
}

const rulesOf = ({ secrets }: Scenario) => secrets.map(({ rule }) => rule);

test("a secret that a rule matches is in no record and no key [slow]", async () => {
  const property = fc.property(scenario, fc.boolean(), (given, areOthersFirst) => {
    const rules = areOthersFirst
      ? [...given.others, ...rulesOf(given)]
      : [...rulesOf(given), ...given.others];
    const output = decoded(shipped(given, rules));
    for (const { core } of given.secrets) assert.doesNotMatch(output, core, `${lineOf(given)}\n${output}`);
  });
  await fc.assert(property, { numRuns });
});

test("another rule never ships what was removed without it [slow]", async () => {
  const property = fc.property(scenario, fc.nat(), (given, nth) => {
    const all = [...given.others, ...rulesOf(given)];
    const [before, after] = [all.toSpliced(nth % all.length, 1), all].map((rules) =>
      decoded(shipped(given, rules)),
    );
    for (const word of [/ð/, /þ/, ...given.secrets.map(({ core }) => core)])
      if (!word.test(`${before}`))
        assert.doesNotMatch(`${after}`, word, `${lineOf(given)}\n${before}\n${after}`);
  });
  await fc.assert(property, { numRuns });
});

test("the secrets' rules keep a whole record parsed, valid and otherwise unchanged [slow]", async () => {
  const property = fc.property(scenario, (random) => {
    const given = { ...random, cut: undefined };
    const [plain, masked] = [[], rulesOf(given)].map((rules) => shipped(given, rules));
    const isJson = (text: string) => text.startsWith("{") && JSON.parse(text) !== undefined;
    assert.deepEqual(masked?.map(isJson), plain?.map(isJson));
    for (const word of [/ðððð/, /okk*/, /parseError/, /info/])
      assert.equal(word.exec(decoded(masked ?? []))?.[0], word.exec(decoded(plain ?? []))?.[0]);
  });
  await fc.assert(property, { numRuns });
});

test("keepFields ships no other text of a line that is parsed [slow]", async () => {
  const property = fc.property(scenario, (random) => {
    const given = {
      ...random,
      cut: undefined,
      reading: "parse",
      removal: { keepFields: ["msg"] },
    } as Scenario;
    assert.doesNotMatch(decoded(shipped(given, given.others)), /ð/);
  });
  await fc.assert(property, { numRuns: numRuns / 3 });
});
