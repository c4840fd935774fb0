import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { suite, test } from "node:test";
import { parse } from "yaml";
import { FILE_KINDS, type FileKind, parserError, readSchema, schemaError } from "./validators.ts";

const read = (file: string) => readFileSync(new URL(`../../../../${file}`, import.meta.url), "utf8");

const file = (fields: object) => ({ path: "/var/log/a.log", topic: "t", ...fields });

const VALID_ENTRIES: readonly object[] = [
  file({}),
  file({ path: "${logs}/*.log", excludePaths: ["${logs}/debug.log"], topic: "${env}-app", key: "${ip}" }),
  file({ key: "field:user.id", encoding: "Shift_JIS", rateLimit: { linesPerSecond: 1 } }),
  // RE2 syntax that JavaScript rejects.
  file({ pathPattern: "/(?P<app>[^/]+)/", include: ["(?i)error"], multiline: { start: "\\A\\d" } }),
  file({
    redact: [{ pattern: "secret" }],
    schema: "ecs",
    fields: { "service.name": "shop" },
    timeZone: "+08:00",
  }),
  file({ off: false }),
  file({ off: true, multiline: { preset: "go" } }),
  { path: "/var/log/a.log", off: true },
  { path: "syslog:udp://0.0.0.0:5514", off: true },
  { journal: { units: ["cron.service"] }, off: true },
  { journal: {}, topic: "t", from: "end" },
  { journal: { units: ["getty@*"], name: "münchen", directory: "${journals}/a" }, topic: "t" },
  { syslog: { listen: "udp://[::]:514" }, topic: "t" },
  { syslog: { listen: "TCP://localhost:514" }, topic: "t" },
  { syslog: { listen: "tls://${ip}:6514" }, topic: "t" },
];

const INVALID_ENTRIES: readonly object[] = [
  {},
  { path: "/var/log/a.log" },
  { topic: "t" },
  { off: true },
  { path: "/var/log/a.log", off: false },
  file({ off: "maybe" }),
  file({ form: "end" }),
  file({ from: "start" }),
  file({ from: "END" }),
  file({ path: "a.log" }),
  file({ path: "journal:all" }),
  file({ excludePaths: ["*.gz"] }),
  file({ topic: "web log" }),
  file({ topic: "" }),
  file({ key: "user" }),
  file({ maxLineBytes: 100 }),
  file({ maxLineBytes: "64KiB" }),
  file({ include: "error" }),
  file({ redact: ["secret"] }),
  file({ redact: [{ replacement: "x" }] }),
  file({ multiline: {} }),
  file({ multiline: { preset: "java", start: "^x" } }),
  file({ rateLimit: {} }),
  file({ journal: {} }),
  { journal: {}, syslog: { listen: "udp://0.0.0.0:514" }, topic: "t" },
  { syslog: { listen: "udp://0.0.0.0:514" }, topic: "t", multiline: { preset: "java" } },
  { journal: { units: [] }, topic: "t" },
  { journal: { name: "a\tb" }, topic: "t" },
  { journal: { priority: "warn" }, topic: "t" },
  { syslog: {}, topic: "t" },
  { syslog: { listen: "0.0.0.0:514" }, topic: "t" },
  { syslog: { listen: "udp://0.0.0.0:514" }, topic: "t", from: "end" },
];

const list = (entry: object) => JSON.stringify([entry]);
const inGroup = (entry: string) => `groups: {web: {collect: [${entry}]}}`;

