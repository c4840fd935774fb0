// Vector configs, and the records that Vector 0.56 produces with them.
import { mkdirSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { dirname, join } from "node:path";
import type { ComparedCase, Comparison } from "./comparison.ts";

/** In `records` and `source`, `DIR` stands for the case's folder. In `records`, `NOW` and `HOST` stand for the time and host. */
interface VectorCase extends ComparedCase {
  /** The content of app.log, or of several files. */
  readonly log: string | Buffer | Readonly<Record<string, string>>;
  /** Further options of the source and the sink. The default codec is `text`. */
  readonly source?: object;
  readonly sink?: object;
}

const FIELDS = { file: "DIR/app.log", host: "HOST", source_type: "file", timestamp: "NOW" };
const json = (options: object = {}) => ({ encoding: { codec: "json", ...options } });
const multiline = (mode: string, start_pattern: string, condition_pattern: string) => ({
  multiline: { mode, start_pattern, condition_pattern, timeout_ms: 500 },
});

const CASES: readonly VectorCase[] = [
  {
    name: "json",
    sink: json({ timestamp_format: "rfc3339" }),
    log: '2024-03-04T05:06:07Z one\n{"a":1}\n\t"é" \\ \n',
    records: ["2024-03-04T05:06:07Z one", '{"a":1}', '\t"é" \\ '].map((message) => ({ ...FIELDS, message })),
  },
  { name: "empty-text", log: "one\n\n \ntwo\n", records: ["one", "", " ", "two"] },
  {
    name: "empty-json",
    sink: json({ only_fields: ["message"] }),
    log: "one\n\ntwo\n",
    records: [{ message: "one" }, { message: "" }, { message: "two" }],
  },
  { name: "raw-message", sink: { encoding: { codec: "raw_message" } }, log: "one\n", records: ["one"] },
  { name: "crlf", log: "one\r\ntwo\n", records: ["one\r", "two"], differently: ["one", "two"] },
  {
    name: "crlf-delimiter",
    source: { line_delimiter: "\r\n" },
    log: "one\r\ntwo\nthree\r\n",
    records: ["one", "two\nthree"],
    differently: ["one", "two", "three"],
  },
  { name: "bom", log: "\ufeffone\ntwo\n", records: ["\ufeffone", "two"], differently: ["one", "two"] },
  {
    name: "utf-16",
    source: { encoding: { charset: "utf-16le" }, offset_key: "offset" },
    sink: json({ only_fields: ["message", "offset"] }),
    log: Buffer.from("\ufeffé\n日志\n", "utf16le"),
    records: [
      { message: "é", offset: 0 },
      { message: "日志", offset: 6 },
    ],
  },
  {
    name: "latin1",
    source: { encoding: { charset: "latin1" } },
    log: Buffer.from("caf\xe9 \x80\n", "latin1"),
    records: ["café €"],
  },
  {
    name: "invalid-utf-8",
    sink: json({ only_fields: ["message"] }),
    log: Buffer.from("a\xffb\n", "latin1"),
    records: [{ message: "a\ufffdb" }],
  },
  {
    name: "long-line",
    source: { max_line_bytes: 10 },
    log: "one\nlonger than ten\ntwo\n",
    records: ["one", "two"],
    differently: ["one", "longer than ten", "two"],
  },
  {
    name: "container",
    log: "2024-03-04T05:06:07Z stdout F one\n",
    records: ["2024-03-04T05:06:07Z stdout F one"],
  },
  {
    name: "halt-before",
    source: { ...multiline("halt_before", "^\\d", "^\\d"), offset_key: "offset" },
    sink: json({ only_fields: ["message", "offset"] }),
    log: "1 a\n b\n\nc\n2 d\n",
    records: [
      { message: "1 a\n b\n\nc", offset: 0 },
      { message: "2 d", offset: 10 },
    ],
  },
  {
    name: "continue-through",
    source: multiline("continue_through", "^E", "^\\s"),
    sink: json({ only_fields: ["message"] }),
    log: "E a\n b\nI c\n d\nE e\n",
    records: ["E a\n b", "I c", " d", "E e"].map((message) => ({ message })),
    differently: ["E a\n b", "I c\n d", "E e"].map((message) => ({ message })),
  },
  {
    name: "halt-with",
    source: multiline("halt_with", "^", ";$"),
    sink: json({ only_fields: ["message"] }),
    log: "a\nb;\nc;\nd;\n",
    records: ["a\nb;", "c;\nd;"].map((message) => ({ message })),
    differently: ["a\nb;", "c;", "d;"].map((message) => ({ message })),
  },
  {
    name: "start-indicator",
    source: { message_start_indicator: "^\\d", multi_line_timeout: 500 },
    sink: json({ only_fields: ["message"] }),
    log: "a\nb\n1 c\nd\n",
    records: ["a", "b", "1 c\nd"].map((message) => ({ message })),
    differently: ["a\nb", "1 c\nd"].map((message) => ({ message })),
  },
  {
    name: "keys",
    source: { file_key: "log.path", host_key: ".node", offset_key: "log.offset", log_namespace: false },
    sink: json({ except_fields: ["timestamp", "source_type"] }),
    log: "one\ntwo\n",
    records: [
      { message: "one", node: "HOST", log: { path: "DIR/app.log", offset: 0 } },
      { message: "two", node: "HOST", log: { path: "DIR/app.log", offset: 4 } },
    ],
  },
  {
    name: "no-keys",
    source: { file_key: "", host_key: "", offset_key: "" },
    sink: json(),
    log: "one\n",
    records: [{ message: "one", source_type: "file", timestamp: "NOW" }],
  },
  {
    name: "only-fields",
    source: { file_key: "from.file", host_key: "from.host" },
    sink: json({ only_fields: ["message", "from", "absent"], except_fields: ["from.file"] }),
    log: "one\n",
    records: [{ message: "one", from: { host: "HOST" } }],
  },
  {
    name: "unused-time-format",
    sink: json({ only_fields: ["message"], timestamp_format: "unix" }),
    log: "one\n",
    records: [{ message: "one" }],
  },
  {
    name: "template-file",
    sink: { topic: "${PREFIX}template-{{ source_type }}", key_field: "host" },
    log: "one\n",
    records: ["one"],
  },
  {
    name: "any-depth",
    source: { include: ["DIR/**/*.log"] },
    log: { "a/b/app.log": "one\n", "a/app.txt": "two\n" },
    records: ["one"],
  },
  {
    name: "exclude",
    source: { include: ["DIR/*/*.log"], exclude: ["DIR/*.old.log", "*debug*", "**/b/*", "DIR/c"] },
    log: { "a/1.old.log": "one\n", "a-debug/2.log": "two\n", "b/3.log": "three\n", "c/4.log": "four\n" },
    records: ["four"],
  },
  {
    name: "dot-file",
    source: { include: ["DIR/*.log"], fingerprint: { strategy: "device_and_inode" } },
    log: { "a.log": "one\n", ".b.log": "one\n", "c.LOG": "one\n" },
    records: ["one", "one", "one"],
    differently: ["one"],
  },
];

export const VECTOR: Comparison<VectorCase> = { shipper: "vector", cases: CASES, writeConfig, normalized };

function writeConfig(folder: string, brokers: string): string {
  for (const { name, log } of CASES) {
    const files = typeof log === "string" || Buffer.isBuffer(log) ? { "app.log": log } : log;
    for (const [file, content] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, name, file)), { recursive: true });
      writeFileSync(join(folder, name, file), content);
    }
  }
  const sources = CASES.map(({ name, source }) => {
    const text = JSON.stringify({ type: "file", include: ["DIR/app.log"], ...source });
    return [name, JSON.parse(text.replaceAll("DIR", join(folder, name)))];
  });
  const sinks = CASES.map(({ name, sink }) => [
    `to-${name}`,
    {
      type: "kafka",
      inputs: [name],
      bootstrap_servers: brokers,
      topic: `\${PREFIX}${name}`,
      encoding: { codec: "text" },
      ...sink,
    },
  ]);
  const data_dir = join(folder, "vector-data");
  mkdirSync(data_dir);
  const config = { data_dir, sources: Object.fromEntries(sources), sinks: Object.fromEntries(sinks) };
  const file = join(folder, "vector.json");
  writeFileSync(file, JSON.stringify(config, null, 2));
  return file;
}

function normalized(value: string, folder: string, { name }: VectorCase): unknown {
  if (!value.startsWith("{")) return value;
  return JSON.parse(value.replaceAll(join(folder, name), "DIR"), (key, member: unknown) => {
    const isReadTime =
      key === "timestamp" &&
      /^[\d-]{10}T[\d:.]+Z$/.test(String(member)) &&
      Math.abs(Date.parse(String(member)) - Date.now()) < 3_600_000;
    return isReadTime ? "NOW" : member === hostname() ? "HOST" : member;
  });
}