const CASES: Readonly<Record<FileKind, Record<"valid" | "invalid", readonly string[]>>> = {
  agent: {
    valid: [
      "",
      "store:\nsink:\n  tls:\nvariables:",
      "sink: {type: Kafka, compression: ZSTD}\nlogLevel: INFO\nip: AUTO",
      "sink: {createTopics: yes, idempotent: Off, tls: {enabled: 1}}\nnetworkMounts: True",
      "http: off",
      "http: false",
      "http: '[::]:2381'",
      "shutdown: {drainMs: 10s}\nstore: {leaseSeconds: 1m30s}\nopenFilesMax: 1_000",
      "memory: {max: 1GiB, maxInFlightBytes: 64 Mi}\nsink: {transactions: {bytes: 1e6, lingerMs: '40'}}",
      "ip: 10\ngroups: [007]\nstore: {username: 007, password: true}",
      "sink:\n  brokers: a:9092, b:9092\nallow: /var/log/**",
      "store: {endpoints: ['unix:///run/store', 'https://a:2379/', 'b:2379']}",
      "variables: {env: prod, shard: 1, canary: true}",
      "variables: env=prod,region=eu",
      "sink: {clientId: 'café-${ip}', clusterId: Any}",
      "store: {tls: &tls {ca: ca.pem}}\nsyslog: {tls: *tls}",
    ],
    invalid: [
      "outputs: {}",
      "sinks: {dr: kafka}",
      "$schema: agent.schema.json",
      "sink: {sasl: {user: a}}",
      "sink: kafka",
      "sink: {type: kafak}",
      "sink: {brokers: []}",
      "sink: {brokers: [kafka]}",
      "sink: {createTopics: maybe}",
      "sink: {createTopics: 2}",
      "store: {endpoints: ['grpc://a:2379']}",
      "store: {key: /logagent/config}",
      "store: {leaseSeconds: 5}",
      "memory: {max: 64MB}",
      "shutdown: {drainMs: soon}",
      "openFilesMax: 1.5",
      "http: 2381",
      "ip: a b",
      "dataDir:",
      "dataDir: [/a]",
      "variables: {env: [a]}",
    ],
  },
  "collect-config": {
    valid: ["[]", ...VALID_ENTRIES.map(list)],
    invalid: [
      JSON.stringify(file({})),
      // Unlike YAML, JSON values are not coerced.
      ...[file({ topic: 2024 }), file({ headers: "yes" }), file({ off: "yes" }), ...INVALID_ENTRIES].map(
        list,
      ),
    ],
  },
  fleet: {
    valid: [
      "groups: {}",
      "revision: 42\ngroups:\n  web:\nhosts:",
      "groups: {10: {members: [007, 10.0, no, true, 'fe80::1']}}\nhosts: {007: {groups: [10]}}",
      inGroup("{path: /a, topic: 2024, headers: no, include: [404], format: json, fields: {canary: true}}"),
      inGroup("{path: /a, off: yes}"),
      `x-system: &system [{path: /a, topic: a}]\n${inGroup("*system, {path: /b, topic: b}")}`,
      `x-java: &java {multiline: {preset: java}, topic: a}\n${inGroup("{<<: *java, path: /a}")}`,
      "x-eu: &eu [a, b]\ngroups: {web: {members: [*eu, c]}}",
      ...VALID_ENTRIES.map((entry) => inGroup(JSON.stringify(entry))),
    ],
    invalid: [
      "",
      "group: {}",
      "revision: -1\ngroups: {}",
      "groups: [web]",
      "groups: {a b: {}}",
      "groups: {web: {member: [a]}}",
      "groups: {web: {members: a}}",
      "groups: {web: {members: [a b]}}",
      "groups: {web: {collect: }}",
      "hosts: {a b: {}}",
      "hosts: {a: {members: [b]}}",
      "hosts: {a: {collect: [{path: /a}]}}",
      inGroup("{path: /a, off: no}"),
      ...INVALID_ENTRIES.map((entry) => inGroup(JSON.stringify(entry))),
    ],
  },
};

const EXAMPLES: Readonly<Record<FileKind, readonly string[]>> = {
  agent: [
    read("conf/examples/agent.yaml"),
    read("conf/examples/agent.docker.yaml"),
    read("scripts/package/config/agent.yaml"),
    read("deploy/kubernetes/agent-config.yaml"),
  ],
  "collect-config": [read("conf/examples/collect-config.json"), read("deploy/kubernetes/pods.json")],
  fleet: [read("conf/examples/fleet.yaml")],
};

for (const kind of FILE_KINDS)
  suite(`schemas/${kind}.schema.json`, () => {
    test("accepts the example files, and everything that the parser accepts", () => {
      for (const text of [...EXAMPLES[kind], ...CASES[kind].valid]) {
        assert.equal(parserError(kind, text), undefined, text);
        assert.equal(schemaError(kind, text), undefined, text);
      }
    });

    test("rejects the errors that the parser rejects", () => {
      for (const text of CASES[kind].invalid) {
        assert.notEqual(parserError(kind, text), undefined, `the parser accepts ${text}`);
        assert.notEqual(schemaError(kind, text), undefined, `the schema accepts ${text}`);
      }
    });

    test("describes every option", () => {
      const options = nodesOf(readSchema(kind))
        .filter((node) => node.additionalProperties === false)
        .flatMap((node) => Object.entries(node.properties as Record<string, Node>));
      assert.ok(options.length > 30, `${options.length} options`);
      assert.deepEqual(
        options.flatMap(([name, { description }]) => (description ? [] : name)),
        [],
      );
    });

    test("uses only features that editors support", () => {
      const [root, ...nodes] = nodesOf(readSchema(kind));
      // Validators know draft-07 only by this exact address, and would try to download any other.
      assert.equal(root?.$schema, "http://json-schema.org/draft-07/schema#");
      for (const node of nodes) {
        if ("$ref" in node) assert.equal(JSON.stringify(node), '{"$ref":"#/definitions/entry"}');
        if (typeof node.pattern !== "string") continue;
        for (const flags of ["", "u"]) new RegExp(node.pattern, flags);
        assert.doesNotMatch(node.pattern, /\\[pP]\{|\(\?[a-zA-Z]/);
      }
    });
  });

test("the agent's schema accepts a file that environment variables complete", () => {
  assert.equal(schemaError("agent", "sink: {sasl: {mechanism: plain}}"), undefined);
});

test("the schemas have the defaults that editors suggest", () => {
  const defaults = (kind: FileKind, name: string) =>
    nodesOf(readSchema(kind)).flatMap((node) => (node[name] as Node | undefined)?.default ?? []);
  assert.deepEqual(defaults("agent", "drainMs"), [parse(read("conf/examples/agent.yaml")).shutdown.drainMs]);
  // zod drops the default of a transformed value, and the parser has none for `delivery`.
  assert.deepEqual(defaults("collect-config", "encoding"), ["utf-8"]);
  assert.deepEqual(defaults("fleet", "delivery"), ["at-least-once"]);
});

type Node = Readonly<Record<string, unknown>>;

/** Every object in a JSON value, the outermost first. */
function nodesOf(value: unknown): Node[] {
  if (typeof value !== "object" || value === null) return [];
  return [...(Array.isArray(value) ? [] : [value as Node]), ...Object.values(value).flatMap(nodesOf)];
}
